/**
 * Faults that freeze a host for longer than any lease allows: either the whole host, or only Skein's two
 * processes on it, the keeper and the agent. They hit only hosts that the cluster considers fenced by a
 * watchdog. For those hosts, the guarantee that a guest never runs twice still applies (property P in
 * docs/internals/fencing.md).
 */
import { timeOnlyReason } from '../../../src/config/ha/fencing.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from './fault-scene.ts';

/**
 * Runs `skein node fence-test` for most hosts. It is refused for the leader and for hosts that already have
 * an instance.
 */
export function testWatchdogs({ cluster, acts }: FaultScene, knobs: Knobs): void {
  for (const { name } of cluster.hosts) {
    const ops = [{ OP_ID: 'OP_NODE_FENCE_TEST', node_name: name, patience: 60 }];
    if (knobs.chance(0.7)) acts.perform({ do: 'submit', request: `fence-test-${name}-${acts.now_ms}`, ops });
  }
}

/** Freezes one host whose watchdog has passed its test. If there is none, runs the watchdog tests again. */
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
