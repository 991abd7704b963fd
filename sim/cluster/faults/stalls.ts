/**
 * Hosts that stand still for longer than any lease allows for, as a whole or but for their guests. Only those
 * that the cluster calls fenced by their watchdog: for them property P is promised all the same
 * (docs/internals/fencing.md).
 */
import { timeOnlyReason } from '../../../src/config/ha/fencing.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from './fault-scene.ts';

/**
 * `skein node fence-test` of most hosts. It is refused for those that lead, or have got an instance first.
 */
export function testWatchdogs({ cluster, acts }: FaultScene, knobs: Knobs): void {
  for (const { name } of cluster.hosts) {
    const ops = [{ OP_ID: 'OP_NODE_FENCE_TEST', node_name: name, patience: 60 }];
    if (knobs.chance(0.7)) acts.perform({ do: 'submit', request: `fence-test-${name}-${acts.now_ms}`, ops });
  }
}

/** Of one such host; where there is none they are tested again. */
export function stall(scene: FaultScene, knobs: Knobs): void {
  const { cluster, acts } = scene;
  const nodes = cluster.leader()?.member.state.list('nodes') ?? [];
  const proven = nodes.filter((node) => timeOnlyReason(node) === '');
  if (proven.length === 0) {
    testWatchdogs(scene, knobs);
    return;
  }
  const host = knobs.pick(proven).name;
  const ms = knobs.integer(10_000, 90_000);
  for (const how of knobs.pick([['freeze-host'], ['freeze-keeper', 'freeze-agent']] as const))
    acts.perform({ do: how, host, ms });
  cluster.marks.hit('fault: stall under a watchdog');
}
