import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkCustomOptions, diskOptions, endpoint, netOptions, parseEndpoints } from './options.ts';

const link = { local_ip: '', peer_ip: '', two_primaries: false, discard_local: false };
const matching = (options: readonly string[], pattern: RegExp) =>
  options.filter((each) => pattern.test(each));

test('custom options tune, but cannot change the fencing or the protocol', () => {
  const params = {
    protocol: 'C',
    'disk-custom': '--fencing dont-care --fenc=dont-care --al-extents 3389',
    'net-custom': '--protocol=A --allow-two-primaries --ping-int=7 --after-sb-1pri discard-secondary',
  };
  assert.deepEqual(matching(diskOptions(params), /fenc|al-ext/), [
    '--al-extents=3389',
    '--fencing=resource-and-stonith',
  ]);
  assert.deepEqual(matching(netOptions(params, 's', link), /protocol|two|ping-int|1pri/), [
    '--ping-int=7',
    '--protocol=C',
    '--allow-two-primaries=no',
    '--after-sb-1pri=disconnect',
  ]);
  assert.throws(() => checkCustomOptions(params), /disk-custom cannot set "fencing"/);
  checkCustomOptions({ 'net-custom': '--max-buffers 8000 --use-rle' });
});

test('two primaries use protocol C', () => {
  const protocol = (two_primaries: boolean) =>
    matching(netOptions({ protocol: 'A' }, 's', { ...link, two_primaries }), /protocol/);
  assert.deepEqual([protocol(false), protocol(true)], [['--protocol=A'], ['--protocol=C']]);
});

test('only sides that agree on whether one of them is out of sync have the same secret', () => {
  const secret = (options: object) => matching(netOptions({}, 's', { ...link, ...options }), /secret/);
  assert.deepEqual(secret({ discard_local: true }), secret({ discard_peer: true }));
  assert.notDeepEqual(secret({ discard_local: true }), secret({}));
});

test("Ganeti's parameters for barriers and the resync controller", () => {
  const params = { 'disk-barriers': 'bf', 'meta-barriers': true, 'c-plan-ahead': 20, 'c-max-rate': 9000 };
  assert.deepEqual(matching(diskOptions(params), /flushes|drain|--c-/), [
    '--c-plan-ahead=0',
    '--disk-flushes=no',
    '--disk-drain=yes',
    '--md-flushes=no',
  ]);
  assert.deepEqual(matching(diskOptions({ ...params, 'dynamic-resync': true }), /--c-/), [
    '--c-plan-ahead=20',
    '--c-max-rate=9000',
  ]);
});

test('the endpoints of a connection', () => {
  const shown = `resource skein1 {
    _remote_host {
        address\t\t\tipv4 10.99.0.2:11000;
    }
    _this_host {
        address\t\t\tipv4 10.99.0.1:11000;
        volume 0 {`;
  assert.deepEqual(parseEndpoints(shown), [endpoint('10.99.0.1', 11000), endpoint('10.99.0.2', 11000)]);
  assert.deepEqual(parseEndpoints('resource skein1 {\n    _this_host {\n        volume 0 {'), []);
});
