import assert from 'node:assert/strict';
import { test } from 'node:test';
import { because } from '../errors/error-info.ts';
import { releasedInfo } from '../errors/released-messages.ts';
import { failedOp, type Runbook, runbookOf } from './runbooks.ts';

test('a cause chooses the runbook before its effect does, and similar words choose none', () => {
  const table: readonly (readonly [kind: string, text: string, Runbook | null])[] = [
    ['no-quorum', '', 'quorum-lost'],
    ['instance-down', 'Instance a should be running but is not. Its node n2 is up.', 'guest-does-not-start'],
    ['instance-down', 'Instance a should be running but is not. Its node n2 is down.', 'host-died'],
    ['OP_INSTANCE_STARTUP', 'node n2 of instance a is lost: no heartbeat', 'host-died'],
    ['OP_INSTANCE_STARTUP', 'write: No space left on device', 'disk-full'],
    ['storage-failing', 'The node reports: shared storage directory /srv/a does not answer', 'share-hangs'],
    ['storage-failing', 'The node reports: LVM does not answer', null],
    ['', 'disk/0 is out of sync on node n2', 'mirror-out-of-sync'],
    ['', 'should run on node n2, which is fenced', 'host-died'],
    ['', 'the replicas of these instances would be in different groups: a', null],
    ['refused', 'the job queue is full', null],
    ['a-kind-of-a-later-release', '', null],
  ];
  for (const [kind, text, runbook] of table)
    assert.equal(
      runbookOf({ kind, text, ...(!kind.includes('-') && releasedInfo(text)) }),
      runbook,
      `${kind} ${text}`,
    );
});

test('a start with a mistyped name has no runbook', () => {
  assert.equal(runbookOf(failedOp('OP_INSTANCE_STARTUP', 'unknown_entity', because('not-found'))), null);
  assert.equal(
    runbookOf(failedOp('OP_INSTANCE_STARTUP', 'environment_error', because('other'))),
    'guest-does-not-start',
  );
});
