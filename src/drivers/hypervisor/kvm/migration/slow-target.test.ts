/** The copy of a disk to slow storage, with a scripted QEMU and a clock that jumps at each poll. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { guestFiles } from '../guest-directory.ts';
import type { QmpClient } from '../qmp.ts';
import { send } from './migration.ts';

type Poll = readonly [at_s: number, status: string, done_gib: number, total_gib: number];

/**
 * Runs the copy of a disk, and resolves with how it ended.
 * @param dies_at_s The time at which the target stops listening.
 */
async function copy(t: TestContext, script: readonly Poll[], dies_at_s = Infinity): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), 'slow-target-'));
  const target = createServer((socket) => socket.destroy());
  await once(target.listen(0, '127.0.0.1'), 'listening');
  t.after(() => rm(dir, { recursive: true }).finally(() => target.close()));
  let now_s = 0;
  let polls: Poll[] = [];
  t.mock.method(performance, 'now', () => now_s * 1000);
  const answers: Record<string, () => unknown> = {
    'blockdev-mirror': () => {
      polls = [...script];
    },
    'query-jobs': () =>
      polls.splice(0, 1).map(([at_s, status, done_gib, total_gib]) => {
        now_s = at_s;
        if (now_s >= dies_at_s) target.close();
        return {
          id: 'mirror0',
          status,
          'current-progress': done_gib * 2 ** 30,
          'total-progress': total_gib * 2 ** 30,
        };
      }),
    'query-status': () => ({ status: 'running' }),
    migrate: () => Promise.reject(new Error(`copied after ${now_s} s`)),
  };
  const client = { execute: async (command: string) => answers[command]?.() ?? [] } as unknown as QmpClient;
  return send(
    (act) => act(client),
    guestFiles(dir, 'web1'),
    ['disk0'],
    { host: '127.0.0.1', port: 1, disks_port: (target.address() as AddressInfo).port, key: 'ab'.repeat(32) },
    { bandwidth_mib_s: 0, downtime_ms: 30, live: true, capabilities: [] },
    () => undefined,
    t.signal,
  ).then(String, (error: Error) => error.message);
}

const standing = (until_s: number, done_gib = 20): readonly Poll[] => [
  [0, 'running', done_gib, 20],
  [until_s, 'running', done_gib, 20],
];

test('a slow flush is waited for, and so is what the guest has written meanwhile', async (t) => {
  const polls: Poll[] = [...standing(600), [601, 'ready', 20, 21], [620, 'ready', 21, 21]];
  assert.equal(await copy(t, polls), 'copied after 620 s');
});

test('a flush that never ends is given up', async (t) => {
  assert.match(await copy(t, standing(3_601)), /storage has not finished writing after 3600 s/);
});

test('a target that is lost during its flush is not waited for', async (t) => {
  assert.match(await copy(t, standing(31), 31), /cannot send disks to 127.0.0.1/);
});

test('a copy that stops halfway is given up soon', async (t) => {
  assert.match(await copy(t, standing(31, 10)), /no disk data could be sent for 30 s/);
});
