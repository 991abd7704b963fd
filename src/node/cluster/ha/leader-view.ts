/**
 * Collects what the leader knows at this moment into the inputs of the pure functions that decide on repairs.
 * It proposes nothing.
 */
import type { StateView } from '../../../config/api.ts';
import { unseenNodes } from '../../../config/cluster/apply-recover.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Cluster } from '../../../config/model.ts';
import { fillNdParams, oobProgram } from '../../../config/params.ts';
import { isUrgentRepair } from '../../../ops/engine/urgent-repairs.ts';
import { type HostCheck, hostCheck } from '../../../ops/planning/host-check.ts';
import { createPlacementViewer } from '../../../ops/planning/placement-view.ts';
import type { Env } from '../../../runtime/env.ts';
import type { LeaseGranter } from '../lease/lease-granter.ts';
import { type EvidenceView, isSuspect } from './evidence.ts';
import { createJobWatch } from './job-watch.ts';
import type { SilentNode } from './power/power-watch.ts';
import { createRepairCandidates } from './repair/repair-candidates.ts';
import type { Attempts, HaWorld } from './world.ts';

export interface LeaderViewDeps {
  readonly env: Pick<Env, 'now_ms' | 'wall_s'>;
  readonly state: StateView;
  readonly granter: Pick<LeaseGranter, 'heard' | 'live'>;
  readonly self_member: number;
  /** When this leader applied the first Raft entry of its term. */
  readonly since_ms: number;
  /**
   * Earlier leaders granted no lease renewal that was sent after this time. See
   * {@link HaView.earlier_grants_ms}.
   */
  readonly earlier_grants_ms?: number | undefined;
  clocksOff(): ReadonlyMap<string, number>;
  powerProofs(): NonNullable<EvidenceView['no_power']>;
  /** See {@link HaView.waiting_boots_ms}. */
  readonly waiting_boots_ms: ReadonlyMap<string, number>;
  attempts(): Attempts;
}

export interface LeaderView {
  /**
   * Returns the facts about nodes that show whether a node's guests must have stopped. It reads no instances.
   */
  nodes(cluster: Cluster): EvidenceView;
  /** Returns the same facts as `nodes`, plus the instances that may need repair and their jobs. */
  world(cluster: Cluster): HaWorld;
  /** The nodes that miss heartbeats, each with its out-of-band script. */
  silentNodes(cluster: Cluster): readonly SilentNode[];
}

const host_check_ms_per_instance = 1;

export function createLeaderView(deps: LeaderViewDeps): LeaderView {
  const { env, state, granter } = deps;
  const jobs = createJobWatch(state);
  const candidates = createRepairCandidates(state);
  const at_election = new Set(state.list('nodes').map(({ uuid }) => uuid));
  const joined_ms = new Map<string, number>();

  const viewer = createPlacementViewer(state);
  let hosts: { readonly check: HostCheck; readonly until_ms: number } | null = null;

  const whyCannotRun: HostCheck = (instance, node) => {
    // A guest without a target asks in every pass. A large cluster therefore keeps the answers for longer.
    if (hosts === null || env.now_ms() > hosts.until_ms) {
      const live = granter.live();
      const check = hostCheck(state, viewer, (uuid) => live.get(uuid));
      hosts = { check, until_ms: env.now_ms() + host_check_ms_per_instance * state.count('instances') };
    }
    return hosts.check(instance, node);
  };

  function nodeView(cluster: Cluster): EvidenceView {
    const nodes = state.list('nodes');
    for (const { uuid } of nodes)
      if (!at_election.has(uuid) && !joined_ms.has(uuid)) joined_ms.set(uuid, env.now_ms());
    const own = nodes.find(({ member }) => member === deps.self_member);
    return {
      now_ms: env.now_ms(),
      leader_since_ms: deps.since_ms,
      earlier_grants_ms: deps.earlier_grants_ms ?? deps.since_ms,
      joined_ms,
      ...(own === undefined ? {} : { leader: own.uuid }),
      ha: cluster.ha,
      nodes,
      heard: granter.heard(),
      unseen: unseenNodes(state.get('meta', meta_key)?.recovery),
      no_power: deps.powerProofs(),
      waiting_boots_ms: deps.waiting_boots_ms,
    };
  }

  function world(cluster: Cluster): HaWorld {
    const nodes = nodeView(cluster);
    const { holders, pending, repairs } = jobs.now();
    const seen = { ...nodes, live: granter.live(), busy: new Set<string>() };
    const starting = [...repairs].filter(
      ([uuid, job]) => isUrgentRepair(job) && (holders.get(uuid)?.job ?? job) === job,
    );
    return {
      ...seen,
      starting: new Set(starting.map(([uuid]) => uuid)),
      wall_s: env.wall_s(),
      cluster,
      groups: state.list('groups'),
      state,
      jobs: jobs.now(),
      attempts: deps.attempts(),
      whyCannotRun,
      ...candidates(seen, pending.keys()),
      clocks_off: deps.clocksOff(),
      job_ended_at_ms: jobs.look(seen.now_ms, seen.heard),
    };
  }

  function silentNodes(cluster: Cluster): readonly SilentNode[] {
    const seen = nodeView(cluster);
    return state.list('nodes').flatMap((node) => {
      if (!isSuspect(seen, node.uuid)) return [];
      const group = state.get('groups', node.group);
      const program = group === undefined ? '' : oobProgram(fillNdParams(cluster, group, node), node);
      return [{ uuid: node.uuid, name: node.name, boot: node.boot, program }];
    });
  }

  return { nodes: nodeView, world, silentNodes };
}
