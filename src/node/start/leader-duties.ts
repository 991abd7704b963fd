/**
 * Starts the work that a leader does besides replication: granting leases, running jobs, deciding on repairs
 * and adjusting the voters. The duties begin when the first entry of the leader's term is applied, and stop
 * at once when the leadership is lost. They know nothing about earlier terms except what is in the Raft log.
 */

import type { Change } from '../../config/api.ts';
import { type Command, checkCommand } from '../../config/commands.ts';
import { default_ha } from '../../config/defaults.ts';
import { loggedLease } from '../../config/ha/fencing.ts';
import { meta_key } from '../../config/keys.ts';
import type { Evidence } from '../../config/model.ts';
import { plainData } from '../../config/store/plain-data.ts';
import { Refused } from '../../config/store/refused.ts';
import type { ReplicaApi } from '../../consensus/api.ts';
import { infoOf } from '../../errors/error-info.ts';
import { startArchiver } from '../../ops/engine/archiver.ts';
import { createJobEngine } from '../../ops/engine/engine.ts';
import { createJoblessRunner, type JoblessRunner } from '../../ops/engine/jobless-run.ts';
import { opcodes } from '../../ops/opcodes/registry.ts';
import { createBackupScheduler } from '../../ops/planning/backup-scheduler.ts';
import { createBalancer } from '../../ops/planning/balancer.ts';
import type { PlacementEngine } from '../../ops/planning/placement-queue.ts';
import type { JobEngine, LiveNode, OpsPorts } from '../../ops/types.ts';
import type { Env } from '../../runtime/env.ts';
import type { CrashPoint } from '../base/host/crash-point.ts';
import type { Machine } from '../base/store/machine.ts';
import type { Mesh } from '../base/typed-mesh.ts';
import { createClockRates } from '../cluster/ha/clock-rates.ts';
import { createHaLoop, type HaLoop } from '../cluster/ha/ha-loop.ts';
import { CommandRefused } from '../cluster/leader/command-refused.ts';
import { createHistoryTrimmer } from '../cluster/leader/job-memory.ts';
import { createOverloadWatch } from '../cluster/leader/overload.ts';
import { createLeaseGranter, type LeaseGranter } from '../cluster/lease/lease-granter.ts';
import { holdsLeases } from '../cluster/recovery/recover-hold.ts';
import { createVoterReconciler } from '../cluster/voters/reconciler.ts';
import type { MemberStanding } from '../cluster/voters/standing.ts';
import type { MasterIpView } from '../cluster/voters/view.ts';
import { voterNodes } from '../cluster/voters/voter-nodes.ts';
import { answeringGuests } from '../local/guests/readiness.ts';
import { createSiteLoop, type SiteLoop, type SiteLoopDeps } from '../local/sites/leader/site-loop.ts';
import type { AskSite } from '../local/sites/protocol.ts';
import { createOpsPorts, type OpsPortsDeps, proposeCommand } from './ops-ports.ts';
import type { Service, Services } from './supervision/services.ts';

export interface LeaderDuties {
  readonly term: number;
  readonly engine: JobEngine;
  readonly dryRun: JoblessRunner;
  readonly granter: LeaseGranter;
  readonly ports: OpsPorts;
  readonly sites: SiteLoop;
  live(): ReadonlyMap<string, LiveNode>;
  evidence(node_uuid: string, instance_uuid?: string): Evidence | null;
  /**
   * Records an operator's confirmation that a node is powered off. It applies to the given boot number, which
   * rises with each reboot.
   *
   * @throws CommandRefused if the node has sent a heartbeat recently.
   */
  vouch(uuid: string, vouch: { boot: number; by: string; text: string }): Promise<void>;
  /** Describes what the choice of voters lacks or waits for. Empty if the voters are as they should be. */
  votersReason(): string;
  /**
   * Call it when something outside the replicated state has changed that affects the choice of voters or of
   * the leader.
   */
  wakeVoters(): void;
  /** See {@link HaLoop.awaitsPeer}. */
  awaitsPeer(): boolean;
  /** See {@link HaLoop.held}. */
  held(): string;
  explainRepair: HaLoop['explain'];
  /** See {@link HaLoop.liftBrake}. */
  liftBrake(): Promise<readonly string[] | null>;
  readonly leave: HaLoop['leave'];
  standings(): readonly MemberStanding[];
  /** @throws CommandRefused `invalid`, without proposing anything, if the command is malformed. */
  propose(command: Command): Promise<{ index: number; value: unknown }>;
  /** Call it when entries have been applied. */
  wake(): void;
  stop(): void;
}

export interface LeaderDutiesDeps {
  readonly env: Env;
  readonly machine: Machine;
  readonly replica: ReplicaApi;
  readonly mesh: Mesh;
  readonly services: Services;
  masterIp(): MasterIpView | undefined;
  readonly askSite: AskSite;
  readonly checkStandbys: SiteLoopDeps['checkStandbys'];
  readonly sharedFacts: OpsPortsDeps['sharedFacts'];
  readonly self_member: number;
  readonly self_boot: number;
  /** See {@link ColdStartDeps.is_cold}. */
  readonly is_cold: boolean;
  readonly placement: PlacementEngine;
  /** When this agent began to accept connections from other agents, on its own clock. */
  readonly mesh_since_ms: number;
  /** Notifies a member that it was removed from the Raft group, while it can still be reached. */
  memberRemoved(member: number): Promise<void>;
  /** See {@link HaLoopDeps.onUnconfirmed}. */
  onUnconfirmed(node_uuid: string): void;
  /** These two methods query and switch off another host's power through an out-of-band program. */
  isPowered(program: string, node: string): Promise<boolean>;
  powerOff(program: string, node: string, confirm: () => void): Promise<void>;
  /** The crash injection for tests. Null in production. */
  readonly crash: CrashPoint | null;
}

/**
 * Refuses a malformed command before it takes up an entry in every member's Raft log.
 * @throws CommandRefused `invalid`
 */
function checkShape(command: Command): void {
  try {
    checkCommand(plainData(command));
  } catch (error) {
    if (error instanceof Refused) throw new CommandRefused(error.refusal.code, error.message, infoOf(error));
    throw error;
  }
}

/** Starts a service that submits jobs by itself, and wakes it when its table changes. */
function startPlanner(
  { services, machine }: LeaderDutiesDeps,
  name: string,
  ports: OpsPorts,
  table: Change['table'],
  create: (ports: OpsPorts) => { wake(): void; stop(): void },
): Service<unknown> {
  return services.start({
    name,
    parts: { ports, machine },
    start(parts) {
      const planner = create(parts.ports);
      const unwatch = parts.machine.onChanges((_index, changes) => {
        if (changes.some((change) => change.table === table)) planner.wake();
      });
      return { planner, unwatch };
    },
    stop({ planner, unwatch }) {
      unwatch();
      planner.stop();
    },
  });
}

export function startLeaderDuties(deps: LeaderDutiesDeps, term: number): LeaderDuties {
  const { env, machine, replica, mesh } = deps;
  const { state } = machine;
  let stopped = false;
  const since_ms = env.now_ms();

  /**
   * Deferred to a microtask, because by then the lease granter has stored the node's report and `engine` is
   * initialized.
   */
  const nodesChanged = () => queueMicrotask(() => engine.nodesChanged());
  const clocks = createClockRates();
  const overload = createOverloadWatch();
  const isOverloaded = (): boolean => overload.isOverloaded(state.count('nodes'), env.now_ms());
  const granter = createLeaseGranter({
    heard(renewal, now_ms) {
      clocks.note(renewal.node, renewal.boot, renewal.sent_at_ms, now_ms);
      overload.note(renewal, now_ms);
      nodesChanged();
    },
    now_ms: env.now_ms,
    after: env.after,
    readIndex: () => replica.readIndex(),
    applied: () => replica.status().applied,
    ha: () => state.get('cluster', 'cluster')?.ha ?? default_ha,
    loggedBoot: (uuid) => state.get('nodes', uuid)?.boot ?? null,
    loggedMachine: (uuid) => state.get('nodes', uuid)?.machine,
    successionRefusal: (uuid, earlier, later) => ha.successionRefusal(uuid, earlier, later),
    hold: () => {
      if (awaitsPeer()) return true;
      const { ha } = state.get('cluster', 'cluster') ?? { ha: default_ha };
      const kill_ms = Math.max(
        ...state.list('nodes').map((node) => loggedLease(ha, node).kill_ms),
        ha.kill_ms,
      );
      const longest = { ...ha, kill_ms };
      return holdsLeases(state.get('meta', meta_key)?.recovery, longest, env.now_ms() - deps.mesh_since_ms);
    },
    log: env.log,
  });
  const propose = async (command: Command) => {
    if (stopped)
      throw Object.assign(new Error('no longer the leader'), { code: 'not-leader', outcome: 'not-proposed' });
    checkShape(command);
    return proposeCommand(replica, command);
  };
  const { askSite: ask, checkStandbys } = deps;
  const sites = createSiteLoop({ ...env, state, propose, ask, checkStandbys }, term);
  const ha: HaLoop = createHaLoop({
    env,
    machine,
    granter,
    clocksOff: clocks.off,
    self_member: deps.self_member,
    self_boot: deps.self_boot,
    voters() {
      const { voters, voters_outgoing } = replica.status().configuration;
      return voters_outgoing.length === 0 ? voters : null;
    },
    votesAlone: () => replica.status().configuration.voters.length === 1,
    term,
    since_ms,
    earlier_grants_ms: replica.status().predecessors?.quorum_at_ms,
    propose,
    isPowered: deps.isPowered,
    powerOff: deps.powerOff,
    onSilence: nodesChanged,
    onUnconfirmed: deps.onUnconfirmed,
    cold_start: {
      is_cold: deps.is_cold,
      live: () => granter.live(),
      answered: sites.answered,
      readyGuests: async (node) =>
        answeringGuests(
          await mesh.call(state.get('nodes', node)!.member, 'guest.details', {}, { timeout_ms: 5_000 }),
        ),
    },
    isOverloaded,
  });
  const { awaitsPeer } = ha;
  const voters = createVoterReconciler({
    env,
    replica,
    self: deps.self_member,
    isUp: (member) => mesh.isUp(member),
    nodes: () => voterNodes(state),
    masterIp: deps.masterIp,
    candidatePoolSize: () => state.get('cluster', 'cluster')?.candidate_pool_size ?? 5,
    async renew(member) {
      const node = state.list('nodes').find((one) => one.member === member);
      if (node === undefined) return;
      await propose({ type: 'node-renew', time: env.wall_s(), uuid: node.uuid, if_member: member });
    },
    leaseMs: () => (state.get('cluster', 'cluster')?.ha ?? default_ha).lease_ms,
  });
  const general_ports = createOpsPorts({
    env,
    state,
    replica,
    mesh,
    term,
    placement: deps.placement,
    live: (uuid) => granter.liveOf(uuid),
    evidence: (uuid, instance) => ha.evidence(uuid, instance),
    barLease: (uuid) => granter.bar(uuid),
    memberRemoved: deps.memberRemoved,
    held: () => ha.held(),
    sharedFacts: deps.sharedFacts,
  });
  const ports: OpsPorts = {
    ...general_ports,
    sites,
    isOverloaded,
    async removeMember(member) {
      await voters.removeMember(member);
      // Notify the member before the node's removal is recorded. Afterwards it can no longer be called, and a
      // later leader has no reason to try.
      await deps.memberRemoved(member);
    },
  };
  const propose_for_jobs = deps.crash?.wrap(ports.propose) ?? ports.propose;
  const engine = createJobEngine({ ...ports, propose: propose_for_jobs }, opcodes);
  engine.start(term);
  const planners = [
    startPlanner(deps, 'automatic balancing', ports, 'cluster', createBalancer),
    startPlanner(deps, 'backup schedules', ports, 'backup_schedules', createBackupScheduler),
    deps.services.start({ name: 'job archive', parts: ports, start: startArchiver, stop: (stop) => stop() }),
  ];
  const trimHistory = createHistoryTrimmer({ ...env, state, propose });
  const unwatch = machine.onChanges((index, changes) => {
    trimHistory(index, changes);
    if (changes.some(({ table }) => table === 'nodes' || table === 'cluster' || table === 'groups'))
      voters.wake();
  });

  return {
    term,
    engine,
    dryRun: createJoblessRunner(ports, opcodes),
    granter,
    ports,
    sites,
    live: () => granter.live(),
    evidence: (uuid, instance) => ha.evidence(uuid, instance),
    async vouch(uuid, vouch) {
      const node = state.get('nodes', uuid);
      const why = node === undefined ? `there is no node ${uuid}` : ha.confirmationRefusal(node);
      if (why !== null) throw new CommandRefused('denied', why);
      await propose({ type: 'node-word', time: env.wall_s(), uuid, vouch });
    },
    votersReason: () => voters.reason(),
    wakeVoters: voters.wake,
    awaitsPeer,
    held: ha.held,
    explainRepair: ha.explain,
    liftBrake: ha.liftBrake,
    leave: ha.leave,
    standings: () => voters.standings(),
    propose,
    wake() {
      if (stopped) return;
      engine.wake();
      sites.wake();
    },
    stop() {
      if (stopped) return;
      stopped = true;
      granter.stop();
      engine.stop();
      ha.stop();
      voters.stop();
      for (const planner of planners) void planner.stop();
      sites.stop();
      unwatch();
    },
  };
}
