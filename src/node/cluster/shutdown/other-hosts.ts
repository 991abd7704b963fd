/**
 * Keeps this host up while guests on other hosts still need its replicas or its vote. Every wait has a
 * deadline.
 */

import { haParams } from '../../../config/ha/ha-settings.ts';
import { instancePriority } from '../../../config/ha/start-order.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { ShutdownStatus } from '../../base/peer-calls.ts';
import { poll_ms, reachesLeader, type ShutdownDeps, type Tell } from './deps.ts';
import { localGuests, type StopPlan } from './stop-guests.ts';

/**
 * Hosts that get the same signal, for example from a UPS, begin their shutdowns within this time. Until it
 * has passed, any other host may be about to shut down too.
 */
const together_ms = 5_000;
const ask_timeout_ms = 3_000;
const max_named = 8;

/** The polling interval. It grows with the cluster, because each poll fetches the reports of all nodes. */
const intervalMs = ({ world }: ShutdownDeps): number => Math.max(poll_ms, 20 * world.state.count('nodes'));

/**
 * Returns the instances that still run on hosts that are shutting down. The result is empty if there is no
 * leader.
 */
async function stillRunning(deps: ShutdownDeps, since_ms: number): Promise<readonly Instance[]> {
  const { env, state } = deps.world;
  if (!(await reachesLeader(deps, true))) return [];
  const is_early = env.now_ms() - since_ms < together_ms;
  return [...deps.liveNodes().values()]
    .filter(({ age_ms, shutting_down }) => age_ms < haParams(state).lease_ms && (shutting_down || is_early))
    .flatMap(({ guests }) => guests.filter((guest) => guest.state !== 'paused'))
    .flatMap(({ uuid }) => state.get('instances', uuid) ?? []);
}

/**
 * Returns a function that selects the guests to stop next, in the reverse of the start order across all
 * hosts. Each priority gets an equal share of the time. The next priority begins when that share is used up,
 * so that a guest which ignores its power button does not take the time of the others.
 */
export function reverseStartOrder(
  deps: ShutdownDeps,
  since_ms: number,
  deadline_ms: number,
  has_leader: boolean,
): StopPlan['due'] {
  const { env, state } = deps.world;
  const wanted = state.list('instances').filter(({ admin_state }) => admin_state === 'up');
  const priorities = [...new Set(wanted.map(instancePriority))];
  const priorityOf = (uuid: string): number => instancePriority(state.get('instances', uuid) ?? { tags: [] });
  const latestMs = (priority: number): number =>
    since_ms +
    ((deadline_ms - since_ms) * priorities.filter((one) => one < priority).length) / priorities.length;
  return async (waiting) => {
    if (priorities.length < 2) return waiting;
    const elsewhere = has_leader ? await stillRunning(deps, since_ms) : [];
    const here = (await localGuests(deps.world)).filter((guest) => guest.state !== 'paused');
    const lowest = Math.min(...[...elsewhere, ...here].map(({ uuid }) => priorityOf(uuid)));
    const due = waiting.filter(
      ({ uuid }) => priorityOf(uuid) <= lowest || env.now_ms() >= latestMs(priorityOf(uuid)),
    );
    if (due.length === 0) await sleep(env, intervalMs(deps) - poll_ms);
    return due;
  };
}

/** Resolves with undefined if the node does not answer. */
const statusOf = ({ world }: ShutdownDeps, { uuid }: Node): Promise<ShutdownStatus | undefined> =>
  world.ask(uuid, 'shutdown.status', {}, ask_timeout_ms).catch(() => undefined);

/** Returns the primary nodes of the instances that have a secondary replica on this host. */
function primaryNodes({ world: { state, node_uuid } }: ShutdownDeps): readonly Node[] {
  const owners = state
    .find('disks', `copy ${node_uuid}`)
    .flatMap(({ instance }) => state.get('instances', instance)?.owner.node ?? []);
  return state
    .list('nodes')
    .filter((node) => node.uuid !== node_uuid && !isLost(node) && owners.includes(node.uuid));
}

const isVoter = ({ world, replica }: ShutdownDeps): boolean =>
  replica.status().configuration.voters.includes(world.state.get('nodes', world.node_uuid)?.member ?? 0);

/** Whether this host is one of the voters whose shutdowns will end the quorum. */
function isVoteNeeded(deps: ShutdownDeps): boolean {
  const { voters } = deps.replica.status().configuration;
  const staying = deps.world.state
    .list('nodes')
    .filter((node) => voters.includes(node.member) && node.returns === undefined && !isLost(node))
    // A degraded node may have stopped voting, which the replicated state does not show.
    .filter(({ ailing }) => ailing === undefined);
  return isVoter(deps) && 2 * staying.length <= voters.length;
}

/**
 * Polls until `awaited` returns no names or the deadline passes. It tells the administrator once what it is
 * waiting for.
 */
async function awaitNone(
  deps: ShutdownDeps,
  deadline_ms: number,
  tell: Tell,
  what: string,
  awaited: () => Promise<readonly string[]>,
): Promise<void> {
  const { env } = deps.world;
  for (let round = 0; ; round += 1) {
    const names = [...new Set(await awaited())].sort();
    if (names.length === 0) return;
    const shown = `${names.slice(0, max_named).join(', ')}${names.length > max_named ? ', …' : ''}`;
    if (env.now_ms() >= deadline_ms) return tell(`timed out waiting for ${what}: ${shown}`, 'warn');
    if (round === 0) tell(`waiting for ${what}: ${shown}`);
    await sleep(env, intervalMs(deps));
  }
}

/**
 * Returns the names of the replicated guests whose hosts are still stopping them. A guest that has halted is
 * no longer listed as running, but its host has yet to record that both replicas are identical.
 * @param of_all Whether guests without a replica on this host count too, because that record needs its vote.
 */
async function unrecordedStops(deps: ShutdownDeps, of_all: boolean): Promise<readonly string[]> {
  const { state, node_uuid } = deps.world;
  const instances = (of_all ? state.list('disks') : state.find('disks', `copy ${node_uuid}`))
    .filter(({ mirror }) => mirror !== undefined && mirror.in_sync.length > 1 && !mirror.even)
    .flatMap(({ instance }) => state.get('instances', instance) ?? []);
  const owners = [...new Set(instances.map(({ owner }) => owner.node))]
    .flatMap((uuid) => (uuid !== node_uuid && state.get('nodes', uuid)) || [])
    .filter((node) => node.returns !== undefined && node.shutdown !== 'leaving' && !isLost(node));
  const statuses = await Promise.all(owners.map((node) => statusOf(deps, node)));
  const changing = new Set(statuses.flatMap((status) => status?.changing ?? []));
  return instances.filter(({ uuid }) => changing.has(uuid)).map(({ name }) => name);
}

export interface GuestWait {
  readonly since_ms: number;
  readonly deadline_ms: number;
  readonly has_leader: boolean;
  /**
   * True if the whole cluster is shutting down. No host then switches off before the last guest has stopped.
   */
  readonly for_all: boolean;
}

/**
 * Waits for guests on other hosts that are shutting down. A guest that stops while both replicas and the
 * quorum are available needs no resync afterwards, and can start on either host.
 */
export function awaitGuestsElsewhere(deps: ShutdownDeps, wait: GuestWait, tell: Tell): Promise<void> {
  const { env, node_uuid } = deps.world;
  return awaitNone(deps, wait.deadline_ms, tell, 'guests on hosts that may be shutting down', async () => {
    const statuses = await Promise.all(primaryNodes(deps).map((node) => statusOf(deps, node)));
    const is_early = env.now_ms() - wait.since_ms < together_ms;
    const mirrored = statuses.flatMap(
      (one) => ((one?.shutting_down || is_early) && one?.replicating[node_uuid]) || [],
    );
    const needs_all = wait.has_leader && (wait.for_all || isVoteNeeded(deps));
    const running = [
      ...mirrored,
      ...(needs_all ? await stillRunning(deps, wait.since_ms) : []).map(({ name }) => name),
    ];
    if (running.length > 0 || !wait.has_leader) return running;
    return await unrecordedStops(deps, needs_all && isVoter(deps));
  });
}

/**
 * Waits until the other hosts can continue without this host. After `node-leaving`, they must drop their
 * replicas on this host, and may have to disarm HA so that their guests keep running without a lease. That
 * requires a lease, and thus the quorum.
 */
export function awaitIndependence(deps: ShutdownDeps, tell: Tell): Promise<void> {
  const { env, state, node_uuid } = deps.world;
  const deadline_ms = env.now_ms() + Math.min(20_000, Math.max(10_000, 2 * haParams(state).lease_ms));
  const ready = new Set<string>();
  return awaitNone(deps, deadline_ms, tell, 'these nodes to continue without this host', async () => {
    const disarm = isVoter(deps) ? state.get('meta', meta_key)?.shutdown_disarm : undefined;
    const disarmed = disarm === undefined ? [] : state.list('nodes').filter((node) => node.disarmed);
    const asked = [...new Set([...primaryNodes(deps), ...disarmed])].filter(({ uuid }) => !ready.has(uuid));
    await Promise.all(
      asked.map(async (node) => {
        // A host that has announced its own departure has no guests, and may be off already.
        if (node.uuid === node_uuid || node.shutdown === 'leaving') return void ready.add(node.uuid);
        const status = await statusOf(deps, node);
        if (status === undefined) return;
        const is_ready = disarmed.includes(node)
          ? !status.armed && Object.keys(status.replicating).length === 0
          : status.replicating[node_uuid] === undefined;
        if (is_ready) ready.add(node.uuid);
      }),
    );
    return asked.filter(({ uuid }) => !ready.has(uuid)).map(({ name }) => name);
  });
}
