/**
 * The order in which the backups of one folder were made. Their dates do not show it, because a host's clock
 * may have been wrong. Each backup therefore records its position, and the order of those from earlier
 * releases is inferred. Pure.
 */

import * as z from 'zod';
import { isDatedAhead } from '../../../config/backups/backup-dates.ts';
import * as is from '../../../config/field-schemas.ts';

/** More would not fit into a manifest. */
const max_follows = 10_000;

export const position = z.object({
  /** It is higher than that of every backup that the folder had. */
  sequence: is.ordinal,
  /** The backups without a position that the folder had, if their dates do not show that they are older. */
  follows: z.exactOptional(z.array(is.id).max(max_follows)),
});

export type Position = z.infer<typeof position>;

interface Dated {
  readonly id: string;
  readonly time: number;
}

export interface Orderable extends Dated {
  /** Undefined if an earlier release made it, or if its manifest cannot be read. */
  readonly position?: Position | undefined;
  /** The backups that it builds on, including deleted ones. */
  readonly bases?: readonly Dated[];
  /** The cluster and the instance that it is of. */
  readonly origin?: string;
}

/** They only affect backups without a position. */
export interface OrderHints {
  /** The IDs that the replicated state has as the last successful backup of an instance. */
  readonly last_successes?: ReadonlySet<string>;
  /** With it, backups that are dated in the future count as the oldest. No deletion may rely on that. */
  readonly now_s?: number;
}

/** It moves a date before all others. */
const long_ago_s = 1e12;

const buildsOn = ({ bases = [] }: Orderable, id: string): boolean => bases.some((base) => base.id === id);

/**
 * They go by date, but none comes before a backup that it builds on, or after its instance's last success.
 */
function inferOrder<T extends Orderable>(backups: readonly T[], hints: OrderHints): readonly T[] {
  const { last_successes, now_s = Infinity } = hints;
  const dateOf = ({ time }: Dated): number => (isDatedAhead(time, now_s) ? time - long_ago_s : time);
  const ranks = new Map(
    backups.map((each) => [each, Math.max(...[each, ...(each.bases ?? [])].map(dateOf))]),
  );
  for (const last of backups.filter(({ id }) => last_successes?.has(id))) {
    const own = backups.filter(({ origin }) => origin === last.origin);
    const highest = own.reduce((rank, each) => Math.max(rank, ranks.get(each)!), -Infinity);
    for (const each of own) if (each === last || buildsOn(each, last.id)) ranks.set(each, highest + 0.001);
  }
  return backups.toSorted(
    (a, b) =>
      ranks.get(a)! - ranks.get(b)! ||
      Number(buildsOn(a, b.id)) - Number(buildsOn(b, a.id)) ||
      a.time - b.time ||
      a.id.localeCompare(b.id),
  );
}

/** Oldest first. While a cluster is upgraded, backups with and without a position may alternate. */
export function inOrder<T extends Orderable>(backups: readonly T[], hints: OrderHints = {}): readonly T[] {
  const numbered = backups
    .filter((each) => each.position !== undefined)
    .sort((a, b) => a.position!.sequence - b.position!.sequence || a.time - b.time);
  const followed = numbered.map((each) => new Set(each.position!.follows));
  const successorOf = (backup: T): T | undefined =>
    numbered.find(
      ({ id, time }, at) => followed[at]!.has(backup.id) || (backup.time < time && !buildsOn(backup, id)),
    );
  const others = backups.filter((each) => each.position === undefined);
  const before = Map.groupBy(inferOrder(others, hints), successorOf);
  return [
    ...numbered.flatMap((each) => [...(before.get(each) ?? []), each]),
    ...(before.get(undefined) ?? []),
  ];
}

/** The position of a new backup with this date, after all the given ones. */
export function nextPosition(backups: readonly Orderable[], time: number): Position {
  const others = backups.filter((each) => each.position === undefined);
  const highest = backups.reduce((most, each) => Math.max(most, each.position?.sequence ?? 0), 0);
  const follows = others.filter((each) => each.time >= time).map(({ id }) => id);
  return {
    // A manifest that cannot be read now may have one of the next numbers.
    sequence: highest + others.length + 1,
    ...(follows.length > 0 && { follows: follows.sort().slice(-max_follows) }),
  };
}
