import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Instance } from '../../config/model.ts';
import type { AllocateAsk } from '../../placement/placement-ask.ts';
import { aCluster, aGroup, aNode, anInstance, aReport, sceneState } from '../testing/placement-state.ts';
import type { BalloonState } from '../types.ts';
import { asksByBallooning } from './balloon-asks.ts';
import { leastMemory } from './ballooning.ts';
import { createPlacementViewer } from './placement-view.ts';

/** Ballooning is on for n1, and off in the group of n2. */
const stateWith = (...instances: readonly Instance[]) =>
  sceneState({
    cluster: aCluster({ ndparams: { auto_balloon: true } }),
    groups: [aGroup(), aGroup({ uuid: 'g2', name: 'off', ndparams: { auto_balloon: false } })],
    nodes: [aNode('n1'), aNode('n2', { group: 'g2' })],
    instances,
  });

test('minmem is enough only where the policy is on, and never with exclusive memory or huge pages', () => {
  const least = (changes: Partial<Instance>, node = 'u-n1') =>
    leastMemory(stateWith(), anInstance('web', 'n1', changes), node);
  assert.equal(least({}), 512);
  assert.equal(least({}, 'u-n2'), 1024);
  assert.equal(least({ hypervisor: 'xen-hvm' }), 1024);
  assert.equal(least({ hvparams: { mem_path: '/dev/hugepages' } }), 1024);
  for (const tag of ['skein:balloon:never', 'skein:memory:exclusive', 'skein:numa:exclusive'])
    assert.equal(least({ tags: [tag] }), 1024, tag);
});

test('placement and N+1 count maxmem until a balloon is proven, whatever size the guest claims', () => {
  const counted = (state: BalloonState) => {
    const ballooning = { capacity_mib: 3000, spare_mib: 0, withheld_mib: 0 };
    const { guests, ...rest } = aReport({ ballooning }, [['web', 800]]);
    const report = {
      ...rest,
      guests: guests.map((guest) => ({ ...guest, balloon: { state, target_mib: 800 } })),
    };
    const { cluster } = createPlacementViewer(stateWith(anInstance('web', 'n1'))).view(() => report, []);
    return [
      cluster.instances[0]!.memory_mib,
      cluster.nodes.find(({ name }) => name === 'n1')!.free_memory_mib,
    ];
  };
  assert.deepEqual(counted('working'), [512, 2488]);
  assert.deepEqual(counted('manual'), [800, 2200]);
  for (const state of ['booting', 'testing', 'no-driver', 'not-following'] as const)
    assert.deepEqual(counted(state), [1024, 1976], state);
});

test('a new instance is placed by minmem only on nodes that balloon', () => {
  const asks = (group: string | null) => {
    const ask = { group, exclude: [], instance: { memory_mib: 1024 } } as unknown as AllocateAsk;
    return asksByBallooning(stateWith(), ask, anInstance('web', 'n1')).map(({ instance, exclude }) => [
      instance.memory_mib,
      ...exclude.map(([uuid]) => uuid),
    ]);
  };
  assert.deepEqual(asks(null), [[1024], [512, 'u-n2']]);
  assert.deepEqual(asks(aGroup().uuid), [[512]]);
  assert.deepEqual(asks('g2'), [[1024]]);
});
