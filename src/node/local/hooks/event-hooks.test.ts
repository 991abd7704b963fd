/**
 * Tests the hooks for events that are not caused by an opcode. They run in order, block nothing, and run once
 * for each node that joins.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../../ops/testing/fake-world.ts';
import { createEventHooks, type EventHooksDeps } from './event-hooks.ts';

const turn = () => new Promise((resolve) => setImmediate(resolve));

function setUp(run: EventHooksDeps['driver']['run']) {
  const world = createFakeWorld();
  const warnings: string[] = [];
  const submitted: { request_id: string; jobs: { ops: Record<string, unknown>[] }[] }[] = [];
  const hooks = createEventHooks({
    env: { log: (_level, text) => void warnings.push(text) },
    state: world.state,
    driver: { run },
    leader: { call: async (_method, params) => submitted.push(params as never) as never },
    node_uuid: node_uuid(1),
    leaderName: () => 'n2',
    catchUp: async () => undefined,
  });
  return { world, hooks, warnings, submitted };
}

test('an address that goes is told of after it came, also when a hook fails', async () => {
  const told: string[] = [];
  let release: () => void = () => undefined;
  const { hooks, warnings } = setUp(async (hook, phase, env) => {
    if (told.length === 0) await new Promise<void>((resolve) => (release = resolve));
    told.push(`${hook} ${phase} ${env['MASTER_IP']} ${env['MASTER']}`);
    if (told.length === 1) throw new Error('no such directory');
    return [{ script: 'bgp', problem: 'no peer' }];
  });
  const address = { netdev: 'br0', ip: '192.0.2.1', netmask: 32, family: 4, script: '' } as const;
  hooks.masterIp(true, address);
  hooks.masterIp(false, address);
  await turn();
  assert.deepEqual(told, [], 'the second waits for the first, and nobody for either');
  release();
  await turn();
  assert.deepEqual(told, ['master-ip-turnup post 192.0.2.1 n1', 'master-ip-turndown post 192.0.2.1 n1']);
  assert.deepEqual(warnings, ['cannot run hooks', 'hook failed']);
});

test('a node that joined: a job for those with a script and for itself, always under the same id', async () => {
  const { world, hooks, submitted } = setUp(async () => []);
  const answer = { uuid: node_uuid(3), member: 3 };
  hooks.joined(answer);
  await turn();
  assert.equal(submitted.length, 0, 'nobody has a script for it');
  world.apply({ type: 'node-hooks', time: 1, uuid: node_uuid(2), hooks: ['node-add-post'] });
  hooks.joined(answer);
  hooks.joined(answer);
  await turn();
  assert.deepEqual(new Set(submitted.map(({ request_id }) => request_id)), new Set(['node-add-node-3-3']));
  const [op] = submitted[0]!.jobs[0]!.ops;
  assert.deepEqual([op!['OP_ID'], op!['nodes']], ['OP_HOOKS_RUN', [node_uuid(2), node_uuid(3)]]);
  const { NODE_NAME, NODE_PIP, VM_CAPABLE, MASTER } = op!['env'] as Record<string, string>;
  assert.deepEqual([NODE_NAME, NODE_PIP, VM_CAPABLE, MASTER], ['n3', '10.0.0.3', 'True', 'n2']);
});
