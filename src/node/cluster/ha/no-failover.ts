/**
 * Asks the repair planner what it would do in a copy of the cluster in which some nodes have failed. Pure.
 */
import type { StateView } from '../../../config/api.ts';
import { byUuid } from '../../../config/by-uuid.ts';
import { unseenNodes } from '../../../config/cluster/apply-recover.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Disk, Instance, Node } from '../../../config/model.ts';
import { clusterOf, isLost } from '../../../ops/opcodes/common/lookup.ts';
import { no_memory } from './observe.ts';
import { subjectOf, symptomsOf } from './planner/diagnose.ts';
import { planRepair } from './planner/plan-repair.ts';
import type { Hindrance } from './planner/symptom.ts';
import type { HaWorld } from './world.ts';

export const disksOf = (state: StateView, { disks }: Instance): readonly Disk[] =>
  disks.flatMap((uuid) => state.get('disks', uuid) ?? []);

export interface SupposedView {
  readonly state: StateView;
  readonly wall_s: number;
  /** Why automatic failover is on hold. Empty or undefined if it is not. */
  readonly held?: string;
}

/** This is longer than any failover timeout that the HA parameters allow. */
const now_ms = 30 * 86_400_000;

/** Returns what the leader would know long after the failure, when no job or delay is in the way any more. */
function worldWithout({ state, wall_s, held = '' }: SupposedView, failed: readonly Node[]): HaWorld {
  const cluster = clusterOf(state);
  const { lease_ms, guard_slack_ms, kill_ms } = cluster.ha;
  const nodes = state.list('nodes').map((node) => byUuid(failed, node.uuid) ?? node);
  const left = nodes.filter((node) => !isLost(node) && !failed.includes(node));
  return {
    state,
    cluster,
    wall_s,
    now_ms,
    leader_since_ms: 0,
    ha: cluster.ha,
    nodes,
    groups: state.list('groups'),
    heard: new Map(
      left.map(({ uuid, boot }) => [
        uuid,
        { uuid, boot, heard_at_ms: now_ms, lease_ms, guard_slack_ms, kill_ms },
      ]),
    ),
    unseen: unseenNodes(state.get('meta', meta_key)?.recovery),
    instances: [],
    disks: [],
    live: new Map(),
    busy: new Set(),
    attempts: new Map(),
    memory: { ...no_memory, storm: { on: held !== '', below_since_ms: null } },
  };
}

/**
 * Returns a function that tells why repair would leave a guest of the failed nodes down in a cluster that
 * keeps its quorum. That returns null if repair would try to start it.
 * @param failed The records of these nodes replace those of the state.
 */
export function whyNoFailover(
  view: SupposedView,
  failed: readonly Node[],
): (instance: Instance) => Hindrance | null {
  let world: HaWorld | undefined;
  return (instance) => {
    world ??= worldWithout(view, failed);
    const subject = subjectOf(world, instance);
    const plan = subject && planRepair(subject, symptomsOf(subject));
    if (plan?.type === 'act' && plan.remedy.step === 'reinstall')
      return { cause: 'local-disks', text: plan.symptom.text };
    return plan?.type === 'none' ? plan.hindrance : null;
  };
}
