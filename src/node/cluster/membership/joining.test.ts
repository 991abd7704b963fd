import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryDisk } from '../../../consensus/testing/memory-disk.ts';
import { RpcError } from '../../../mesh/mesh-types.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import type { AgentOptions } from '../../base/agent-options.ts';
import type { Host } from '../../base/host/host.ts';
import type { JoinAnswer, JoinRequest } from './join-server.ts';
import { createJoinToken } from './join-token.ts';
import { type JoiningDeps, joinCluster, parseJoining } from './joining.ts';

const answer: JoinAnswer = {
  uuid: 'node-4',
  member: 4,
  name: 'n4',
  cluster_uuid: 'cluster-1',
  cluster_name: 'lab',
  generation: 1,
  peers: [{ member: 1, peer_id: 'peer-1', addresses: ['/ip4/192.0.2.11/tcp/1820'] }],
};

/** Sets up a joining host with storage in memory. Its join requests get `answers` in order. */
function rig(answers: readonly (JoinAnswer | RpcError)[]) {
  const pauses_ms: number[] = [];
  const env = {
    ...createTestEnv(),
    after(delay_ms: number, fn: () => void) {
      pauses_ms.push(delay_ms);
      queueMicrotask(fn);
      return () => undefined;
    },
  };
  const disk = new MemoryDisk();
  const asked: { peer_id: string; request: JoinRequest }[] = [];
  let written: unknown = null;
  let full = false;
  const host = {
    peer_id: 'peer-4',
    openMesh: async () => ({
      async requestJoin(_addresses: readonly string[], peer_id: string, request: unknown) {
        const told = answers[asked.length];
        asked.push({ peer_id, request: request as JoinRequest });
        if (told === undefined || told instanceof RpcError)
          throw told ?? new RpcError('timeout', 'no answer');
        return told;
      },
      close: async () => undefined,
    }),
    wipe: async () => undefined,
    async openLogDisk() {
      if (full) throw Object.assign(new Error('ENOSPC: segment'), { code: 'ENOSPC' });
      return disk;
    },
    membership: {
      async write(_name: string, value: unknown) {
        written = value;
      },
    },
  } as unknown as Host;
  const options = { name: 'n4', listen: ['/ip4/192.0.2.14/tcp/1820'] } as unknown as AgentOptions;
  const deps: JoiningDeps = { options, env, host, boot: 1, boot_id: 'boot-1', life: 'life-1' };
  const peers = ['peer-1', 'peer-2'].map((peer_id) => ({ peer_id, addresses: ['/ip4/192.0.2.11/tcp/1820'] }));
  const { text } = createJoinToken({
    id: 't1',
    cluster_name: 'lab',
    peers,
    secret: new Uint8Array(32),
    expires: env.wall_s() * 1000 + 60_000,
  });
  return {
    asked,
    pauses_ms,
    join: () => joinCluster(deps, parseJoining(deps, { token: text })),
    written: () => written,
    fill(now_full: boolean) {
      full = now_full;
    },
  };
}

for (const [code, known, next] of [
  ['denied', 'refused', /skein node add/],
  ['exists', 'exists', /skein node list/],
  ['in-use', 'refused', /skein node list/],
  ['invalid', 'invalid', /skein join --help/],
] as const) {
  test(`a refusal ${code} is final, and says what to try`, async () => {
    const { join, asked, written } = rig([new RpcError(code, 'node n4 is so')]);
    await assert.rejects(join(), (error: Error & { code: string; next: string }) => {
      assert.deepEqual([error.code, error.message], [known, 'cluster lab refused: node n4 is so']);
      assert.match(error.next, next);
      return true;
    });
    assert.deepEqual([asked.length, written()], [1, null]);
  });
}

test('all members are asked in the same life, and again after a full disk; it is a member when all is written', async () => {
  const { join, asked, written, fill } = rig([new RpcError('timeout', 'no answer'), answer, answer]);
  fill(true);
  await assert.rejects(join(), { code: 'ENOSPC' });
  assert.equal(written(), null);
  fill(false);
  const file = await join();
  assert.deepEqual([file.member, file.node_uuid, written()], [4, 'node-4', file]);
  assert.deepEqual(
    asked.map(({ peer_id, request }) => `${peer_id} ${request.life}`),
    ['peer-1 life-1', 'peer-2 life-1', 'peer-1 life-1'],
  );
});

const busy = new RpcError('busy', 'other hosts are joining, try again');

test('a member that is busy with other hosts is asked again, ever later; one that is silent is not', async () => {
  const { join, asked, pauses_ms } = rig([new RpcError('timeout', 'no answer'), busy, busy, answer]);
  assert.equal((await join()).member, 4);
  assert.deepEqual(
    asked.map(({ peer_id }) => peer_id),
    ['peer-1', 'peer-2', 'peer-2', 'peer-2'],
  );
  assert.ok(pauses_ms[0]! < pauses_ms[1]!, `${pauses_ms}`);
});

test('members that stay busy are given up', async () => {
  const { join, asked } = rig(Array(100).fill(busy));
  await assert.rejects(join(), /through any of its nodes: .*other hosts are joining/);
  assert.equal(asked.length, 12);
});
