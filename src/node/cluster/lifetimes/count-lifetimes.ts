/**
 * Counts how long each token, session, expiring tag and period with HA switched off has existed, on the
 * boot-time clock. The counts (`lifetimes`) are replicated. Every node notes when it first saw each count, so
 * that no time is lost when the leader changes. Only the leader records new counts, and no timer runs while
 * there is nothing to count.
 */
import type { Change, StateView } from '../../../config/api.ts';
import { type Command, levelHasCommand } from '../../../config/commands.ts';
import { cluster_key } from '../../../config/keys.ts';
import { max_counts } from '../../../config/lifetimes/commands.ts';
import { isOver, keptFor } from '../../../config/lifetimes/lifetime.ts';
import type { Lifetime } from '../../../config/lifetimes/tables.ts';
import { tagged_tables, timedRecords } from '../../../config/lifetimes/timed-records.ts';
import { endOfTag } from '../../../config/lifetimes/timed-tags.ts';
import type { Env } from '../../../runtime/env.ts';
import { type Pause, startTask } from '../../../runtime/task.ts';

export interface LifetimeCounterDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'now_ms' | 'wall_s'>;
  readonly state: StateView;
  leads(): boolean;
  /** Resolves when this member has applied the command. */
  propose(command: Command): Promise<unknown>;
}

export interface LifetimeCounter {
  changed(changes: readonly Change[]): void;
  /** Call it when this member may have become the leader. */
  wake(): void;
  stop(): void;
}

const retry_ms = 1_000;
/**
 * The lifetimes of deleted records are normally removed with the next count. If there are more than this,
 * they are removed at once.
 */
const max_unused = 100;

/**
 * Returns the seconds between a lifetime's last count and its next. A restart of all agents at once loses at
 * most this much time.
 */
function intervalOf(lifetime: Lifetime): number {
  const { lasts_s, passed_s } = lifetime;
  if (!isOver(lifetime)) return Math.min(lasts_s - passed_s, Math.max(60, Math.min(lasts_s / 10, 3_600)));
  const left_s = keptFor(lifetime) - passed_s;
  return left_s > 0 ? Math.min(left_s, 6 * 3_600) : Number.POSITIVE_INFINITY;
}

export function countLifetimes(deps: LifetimeCounterDeps): LifetimeCounter {
  const { env, state } = deps;
  const seen = new Map<string, { readonly lifetime: Lifetime; readonly at_ms: number }>();

  /** Returns the seconds since this member first saw the lifetime's current count. */
  function uncounted(lifetime: Lifetime): number {
    const { key, index, passed_s } = lifetime;
    const known = seen.get(key);
    if (known?.lifetime.index === index && known.lifetime.passed_s === passed_s)
      return (env.now_ms() - known.at_ms) / 1000;
    seen.set(key, { lifetime, at_ms: env.now_ms() });
    return 0;
  }

  function needsSweep(): boolean {
    const records = [...timedRecords((table) => state.list(table))];
    return (
      records.some(({ key }) => state.get('lifetimes', key) === undefined) ||
      state.count('lifetimes') > records.length + max_unused
    );
  }

  function count(): Pause | Promise<void> {
    const level = state.get('cluster', cluster_key)?.feature_level ?? 1;
    if (!deps.leads() || !levelHasCommand(level, 'lifetimes-count')) return null;
    const all = state
      .list('lifetimes')
      .map((lifetime) => ({ lifetime, more_s: uncounted(lifetime), interval_s: intervalOf(lifetime) }));
    const wait_s = Math.min(...all.map(({ more_s, interval_s }) => interval_s - more_s));
    if (wait_s > 0 && !needsSweep()) return Number.isFinite(wait_s) ? Math.ceil(wait_s * 1000) : null;
    // Also include the lifetimes that are due soon, so that many share one Raft entry.
    const counts = all
      .filter(({ more_s, interval_s }) => more_s >= interval_s / 2)
      .slice(0, max_counts)
      .map(({ lifetime: { key, index, passed_s }, more_s }) => ({ key, index, passed_s: passed_s + more_s }));
    return deps.propose({ type: 'lifetimes-count', time: env.wall_s(), counts }).then(() => undefined);
  }

  /**
   * Whether a change may require a new lifetime. An object may have a tag that expires, and after a rise of
   * the feature level, existing records have no lifetime yet.
   */
  function mayNeedLifetime({ table, key }: Change): boolean {
    const tagged = tagged_tables.find((name) => name === table);
    const tags = (tagged && state.get(tagged, key)?.tags) ?? [];
    return table === 'cluster' || tags.some((tag) => endOfTag(tag) !== null);
  }

  for (const lifetime of state.list('lifetimes')) uncounted(lifetime);
  const task = startTask(env, 'lifetimes', {
    every_ms: () => (deps.leads() ? 0 : null),
    retry_ms,
    on_failure: ['debug', 'cannot record the age of tokens and sessions; retrying'],
    run: count,
  });
  return {
    changed(changes) {
      const own = changes.filter(({ table }) => table === 'lifetimes');
      for (const { key } of own) {
        const lifetime = state.get('lifetimes', key);
        if (lifetime) uncounted(lifetime);
        else seen.delete(key);
      }
      if (own.length > 0 || changes.some(mayNeedLifetime)) task.reschedule();
    },
    wake: task.reschedule,
    stop: task.stop,
  };
}
