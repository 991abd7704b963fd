import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { GuestProcesses } from './guest-processes.ts';
import { GuestStatus } from './status.ts';

test('a guest with a busy monitor counts as starting only until its CPUs were started', async () => {
  const guests = { turns: { busy: () => true }, files: () => ({ console_log: '/nonexistent' }) };
  const status = new GuestStatus(guests as unknown as GuestProcesses, 1_000);
  async function stateOf(name: string): Promise<string> {
    const process = { name: `guest/${name}`, tag: 'uuid:1', pid: 1, frozen: false };
    return (await status.info(process as Parameters<GuestStatus['info']>[0], null)).state;
  }
  assert.equal(await stateOf('inherited'), 'running');
  status.noteNewProcess('new');
  assert.equal(await stateOf('new'), 'starting');
  status.noteRunning('new');
  assert.equal(await stateOf('new'), 'running');
});

test('the state of an inherited or thawed guest is assumed until its monitor has answered', async () => {
  let is_busy = true;
  const turns = { busy: () => is_busy, take: async () => 'running' };
  const status = new GuestStatus({ turns, files: () => ({ console_log: '/nonexistent' }) }, 1_000);
  const isAssumed = async (frozen = false) =>
    (await status.info({ name: 'guest/web', tag: 'uuid:1', pid: 1, frozen }, null)).is_state_assumed === true;
  assert.deepEqual([await isAssumed(), await isAssumed()], [true, true]);
  is_busy = false;
  assert.equal(await isAssumed(), false);
  is_busy = true;
  assert.deepEqual([await isAssumed(), await isAssumed(true), await isAssumed()], [false, false, true]);
});
