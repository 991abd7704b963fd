/** The rules for orders, their times and their alert. test/hosts/acme.test.ts uses a real CA. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AcmeSettings } from '../../../config/acme/acme-schemas.ts';
import type { Command } from '../../../config/commands.ts';
import { init, stateWith } from '../../../config/testing/fixtures.ts';
import type { Member } from '../../base/member-types.ts';
import type { Facts } from '../problems/facts.ts';
import { acmeProblems } from '../problems/kinds/nodes/certificates.ts';
import { forwardConflict } from './http-challenge.ts';
import { renewalTime, retryTime } from './schedule.ts';

const time = 1;
const day_s = 86_400;
const domains = ['api.test'];
const settings: AcmeSettings = {
  directory: 'https://ca.test/',
  domains,
  email: null,
  ca: null,
  challenge: { type: 'http-01', port: 80 },
};
const account = { private_key: 'sealed', thumbprint: 'hash', binding: null };
const certificate = { pem: 'sealed', domains, serial: '01', starts: 0, ends: 90 * day_s };
const toLevel = (feature_level: number): Command => ({
  type: 'cluster-set',
  time,
  changes: { feature_level },
});
const enable = (revision: string): Command => ({ type: 'acme-enable', time, revision, settings, account });
const disable: Command = { type: 'acme-disable', time };
const begin: Command = { type: 'acme-order-begin', time, replaces: 'a', revision: 'b' };
const succeed: Command = {
  type: 'acme-order-succeeded',
  time,
  replaces: 'b',
  revision: 'c',
  certificate,
  next_order: 2,
};
const fail: Command = {
  type: 'acme-order-failed',
  time,
  replaces: 'c',
  revision: 'd',
  error: 'down',
  next_order: 2,
};
const ordering = [init, toLevel(4), enable('a'), begin];

test('an order begins once, and is discarded after the settings have changed', () => {
  assert.throws(() => stateWith(...ordering, begin), /settings have changed/);
  assert.throws(() => stateWith(...ordering, enable('other'), succeed), /settings have changed/);
  assert.throws(() => stateWith(...ordering, disable, succeed), /not enabled/);
});

test('a downgrade needs ACME to be disabled', () => {
  assert.throws(() => stateWith(...ordering, toLevel(3)), /skein cluster acme disable/);
  stateWith(...ordering, disable, toLevel(3));
});

test('a renewal is due with a third left, and retries slow down', () => {
  assert.equal(renewalTime(certificate, 0), 60 * day_s);
  assert.equal(renewalTime(certificate, 82 * day_s), 84 * day_s);
  const waits = [0, 1, 5_000].map((count) =>
    retryTime({ certificate, failure: { count, since: 0, error: '' } }, 0),
  );
  assert.deepEqual(waits, [120, 240, 21_600]);
});

test('only a failed or overdue renewal is a problem', () => {
  const severities = (...commands: Command[]) => {
    const state = stateWith(...ordering, ...commands);
    const facts = { state, cluster: state.get('cluster', 'cluster') } as unknown as Facts;
    return [61, 76, 83].map((day) => acmeProblems({ ...facts, wall_s: day * day_s })[0]?.severity);
  };
  assert.deepEqual(severities(succeed), [undefined, 'warning', 'critical']);
  assert.deepEqual(severities(succeed, fail), ['warning', 'warning', 'critical']);
});

test('a TCP port forward conflicts with the HTTP challenge', () => {
  const conflict = (protocol: string, port: number) => {
    const state = { list: () => [{ name: 'lan', forwards: [{ protocol, port }] }] };
    return forwardConflict({ state } as unknown as Member, settings);
  };
  assert.match(conflict('tcp', 80) ?? '', /network lan uses port 80/);
  assert.deepEqual([conflict('udp', 80), conflict('tcp', 81)], [null, null]);
});
