import assert from 'node:assert/strict';
import test from 'node:test';
import { parseRate, ratesIn } from './nic-rates.ts';

test('a rate has one stored form, and needs a unit', () => {
  const stored = {
    '100Mbit': '100mbit',
    '1.5gbit': '1500mbit',
    '2000kbit': '2mbit',
    '64kbit': '64kbit',
    0: 'none',
  };
  for (const [typed, expected] of Object.entries(stored)) assert.equal(parseRate(typed), expected);
  for (const wrong of ['', '100', '100mb', '100mbps', '-1mbit', '63kbit', '101gbit', '1e3mbit'])
    assert.equal(parseRate(wrong), null, wrong);
});

test('none is no limit', () => {
  assert.deepEqual(ratesIn({ rate_in: 'none', rate_out: '1500kbit' }), { out_bit_s: 1_500_000 });
  assert.equal(ratesIn({ rate_in: 'none' }), undefined);
});
