import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serveBackupReads } from './backup-read.ts';

const ask = { disk: 'd', name: 'shop', image: 'i', size_mib: 1, offset: 0, length: 1, hash: '' };
const step = { verb: 'backup.restore', status: 'open', node: 'n3', args: { ...ask, from: 'n2' } };

/**
 * Sends a read request from `member` to a host that has not applied any step yet. `committed` returns the
 * steps that it finds when it catches up.
 */
function askBehind(member: number, committed: () => readonly object[]): Promise<unknown> {
  let steps: readonly object[] = [];
  return new Promise((resolve) =>
    serveBackupReads({
      node_uuid: 'n2',
      state: { list: () => steps, get: () => ({ member: 3 }) } as never,
      drivers: { backup: { imageOf: () => [], images: { hash: () => ['h'], read: () => 'bytes' } } as never },
      mesh: { handle: (_method, serve) => resolve(serve(member, ask as never, {} as never)) },
      async catchUp() {
        steps = committed();
      },
    }),
  );
}

test('a host that is behind the log catches up before it judges who may read a backup', async () => {
  assert.equal(await askBehind(3, () => [step]), 'bytes');
  await assert.rejects(
    askBehind(4, () => [step]),
    /member 4 is not restoring a disk/,
  );
  await assert.rejects(
    askBehind(3, () => assert.fail('no leader')),
    { code: 'busy' },
  );
});
