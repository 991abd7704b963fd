/**
 * Follows this member's Raft role. While the member is the leader, it runs the leader's duties
 * (leader-duties.ts) and holds the master IP.
 */

import type { MasterIpParams } from '../../drivers/master-ip/types.ts';
import type { KeeperClient } from '../../keeper/keeper-client.ts';
import { within } from '../../runtime/within.ts';
import type { AgentOptions } from '../base/agent-options.ts';
import type { Drivers } from '../base/host/drivers.ts';
import { isDestroyed } from '../base/store/destroyed.ts';
import { askThrough } from '../base/typed-mesh.ts';
import type { MasterRole } from '../cluster/leader/master-role.ts';
import { createMasterRole } from '../cluster/leader/master-role.ts';
import { type MasterWatch, startMasterWatch } from '../cluster/leader/master-watch.ts';
import type { HostAdmission } from '../cluster/membership/host-admission.ts';
import type { MemberFile } from '../cluster/membership/member-file.ts';
import { tellRemoved } from '../cluster/membership/tell-removed.ts';
import type { EventHooks } from '../local/hooks/event-hooks.ts';
import { isPowered, powerOff } from '../local/power/out-of-band.ts';
import type { EventLog } from '../services/api/events.ts';
import type { LeaderDutiesDeps } from './leader-duties.ts';
import { type LeaderDuties, startLeaderDuties } from './leader-duties.ts';

/** The timeout for one run of an out-of-band script, as in Ganeti. */
const power_off_timeout_ms = 60_000;

/**
 * The time allowed for the previous leader's stop script to remove the master IP, and for the difference
 * between two clocks.
 */
const removal_ms = 300;
/**
 * The same allowance if an operator's script is used, which may be slow. After a second, the address is
 * removed without the script.
 */
const external_removal_ms = 1_300;

/**
 * A new leader's duties keep its event loop busy, so they are delayed by at most this long to let the master
 * IP come up first.
 */
const address_head_start_ms = 15;
/** How long calls wait for a new leader. It covers that delay and the commit of the term's first entry. */
const takeover_ms = 500;

/** No election takes this long, so a longer time without a leader means that the cluster had no quorum. */
const outage_ms = 30_000;

export interface LeadershipDeps
  extends Pick<
    LeaderDutiesDeps,
    | 'env'
    | 'machine'
    | 'replica'
    | 'mesh'
    | 'placement'
    | 'mesh_since_ms'
    | 'crash'
    | 'services'
    | 'askSite'
    | 'checkStandbys'
    | 'sharedFacts'
  > {
  readonly options: Pick<AgentOptions, 'name' | 'timing' | 'master_ip_script'>;
  readonly file: Pick<MemberFile, 'member' | 'node_uuid' | 'pending_init'>;
  readonly keeper: KeeperClient;
  readonly drivers: Pick<Drivers, 'master_ip' | 'power' | 'paths'>;
  readonly events: Pick<EventLog, 'note'>;
  readonly event_hooks: EventHooks;
  unseal(sealed: string): string;
  readonly admission: Pick<HostAdmission, 'isOnOtherMachine' | 'noteUnconfirmed'>;
}

export interface Leadership {
  readonly master: MasterRole;
  /**
   * Returns why this member does not serve the master IP although it is the leader. Empty if nothing is
   * wrong.
   */
  masterIpProblem(): Promise<string>;
  /** Returns null while this member is not the leader. */
  duties(): LeaderDuties | null;
  /**
   * If this member was just elected and has not started its duties, returns a promise that resolves when it
   * has, or after a short timeout. Otherwise returns null.
   */
  takingOver(): Promise<void> | null;
  /** Starts or stops the duties to match the role. Call it once when all peer calls have their handlers. */
  reconcile(): void;
  /** From now on this member does not act as the leader. Takes effect with the next `reconcile`. */
  resign(): void;
}

export function startLeadership(deps: LeadershipDeps): Leadership {
  const { env, options, file, keeper, drivers, machine, replica, mesh, events, event_hooks } = deps;
  const { state } = machine;
  const power_world = {
    state,
    drivers,
    unseal: deps.unseal,
    node_uuid: file.node_uuid,
    ask: askThrough(mesh, state),
  };
  let duties: LeaderDuties | null = null;
  let closing = false;
  let leaderless_since_ms: number | null = env.now_ms();
  /** The time by which a previous leader that is cut off will have removed the master IP. */
  let address_free_ms = 0;
  let head_start = { term: 0, is_over: true };
  let takeover: { readonly done: Promise<void>; end(): void } | null = null;

  const master = startMasterRole(
    deps,
    () => {
      const status = replica.status();
      if (closing || status.role !== 'leader' || !status.established) return null;
      if (duties?.awaitsPeer() ?? status.configuration.voters.length === 1) return null;
      // A clone of the only voter would elect itself, and must not take the master IP.
      if (deps.admission.isOnOtherMachine()) return null;
      const now_ms = env.now_ms();
      if (now_ms < address_free_ms) return null;
      const deadline_ms = status.quorum_at_ms + options.timing.tick_ms * options.timing.election_ticks;
      return deadline_ms > now_ms ? deadline_ms : null;
    },
    () => duties !== null,
  );
  keeper.onMasterDropped(() => master.dropped());
  const watch = watchMaster(deps, master, () => duties);

  async function proposePendingInit(): Promise<void> {
    if (file.pending_init === null || state.get('cluster', 'cluster') || isDestroyed(state)) return;
    await duties?.propose(file.pending_init);
    event_hooks.founded();
  }

  function awaitPredecessors(rely_until_ms: number): void {
    const is_external = state.get('cluster', 'cluster')?.use_external_mip_script === true;
    address_free_ms =
      rely_until_ms === 0 ? 0 : rely_until_ms + (is_external ? external_removal_ms : removal_ms);
    const left_ms = address_free_ms - env.now_ms();
    if (left_ms > 0) env.after(left_ms + 1, master.wake);
  }

  /** Whether the duties of `term` must still wait for the master IP. If so, `reconcile` is called again. */
  function awaitsAddress(term: number): boolean {
    if (head_start.term !== term) {
      const work = master.pending();
      const current = { term, is_over: work === null };
      const end = (): void => {
        current.is_over = true;
        reconcile();
      };
      head_start = current;
      if (work !== null) within(env.after, work, address_head_start_ms, 'the master IP').then(end, end);
    }
    return !head_start.is_over;
  }

  /**
   * Whether the whole cluster was probably down. If this host's boot is not recorded yet, there was no
   * working leader to record it.
   */
  function isColdStart(): boolean {
    const is_new_boot = keeper.boot > (state.get('nodes', file.node_uuid)?.boot ?? Infinity);
    return is_new_boot || env.now_ms() - (leaderless_since_ms ?? Infinity) > outage_ms;
  }

  const isTakingOver = (): boolean => duties === null && !closing && replica.status().role === 'leader';

  function takingOver(): Promise<void> | null {
    if (!isTakingOver()) return null;
    if (takeover !== null) return takeover.done;
    const { promise: done, resolve } = Promise.withResolvers<void>();
    const cancel = env.after(takeover_ms, end);
    function end(): void {
      cancel();
      takeover = null;
      resolve();
    }
    takeover = { done, end };
    return done;
  }

  /** A member that loses the leadership first stops granting leases, and then releases the master IP. */
  function reconcile(): void {
    const status = replica.status();
    const leads = !closing && status.role === 'leader' && status.established;
    if (duties && (!leads || duties.term !== status.term)) {
      duties.stop();
      duties = null;
      env.log('info', 'no longer the leader', { term: status.term, leader: status.leader });
    }
    if (leads && !duties) awaitPredecessors(status.predecessors?.rely_until_ms ?? 0);
    master.wake();
    if (leads && !duties && !awaitsAddress(status.term)) {
      duties = startLeaderDuties(
        {
          env,
          machine,
          replica,
          mesh,
          askSite: deps.askSite,
          checkStandbys: deps.checkStandbys,
          sharedFacts: deps.sharedFacts,
          self_member: file.member,
          self_boot: keeper.boot,
          is_cold: isColdStart(),
          placement: deps.placement,
          mesh_since_ms: deps.mesh_since_ms,
          memberRemoved: (member) => tellRemoved({ env, mesh, state }, member),
          onUnconfirmed: (uuid) => deps.admission.noteUnconfirmed(uuid),
          isPowered: (program, node) => isPowered(power_world, program, node),
          powerOff: (program, node, confirm) =>
            powerOff(power_world, program, node, power_off_timeout_ms, confirm),
          crash: deps.crash,
          services: deps.services,
          masterIp: () => watch?.view(),
        },
        status.term,
      );
      leaderless_since_ms = null;
      // Check the master IP again, because only the duties know whether a single voter may hold it.
      master.wake();
      env.log('info', 'leader', { term: status.term });
      proposePendingInit().catch((error: Error) =>
        env.log('error', 'cannot create the cluster', { error: error.message }),
      );
    }
    if (takeover !== null && !isTakingOver()) takeover.end();
  }

  let last_leader = 0;
  replica.on('role', ({ leader: leading, term }) => {
    if (leading === 0) leaderless_since_ms ??= env.now_ms();
    else if (leading !== file.member) leaderless_since_ms = null;
    reconcile();
    if (leading !== last_leader && leading !== 0) {
      const name = state.list('nodes').find((node) => node.member === leading)?.name ?? `member ${leading}`;
      events.note(state.index, env.wall_s(), 'leader', name, `elected leader in term ${term}`);
    }
    last_leader = leading;
  });

  return {
    master,
    masterIpProblem: async () => (await master.check()) || (watch?.problem() ?? ''),
    duties: () => duties,
    takingOver,
    reconcile,
    resign() {
      closing = true;
      watch?.stop();
    },
  };
}

function masterParams({ machine, options }: LeadershipDeps): MasterIpParams | null {
  const cluster = machine.state.get('cluster', 'cluster');
  if (!cluster || cluster.master_ip === '' || cluster.master_ip_down === true) return null;
  return {
    netdev: cluster.master_netdev,
    ip: cluster.master_ip,
    netmask: cluster.master_netmask,
    family: cluster.master_ip.includes(':') ? 6 : 4,
    script: cluster.use_external_mip_script ? options.master_ip_script : '',
  };
}

/** Returns null on a host that has no network interfaces to watch. */
function watchMaster(
  deps: LeadershipDeps,
  role: MasterRole,
  duties: () => LeaderDuties | null,
): MasterWatch | null {
  const { env, mesh, replica, drivers, events, file } = deps;
  const { state } = deps.machine;
  if (drivers.paths === undefined || drivers.master_ip.watch === undefined) return null;
  return startMasterWatch({
    env,
    state,
    mesh,
    role,
    driver: drivers.master_ip.watch,
    ports: drivers.paths.ports,
    self: file.member,
    params: () => masterParams(deps),
    leadsIn: () => duties()?.term ?? null,
    voters: () => replica.status().configuration.voters,
    onRestore() {
      const text = 'is restoring the master IP, which something else had removed';
      const name = state.get('nodes', file.node_uuid)?.name ?? file.node_uuid;
      env.log('warn', 'restoring the master IP, which something else had removed');
      events.note(state.index, env.wall_s(), 'master-ip', name, text);
    },
    wakeVoters: () => duties()?.wakeVoters(),
  });
}

/** @param deadline Returns until when this member may hold the master IP, or null if it may not hold it. */
function startMasterRole(
  deps: LeadershipDeps,
  deadline: () => number | null,
  leads: () => boolean,
): MasterRole {
  const { env, file, keeper, drivers, events, event_hooks } = deps;
  const { state } = deps.machine;
  let held_address: MasterIpParams | null = null;
  return createMasterRole({
    env,
    driver: drivers.master_ip,
    setMaster: (deadline_ms, params) => keeper.setMaster(deadline_ms, params),
    extendMaster: (deadline_ms, params) => keeper.extendMaster(deadline_ms, params),
    deadline,
    leads,
    params: () => masterParams(deps),
    beforeStart: event_hooks.beforeTurnup,
    beforeStop: event_hooks.beforeTurndown,
    onChange(held) {
      const text = held ? 'acquired the master IP' : 'released the master IP';
      const name = state.get('nodes', file.node_uuid)?.name ?? file.node_uuid;
      events.note(state.index, env.wall_s(), 'master-ip', name, text);
      if (held) held_address = masterParams(deps);
      if (held_address !== null) event_hooks.masterIp(held, held_address);
    },
  });
}
