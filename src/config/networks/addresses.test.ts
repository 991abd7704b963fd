import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import {
  addressText,
  addressValue,
  countOf,
  parseRange,
  prefixRange,
  type Range,
  rangeText,
  united,
  without,
} from './addresses.ts';

const small = fc
  .tuple(fc.nat(60), fc.nat(8))
  .map(([first, more]): Range => ({ first: BigInt(first), last: BigInt(first + more) }));
const members = (ranges: readonly Range[]): readonly bigint[] =>
  Array.from({ length: 80 }, (_, at) => BigInt(at)).filter((value) =>
    ranges.some(({ first, last }) => first <= value && value <= last),
  );

describe('addresses', () => {
  it('an address is one number however it is spelt, and that has one spelling', () => {
    for (const [text, canonical] of [
      ['10.0.0.255', '10.0.0.255'],
      ['::ffff:10.0.0.1', '10.0.0.1'],
      ['2001:DB8:0:0:1:0:0:1', '2001:db8::1:0:0:1'],
      ['2001:db8::0:1', '2001:db8::1'],
      ['2001:db8:0:1:1:1:1:1', '2001:db8:0:1:1:1:1:1'],
      ['64:ff9b::192.0.2.33', '64:ff9b::c000:221'],
      ['::', '::'],
      ['fe80::', 'fe80::'],
    ] as const)
      assert.equal(addressText(addressValue(text)!), canonical);
    for (const text of ['', '10.0.0', '10.0.0.256', 'fe80::1%eth0', '::g'])
      assert.equal(addressValue(text), null, text);
  });

  it('IPv6 is spelt as the URL standard has it', async () => {
    const group = fc.oneof(fc.constant(0), fc.nat(0xffff));
    await fc.assert(
      fc.property(fc.array(group, { minLength: 7, maxLength: 7 }), (groups) => {
        const text = [0x2001, ...groups].map((each) => each.toString(16)).join(':');
        assert.equal(`[${addressText(addressValue(text)!)}]`, new URL(`http://[${text}]`).hostname);
      }),
    );
  });

  it('prefixes and ranges, and what is none', () => {
    assert.equal(rangeText(prefixRange('10.0.0.0/8')!), '10.0.0.0-10.255.255.255');
    assert.equal(countOf([prefixRange('2001:db8::/64')!]), 2n ** 64n);
    assert.equal(rangeText(parseRange('10.0.0.4/30')!), '10.0.0.4-10.0.0.7');
    assert.equal(rangeText(parseRange('10.0.0.4-10.0.0.4')!), '10.0.0.4');
    for (const text of ['10.0.0.5/24', '10.0.0.0/33', '10.0.0.0/', '10.0.0.0/8/8', '10.0.0.9-10.0.0.1'])
      assert.equal(parseRange(text), null, text);
    assert.equal(parseRange('10.0.0.1-2001:db8::1'), null);
  });

  it('sets of ranges are those of their members, in one form', async () => {
    await fc.assert(
      fc.property(fc.array(small, { maxLength: 6 }), fc.array(small, { maxLength: 6 }), (a, b) => {
        const both = united([...a, ...b]);
        assert.deepEqual(members(both), members([...a, ...b]));
        for (const [at, { last }] of both.entries()) {
          const next = both[at + 1];
          assert.ok(next === undefined || next.first > last + 1n);
        }
        const left = without(a, b);
        assert.deepEqual(
          members(left),
          members(a).filter((value) => !members(b).includes(value)),
        );
        assert.equal(countOf(left), BigInt(members(left).length));
        assert.deepEqual(united(left), left);
      }),
    );
  });
});
