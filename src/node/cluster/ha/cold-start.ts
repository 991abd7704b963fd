/**
 * Delays the start of guests after the whole cluster was down (a cold start). Guests that are replicated to
 * another cluster (a site) wait until that site has answered, and lower priorities wait until the higher ones
 * are ready. Both waits have timeouts. The progress is kept in the Raft log, but a new leader begins the
 * current wait again.
 */

import type { ColdStart } from '../../../config/cluster/tables.ts';
import { levelHasCommand } from '../../../config/commands.ts';
import { waitForSite, waitForTurn } from '../../../config/ha/cold-start.ts';
import { instancePriority, startWaitS } from '../../../config/ha/start-order.ts';
import { cluster_key, meta_key } from '../../../config/keys.ts';
import type { Instance } from '../../../config/model.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { attemptCommand, type HaPorts } from './ha-ports.ts';

export interface ColdStartDeps {
  /**
   * Whether this leader assumes that the whole cluster was down: the Raft log has not recorded the current
   * boot of its host, or the host knew no leader for a long time.
   */
  readonly is_cold: boolean;
  live(): ReadonlyMap<string, LiveNode>;
  /** Whether the site has answered this leader, and the answer has been applied. */
  answered(site: string): boolean;
  /** Returns the UUIDs of a node's guests whose guest agent answers. The call has a timeout. */
  readyGuests(node: string): Promise<readonly string[]>;
}

export interface ColdStartWatch {
  isActive(): boolean;
  /**
   * Advances the cold start, and resolves to the UUIDs of the instances that automatic repair must not start
   * yet. Call it before any node's reboot is recorded.
   */
  look(): Promise<readonly string[]>;
}

/**
 * The wait for a guest to become ready is counted from when it runs. If it does not run yet, the wait is
 * counted from this long after its priority became due, which leaves time for a failover.
 */
const start_grace_ms = 60_000;
const ask_interval_ms = 1_000;

export function createColdStartWatch(ports: HaPorts, deps: ColdStartDeps): ColdStartWatch {
  const { env, state } = ports;
  const since_ms = env.now_ms();
  const running_since_ms = new Map<string, number>();
  const due_since_ms = new Map<string, number>();
  const ask_at_ms = new Map<string, number>();
  const ready = new Set<string>();
  let must_begin = deps.is_cold;

  const wanted = (): Instance[] => state.list('instances').filter(({ admin_state }) => admin_state === 'up');

  function isSiteAwaited(name: string): boolean {
    const site = state.get('sites', name);
    return site !== undefined && !deps.answered(name) && env.now_ms() - since_ms < site.start_wait_s * 1000;
  }

  /**
   * Returns the highest priority below `done` for which instances of a lower priority must wait, or null if
   * there is none.
   */
  function nextPriority(done: number): number | null {
    const left = wanted().filter((instance) => instancePriority(instance) < done);
    const next = Math.max(...left.filter(startWaitS).map(instancePriority));
    return left.some((instance) => instancePriority(instance) < next) ? next : null;
  }

  /**
   * Asks a node which guests are ready. It does not wait for the answer, because a dead node must not block
   * the loop.
   */
  function askNode(node: string): void {
    if (env.now_ms() < (ask_at_ms.get(node) ?? 0)) return;
    ask_at_ms.set(node, Infinity);
    void deps
      .readyGuests(node)
      .catch(() => [])
      .then((uuids) => {
        for (const uuid of uuids) ready.add(uuid);
        ask_at_ms.set(node, env.now_ms() + ask_interval_ms);
      });
  }

  function isGuestAwaited(instance: Instance): boolean {
    const { uuid, owner } = instance;
    if (ready.has(uuid) || startWaitS(instance) === 0) return false;
    if (waitForSite(state, instance) !== null) return true;
    if (!due_since_ms.has(uuid)) due_since_ms.set(uuid, env.now_ms());
    if (running_since_ms.has(uuid)) askNode(owner.node);
    const from_ms = running_since_ms.get(uuid) ?? due_since_ms.get(uuid)! + start_grace_ms;
    return env.now_ms() - from_ms < startWaitS(instance) * 1000;
  }

  async function begin(): Promise<void> {
    if (!levelHasCommand(state.get('cluster', cluster_key)?.feature_level ?? 0, 'cold-start')) return;
    const peers = new Set(wanted().flatMap(({ uuid }) => state.get('site_replicas', uuid)?.site ?? []));
    const [sites, priority] = [[...peers].filter(isSiteAwaited), nextPriority(Infinity)];
    if (sites.length === 0 && priority === null) return;
    await ports.propose({ type: 'cold-start', time: env.wall_s(), sites, priority });
    env.log('info', 'cold start: some guests wait for another site or for their turn', { sites, priority });
  }

  async function advance(now: ColdStart): Promise<void> {
    const sites = now.sites.filter(isSiteAwaited);
    const awaited = wanted().filter((one) => instancePriority(one) === now.priority && isGuestAwaited(one));
    const priority = now.priority === null || awaited.length > 0 ? now.priority : nextPriority(now.priority);
    if (sites.length === now.sites.length && priority === now.priority) return;
    for (const site of now.sites)
      if (!sites.includes(site) && !deps.answered(site))
        env.log('warn', 'the other site has not answered; starting the replicated guests', { site });
    await attemptCommand(ports, 'cold start', { type: 'cold-start', time: env.wall_s(), sites, priority });
  }

  /**
   * Whether the start must still wait. The priority order never delays the restart of a guest that has
   * already run.
   */
  const isHeld = (instance: Instance): boolean =>
    waitForSite(state, instance) !== null ||
    (!running_since_ms.has(instance.uuid) && waitForTurn(state, instance) !== null);

  return {
    isActive: () => must_begin || state.get('meta', meta_key)?.cold_start !== undefined,
    async look() {
      if (must_begin) await begin();
      must_begin = false;
      const now = state.get('meta', meta_key)?.cold_start;
      if (now === undefined) return [];
      for (const { guests } of deps.live().values())
        for (const guest of guests)
          if (guest.state === 'running' && !running_since_ms.has(guest.uuid))
            running_since_ms.set(guest.uuid, env.now_ms());
      await advance(now);
      return wanted().flatMap((instance) => (isHeld(instance) ? instance.uuid : []));
    },
  };
}
