import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hintFor, runbookFor } from './advice.ts';
import { because, infoOf, withInfo } from './error-info.ts';
import { opErrorInfo, receivedInfo } from './received.ts';

const other = because('other');
const blocked = 'web1 still exists 10 s after SIGKILL';

test('the message counts only if the sender gave no reason', () => {
  assert.equal(receivedInfo(undefined, blocked).reason, 'killed-but-blocked');
  assert.deepEqual(receivedInfo(other, blocked), other);
  assert.deepEqual(infoOf(new Error(blocked)), other);
  const result = ['OpExecError', [blocked, 'environment_error']];
  assert.equal(opErrorInfo({ result }).reason, 'killed-but-blocked');
  assert.deepEqual(opErrorInfo({ result, error: other }), other);
});

test("a released site's missing checksum file is recognized, so that a full copy follows", () => {
  const message = "ENOENT: no such file or directory, open '/srv/web/1.disk0.qcow2.sums'";
  assert.equal(receivedInfo(undefined, message).reason, 'bad-checksums');
});

test('unknown reasons, unknown fields and fields of the wrong type are dropped', () => {
  for (const reason of ['of-a-later-release', 'constructor', '__proto__'])
    assert.deepEqual(receivedInfo({ reason, fields: { a: 1 } }, blocked), other);
  const fields = { node: 'n'.repeat(999), instance: 7, causes: [{}], extra: 'x' };
  assert.deepEqual(receivedInfo({ reason: 'node-unsuitable', fields }, '').fields, { node: 'n'.repeat(255) });
  assert.deepEqual(receivedInfo({ reason: 'not-found', fields: null }, ''), because('not-found'));
});

test("a system's code implies a reason, but OpenSSL's property `reason` is none", () => {
  assert.equal(infoOf(Object.assign(new Error(), { code: 'ENOSPC' })).reason, 'no-space');
  assert.deepEqual(infoOf(Object.assign(new Error(), { reason: 'bad decrypt' })), other);
  assert.deepEqual(infoOf(null), other);
});

test('a field does not repeat the password of a URL', () => {
  const error = withInfo(new Error(), because('not-found', { name: 'https://ann:hunter2@example.org/a' }));
  assert.doesNotMatch(JSON.stringify(infoOf(error)), /hunter2/);
});

test('the hint and the runbook follow from the reason, its fields and its causes', () => {
  assert.equal(hintFor(because('quota-exceeded', { project: 'shop' })), 'skein project info shop');
  assert.equal(hintFor(because('quota-exceeded')), undefined);
  assert.equal(
    runbookFor(because('node-unsuitable', { causes: ['missing-program', 'no-space'] })),
    'disk-full',
  );
  assert.equal(runbookFor(because('node-unsuitable')), undefined);
});

test("a released node's unusable disk template is recognized, whatever its cause", () => {
  for (const cause of ['the shared storage directory /srv/nfs does not answer', 'not enough space']) {
    const message = `node n1 cannot take instance web: disk template sharedfile: ${cause}`;
    assert.deepEqual(receivedInfo(undefined, message).fields.causes, ['storage-unavailable']);
  }
});

test('only the beginning of a long message is searched for a reason', () => {
  assert.deepEqual(receivedInfo(undefined, `${'x'.repeat(5000)} ${blocked}`), other);
  assert.equal(receivedInfo(undefined, `${blocked} ${'x'.repeat(5000)}`).reason, 'killed-but-blocked');
  const nested = 'node a cannot take instance b: '.repeat(10_000);
  assert.equal(receivedInfo(undefined, nested).reason, 'node-unsuitable');
});

test('the strings in a list are limited like other fields', () => {
  const sent = { reason: 'no-capacity', fields: { shortages: ['m'.repeat(999)] } };
  assert.deepEqual(receivedInfo(sent, '').fields, { shortages: ['m'.repeat(255)] });
});
