/** Tests when a host counts as back after a planned shutdown. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../config/defaults.ts';
import type { Instance, Job, Node } from '../../../config/model.ts';
import { aCluster, aGroup, aNode, anInstance } from '../../../ops/testing/placement-state.ts';
import { backHome, backSince } from './back-home.ts';
import type { HaWorld } from './world.ts';

const minute = 60_000;

interface Scene {
  readonly n1?: Partial<Node>;
  readonly n2?: Partial<Node>;
  readonly silent?: boolean;
  readonly instances?: readonly Instance[];
}

function worldAt(minutes: number, scene: Scene = {}): HaWorld {
  const now_ms = 100 * minute + minutes * minute;
  const { lease_ms, guard_slack_ms, kill_ms } = default_ha;
  const nodes = [aNode('n1', { drained: true, returns: 'undrained', ...scene.n1 }), aNode('n2', scene.n2)];
  return {
    now_ms,
    leader_since_ms: 0,
    ha: default_ha,
    nodes,
    instances: scene.instances ?? [],
    heard: new Map(
      nodes.map(({ uuid, name }) => {
        const heard_at_ms = now_ms - (scene.silent && name === 'n1' ? 2 * lease_ms : 100);
        return [uuid, { uuid, heard_at_ms, boot: 1, lease_ms, guard_slack_ms, kill_ms }];
      }),
    ),
    live: new Map(),
    busy: new Set(),
    attempts: new Map(),
    wall_s: 1_700_000_000,
    cluster: aCluster(),
    groups: [aGroup()],
    disks: [],
  };
}

/**
 * Returns a function that repeats the leader's check at a given minute, and returns the nodes that count as
 * back.
 */
function watcher() {
  let since: ReadonlyMap<string, number> = new Map();
  return (minutes: number, scene: Scene = {}, jobs: readonly Job[] = []): readonly string[] => {
    const world = worldAt(minutes, scene);
    since = backSince(since, world, () => jobs);
    return backHome(world, since).map(({ node }) => node.name);
  };
}

const emptying = (end_timestamp: number | null) =>
  ({ ops: [{ input: { OP_ID: 'OP_NODE_GO_DOWN', node_name: 'n1' } }], end_timestamp }) as unknown as Job;

test('a node counts as back once it has been healthy for a minute after its evacuation ended', () => {
  const look = watcher();
  assert.deepEqual(look(0, {}, [emptying(null)]), []);
  assert.deepEqual(look(5, {}, [emptying(null)]), [], 'it is still emptied');
  assert.deepEqual(look(6, {}, [emptying(9)]), []);
  assert.deepEqual(look(6.9, { silent: true }, [emptying(9)]), [], 'it goes down now');
  assert.deepEqual(look(20, { n1: { health: 'returning' } }), []);
  assert.deepEqual(look(21), []);
  assert.deepEqual(look(21.9), []);
  assert.deepEqual(look(22), ['n1']);
});

test('a drained node that was not shut down cleanly is not expected back', () => {
  const look = watcher();
  const drained = { n1: aNode('n1', { drained: true }) };
  const { returns: _, ...plain } = drained.n1;
  const world = { ...worldAt(0), nodes: [plain] };
  assert.equal(backSince(new Map(), world, () => []).size, 0);
  assert.deepEqual(look(0), []);
});

test('a returning node waits a limited time for the hosts that have its instances', () => {
  const look = watcher();
  const scene: Scene = {
    n2: { health: 'lost' },
    instances: [anInstance('web', 'n2', { home: 'u-n1' }), anInstance('db', 'n2')],
  };
  assert.deepEqual(look(0, scene), []);
  assert.deepEqual(look(9.8, { ...scene, n2: { returns: 'undrained' } }), [], 'that one goes down');
  assert.deepEqual(look(9.9, scene), []);
  assert.deepEqual(look(9.95, { ...scene, n2: {} }), ['n1']);
  assert.deepEqual(look(10, scene), ['n1']);
});
