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
 * Hosts that get the same signal begin their shutdowns within this time. Until then, any host may be about
 * to.
 */
const together_ms = 5_000;
const ask_timeout_ms = 3_000;
const most_named = 8;

/** The reports of all nodes are large, so a large cluster asks for them less often. */
const intervalMs = ({ world }: ShutdownDeps): number => Math.max(poll_ms, 20 * world.state.count('nodes'));

/** The instances that still run on hosts that are shutting down. It is empty without a leader. */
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
 * The reverse of the start order, across all hosts. Each priority has an equal share of the time. When that
 * is over the next one begins, so that a guest which ignores its power button does not use up the time of the
 * others.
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

/** The nodes whose running instances have their secondary replicas here. */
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
    .filter((node) => voters.includes(node.member) && node.returns === undefined && !isLost(node));
  return isVoter(deps) && 2 * staying.length <= voters.length;
}

/** Polls until `awaited` names nothing, and tells the administrator once what it waits for. */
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
    const shown = `${names.slice(0, most_named).join(', ')}${names.length > most_named ? ', …' : ''}`;
    if (env.now_ms() >= deadline_ms) return tell(`timed out waiting for ${what}: ${shown}`, 'warn');
    if (round === 0) tell(`waiting for ${what}: ${shown}`);
    await sleep(env, intervalMs(deps));
  }
}

export interface GuestWait {
  readonly since_ms: number;
  readonly deadline_ms: number;
  readonly has_leader: boolean;
  /** The whole cluster is shutting down, so no host leaves before the last guest. */
  readonly for_all: boolean;
}

/**
 * Guests that shut down with both replicas and a quorum need no resync afterwards, and can start on either
 * host.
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
    return [
      ...mirrored,
      ...(needs_all ? await stillRunning(deps, wait.since_ms) : []).map(({ name }) => name),
    ];
  });
}

/**
 * After `node-leaving`, the other hosts need a lease to give up replicas and to disarm, and so they need the
 * quorum.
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
