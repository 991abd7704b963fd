/**
 * Collects what the leader knows at this moment into the inputs of the pure functions that decide on repairs.
 * It proposes nothing.
 */
import type { StateView } from '../../../config/api.ts';
import { unseenNodes } from '../../../config/cluster/apply-recover.ts';
import { jobKey, meta_key } from '../../../config/keys.ts';
import type { Cluster } from '../../../config/model.ts';
import { fillNdParams, oobProgram } from '../../../config/params.ts';
import { mayInterrupt } from '../../../ops/engine/guest-effects.ts';
import { isUrgentRepair } from '../../../ops/engine/urgent-repairs.ts';
import type { Env } from '../../../runtime/env.ts';
import type { LeaseGranter } from '../lease/lease-granter.ts';
import { type EvidenceView, evidenceOn, isSuspect } from './evidence.ts';
import { createJobWatch } from './job-watch.ts';
import type { SilentNode } from './power/power-watch.ts';
import type { AttemptsView } from './repair/attempts.ts';
import { createRepairCandidates } from './repair/repair-candidates.ts';
import type { HaWorld } from './world.ts';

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
  /**
   * UUIDs of instances with a recent repair, which the decision functions must see even if they look healthy.
   */
  underRepair(): readonly string[];
}

export interface LeaderView {
  /**
   * Returns the facts about nodes that show whether a node's guests must have stopped. It reads no instances.
   */
  nodes(cluster: Cluster): EvidenceView;
  /** Returns the same facts as `nodes`, plus the instances that may need repair and their jobs. */
  world(cluster: Cluster): AttemptsView & Omit<HaWorld, 'failures'>;
  /** The nodes that miss heartbeats, each with its out-of-band script. */
  silentNodes(cluster: Cluster): readonly SilentNode[];
  /**
   * UUIDs of the instances that a running job has locked, or that have an unfinished repair job. Repairs that
   * are not urgent wait for these.
   */
  occupied(): ReadonlySet<string>;
}

export function createLeaderView(deps: LeaderViewDeps): LeaderView {
  const { env, state, granter } = deps;
  const jobs = createJobWatch(state);
  const candidates = createRepairCandidates(state);
  const at_election = new Set(state.list('nodes').map(({ uuid }) => uuid));
  const joined_ms = new Map<string, number>();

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

  function world(cluster: Cluster): AttemptsView & Omit<HaWorld, 'failures'> {
    const nodes = nodeView(cluster);
    const { holders, repairs } = jobs.now();
    const awaited = [...holders].filter(([uuid, { effect }]) => {
      const instance = state.get('instances', uuid);
      return instance !== undefined && !mayInterrupt(effect, evidenceOn(nodes, instance) !== null);
    });
    const busy = new Set([...repairs.keys(), ...awaited.map(([uuid]) => uuid)]);
    const seen = { ...nodes, live: granter.live(), busy };
    const starting = [...repairs].filter(
      ([uuid, job]) => isUrgentRepair(job) && (holders.get(uuid)?.job ?? job) === job,
    );
    return {
      ...seen,
      starting: new Set(starting.map(([uuid]) => uuid)),
      wall_s: env.wall_s(),
      cluster,
      groups: state.list('groups'),
      records: state,
      ...candidates(seen, [...jobs.now().occupied, ...deps.underRepair()]),
      clocks_off: deps.clocksOff(),
      job_ended_at_ms: jobs.look(seen.now_ms, seen.heard),
      job: (id) => state.get('jobs', jobKey(id)),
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

  return { nodes: nodeView, world, silentNodes, occupied: () => jobs.now().occupied };
}
