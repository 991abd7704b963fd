/**
 * The planned shutdown of this host (docs/internals/shutdown.md). The host will lose its power whatever
 * happens here, so every step has a deadline, and a step that fails does not keep the guests from being shut
 * down.
 */

import { levelHasCommand } from '../../../config/commands.ts';
import { hostShutdownMs } from '../../../config/ha/ha-parameters.ts';
import { haParams } from '../../../config/ha/ha-settings.ts';
import { isDisarmedForShutdown } from '../../../config/ha/planned-shutdown.ts';
import { cluster_key, jobKey, meta_key } from '../../../config/keys.ts';
import type { Job, Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { go_down_id } from '../../../ops/planning/going-down.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { named } from '../../../text/names.ts';
import { leader_timeout_ms, poll_ms, reachesLeader, type ShutdownDeps, type Tell } from './deps.ts';
import { awaitGuestsElsewhere, awaitIndependence, reverseStartOrder } from './other-hosts.ts';
import { kill_allowance_ms, localGuests, type StopPlan, stopGuests } from './stop-guests.ts';

export type ShutdownEvent =
  | { readonly type: 'job'; readonly job: Job }
  | { readonly type: 'line'; readonly text: string; readonly level: 'info' | 'warn' }
  /** The connection may break from now on. `missed` names the nodes that could not be told to shut down. */
  | { readonly type: 'powering-off'; readonly missed: readonly string[] };

type Listener = (event: ShutdownEvent) => void;

export interface PrepareRequest {
  /** The time limit for moving guests, in seconds. If undefined, the cluster's `host_shutdown_ms` applies. */
  readonly time_limit?: number | undefined;
  /** The time that a guest gets to shut down, in seconds. */
  readonly shutdown_timeout: number;
  /** The service is being stopped, so canceling the job ends only the moves, and not the shutdown. */
  readonly is_service_stopping: boolean;
  readonly priority: number;
  readonly reason: Job['reason'];
}

export interface HostShutdown {
  /**
   * Applies the cluster's shutdown policy to this host. Resolves with the job that did so, if there was one.
   */
  prepare(request: PrepareRequest, listener: Listener): Promise<{ readonly job: Job | null }>;
  /** Shuts down all guests and hosts. */
  shutDownCluster(timeout_s: number, listener: Listener): Promise<null>;
  /** Shuts down this host as part of a cluster shutdown that another host has begun. */
  followCluster(timeout_s: number): void;
}

/** The job gets this much longer than its time limit, before the agent stops the guests itself. */
const job_allowance_ms = 10_000;
const tell_timeout_ms = 10_000;
/** After its poweroff program has succeeded, a host counts as shutting down for this long. */
const poweroff_ms = 600_000;

const hasLevel = ({ world }: ShutdownDeps): boolean =>
  levelHasCommand(world.state.get('cluster', cluster_key)?.feature_level ?? 1, 'node-leaving');

/**
 * Submits the job that moves or stops the guests, and follows it until it ends, time runs out or the leader
 * is lost.
 */
async function runJob(
  deps: ShutdownDeps,
  request: PrepareRequest,
  movesUntil: () => number,
  emit: Listener,
): Promise<Job | null> {
  const { env, state, node_uuid, boot } = deps.world;
  const { time_limit, shutdown_timeout, priority, reason } = request;
  const op = {
    OP_ID: go_down_id,
    node_name: state.get('nodes', node_uuid)?.name,
    shutdown_timeout,
    ...(time_limit !== undefined && { time_limit }),
    ...(hasLevel(deps) && { skein_boot: boot }),
  };
  const submission = { request_id: env.uuid(), jobs: [{ ops: [op], priority, depends: [], reason }] };
  const [id = 0] = await deps.leader.call('lead.submit', submission, {
    timeout_ms: leader_timeout_ms,
    repeat: true,
  });
  let shown: Job | null = null;
  for (;;) {
    const job = state.get('jobs', jobKey(id));
    if (job !== undefined && job !== shown) emit({ type: 'job', job });
    shown = job ?? shown;
    if (shown?.end_timestamp != null || env.now_ms() >= movesUntil() + job_allowance_ms) return shown;
    if (deps.lease.left_ms() === 0 && !(await reachesLeader(deps))) return shown;
    await sleep(env, poll_ms);
  }
}

interface Departure extends StopPlan {
  readonly since_ms: number;
  /** Until when this host waits for guests on other hosts. */
  readonly wait_until_ms: number;
  readonly for_all: boolean;
}

/** Records that this host is about to switch off, and waits until the others have acted on that. */
async function announceLeaving(deps: ShutdownDeps, tell: Tell): Promise<void> {
  const { world, leader, replica } = deps;
  const { state, node_uuid: uuid, boot } = world;
  const { index } = await leader.call(
    'lead.leave',
    { uuid, boot },
    { timeout_ms: tell_timeout_ms, repeat: true },
  );
  await replica.waitApplied(index, leader_timeout_ms);
  const staying = state
    .list('nodes')
    .filter((node) => isDisarmedForShutdown(node) && node.returns === undefined);
  if (staying.length > 0)
    tell(
      `the quorum ends; the guests of ${named(staying)} keep running, and are not failed over until it is back`,
    );
  await awaitIndependence(deps, tell);
}

/** Stops the remaining guests, and returns when the other hosts no longer need this host. */
async function depart(deps: ShutdownDeps, plan: Departure, has_leader: boolean, tell: Tell): Promise<void> {
  const { world, leader, activity } = deps;
  const { env, state, node_uuid: uuid, boot } = world;
  const is_recorded = has_leader && hasLevel(deps);
  const warn = ({ message }: Error): void => {
    // Other hosts that shut down at the same time may have ended the quorum on purpose, which needs no
    // warning.
    if (state.get('meta', meta_key)?.shutdown_disarm === undefined)
      tell(`cannot record the shutdown in the Raft log: ${message}`, 'warn');
  };
  if (!has_leader) tell('there is no leader, so only the guests of this host are shut down', 'warn');
  activity.stopping += 1;
  try {
    const command = { type: 'node-stopping', time: env.wall_s(), uuid, boot } as const;
    if (is_recorded)
      await leader
        .call('lead.propose', { command }, { timeout_ms: leader_timeout_ms, repeat: true })
        .catch(warn);
    await stopGuests(deps, plan, tell);
    await awaitGuestsElsewhere(deps, { ...plan, deadline_ms: plan.wait_until_ms, has_leader }, tell);
    if (is_recorded) await announceLeaving(deps, tell).catch(warn);
    // Stop the guests once more, because a guest that was paused before is running again if the lease has
    // returned.
    await stopGuests(deps, plan, tell);
    for (const { name } of await localGuests(world))
      tell(`instance ${name} is paused or hangs, so it will be killed`, 'warn');
  } finally {
    activity.stopping -= 1;
  }
}

/** A lost node may only be cut off, so its host counts as running unless it is fenced or marked offline. */
const mayBeRunning = (node: Node): boolean => !isLost(node) || (node.health === 'lost' && !node.offline);

/** Tells the other hosts to shut down. Resolves with the names of the nodes that did not answer. */
async function tellOtherHosts(
  { world }: ShutdownDeps,
  timeout_s: number,
  tell: Tell,
): Promise<readonly string[]> {
  const { state, node_uuid } = world;
  const others = state.list('nodes').filter((node) => node.uuid !== node_uuid && mayBeRunning(node));
  const missed = others.map(({ uuid, name }) =>
    world.ask(uuid, 'shutdown.begin', { timeout_s }, tell_timeout_ms).then(
      () => [],
      (error: Error) => {
        if (state.get('nodes', uuid)?.shutdown === 'leaving') return [];
        tell(`cannot tell node ${name} to shut down: ${error.message}`, 'warn');
        return [name];
      },
    ),
  );
  return (await Promise.all(missed)).flat();
}

/** Runs one shutdown at a time. A second caller gets the remaining events and the result of the first. */
function createRunner<Result>({ world: { env }, activity, lease }: ShutdownDeps) {
  const listeners = new Set<Listener>();
  let running: Promise<Result> | null = null;
  const emit: Listener = (event) => {
    for (const listener of listeners) listener(event);
  };
  const tell: Tell = (text, level = 'info') => {
    env.log(level, `shutdown: ${text}`);
    emit({ type: 'line', text, level });
  };
  return (listener: Listener, act: (tell: Tell, emit: Listener) => Promise<Result>): Promise<Result> => {
    listeners.add(listener);
    if (running !== null) return running;
    activity.running += 1;
    lease.renewSoon();
    running = act(tell, emit).finally(() => {
      activity.running -= 1;
      running = null;
      listeners.clear();
    });
    return running;
  };
}

export function createHostShutdown(deps: ShutdownDeps): HostShutdown {
  const { world, activity } = deps;
  const { env, state, node_uuid } = world;
  const runPrepare = createRunner<{ job: Job | null }>(deps);
  const runCluster = createRunner<null>(deps);
  let powering_off_until_ms = 0;
  /**
   * The pending requests of the service manager. One may join a preparation that an administrator has begun,
   * and its limit then applies too, because the service manager kills the guests if it has to wait longer.
   */
  const service_requests = new Set<{ readonly moves_until_ms: number }>();
  const limitOf = ({ time_limit }: PrepareRequest): number =>
    time_limit === undefined ? hostShutdownMs(haParams(state)) : time_limit * 1000;

  async function prepare(request: PrepareRequest, tell: Tell, emit: Listener): Promise<{ job: Job | null }> {
    const since_ms = env.now_ms();
    // When `cluster shutdown` switches the host off, the service manager calls this again, and nothing is
    // left to do.
    if (since_ms < powering_off_until_ms && (await localGuests(world)).length === 0) return { job: null };
    const limit_ms = limitOf(request);
    const movesUntil = (): number =>
      Math.min(since_ms + limit_ms, ...service_requests.values().map(({ moves_until_ms }) => moves_until_ms));
    const guest_ms = request.shutdown_timeout * 1000;
    let has_leader = await reachesLeader(deps);
    let job: Job | null = null;
    if (has_leader) {
      job = await runJob(deps, request, movesUntil, emit).catch((error: Error) => {
        tell(`cannot submit the job that moves the guests: ${error.message}`, 'warn');
        return null;
      });
      if (job?.status === 'canceled' && service_requests.size === 0) return { job };
      has_leader = await reachesLeader(deps);
    }
    const plan: Departure = {
      since_ms,
      deadline_ms: env.now_ms() + guest_ms,
      wait_until_ms: movesUntil() + guest_ms + kill_allowance_ms,
      for_all: false,
      due: async (waiting) => waiting,
    };
    await depart(deps, plan, has_leader, tell);
    return { job };
  }

  async function shutDown(timeout_s: number, is_first: boolean, tell: Tell, emit: Listener): Promise<null> {
    const since_ms = env.now_ms();
    const deadline_ms = since_ms + timeout_s * 1000;
    const has_leader = await reachesLeader(deps);
    const told = is_first && has_leader ? tellOtherHosts(deps, timeout_s, tell) : [];
    const due = reverseStartOrder(deps, since_ms, deadline_ms, has_leader);
    const wait_until_ms = deadline_ms + kill_allowance_ms;
    await depart(deps, { since_ms, deadline_ms, wait_until_ms, for_all: true, due }, has_leader, tell);
    const missed = await told;
    tell('switching this host off');
    emit({ type: 'powering-off', missed });
    powering_off_until_ms = env.now_ms() + poweroff_ms;
    await world.drivers.power.powerOff(state.get('nodes', node_uuid)?.name ?? '');
    activity.running += 1;
    env.after(poweroff_ms, () => {
      activity.running -= 1;
    });
    return null;
  }

  return {
    async prepare(request, listener) {
      const own = { moves_until_ms: env.now_ms() + limitOf(request) };
      if (request.is_service_stopping) service_requests.add(own);
      try {
        return await runPrepare(listener, (tell, emit) => prepare(request, tell, emit));
      } finally {
        service_requests.delete(own);
      }
    },
    shutDownCluster: (timeout_s, listener) =>
      runCluster(listener, (tell, emit) => shutDown(timeout_s, true, tell, emit)),
    followCluster(timeout_s) {
      if (env.now_ms() < powering_off_until_ms && state.get('nodes', node_uuid)?.shutdown === 'leaving')
        return;
      runCluster(
        () => undefined,
        (tell, emit) => shutDown(timeout_s, false, tell, emit),
      ).catch((error: Error) => env.log('error', 'cannot switch this host off', { error: error.message }));
    },
  };
}
