/**
 * Determines the order in which the backups of one folder were created. Their dates are not reliable, because
 * a host's clock may have been wrong. Each backup therefore records its position. The order of backups from
 * earlier releases, which have no position, is inferred. This file does no I/O.
 */

import * as z from 'zod';
import { isDatedAhead } from '../../../config/backups/backup-dates.ts';
import * as is from '../../../config/field-schemas.ts';

/** The limit on the IDs in `follows`. More would not fit into a manifest. */
const max_follows = 10_000;

export const position = z.object({
  /**
   * A number that is higher than that of every backup that was in the folder when this backup was created.
   */
  sequence: is.ordinal,
  /**
   * The IDs of older backups in the folder that have no position, and whose dates do not show that they are
   * older.
   */
  follows: z.exactOptional(z.array(is.id).max(max_follows)),
});

export type Position = z.infer<typeof position>;

interface Dated {
  readonly id: string;
  readonly time: number;
}

export interface Orderable extends Dated {
  /** Undefined if an earlier release created the backup, or if its manifest cannot be read. */
  readonly position?: Position | undefined;
  /** The backups that this backup builds on, including deleted ones. */
  readonly bases?: readonly Dated[];
  /** Identifies the cluster and the instance from which the backup was taken. */
  readonly origin?: string;
}

/** Extra information for ordering backups. The hints affect only backups that have no position. */
export interface OrderHints {
  /**
   * The IDs of the backups that the replicated state records as the last successful backup of an instance.
   */
  readonly last_successes?: ReadonlySet<string>;
  /**
   * The current time. If it is given, backups that are dated in the future count as the oldest. Code that
   * deletes backups must not rely on that.
   */
  readonly now_s?: number;
}

/** Subtracting this number from a date makes the date earlier than all others. */
const long_ago_s = 1e12;

const buildsOn = ({ bases = [] }: Orderable, id: string): boolean => bases.some((base) => base.id === id);

/**
 * Sorts backups that have no position by date, with two exceptions. A backup never comes before a backup that
 * it builds on. An instance's last successful backup, and those that build on it, come after its other
 * backups.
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

/**
 * Sorts backups oldest first. During a cluster upgrade, backups with and without a position may alternate.
 */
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

/** Returns the position for a new backup taken at `time`, which places it after all the given backups. */
export function nextPosition(backups: readonly Orderable[], time: number): Position {
  const others = backups.filter((each) => each.position === undefined);
  const highest = backups.reduce((most, each) => Math.max(most, each.position?.sequence ?? 0), 0);
  const follows = others.filter((each) => each.time >= time).map(({ id }) => id);
  return {
    // Skip one number for each backup without a position. Its manifest may just be unreadable at the moment,
    // and may hold one of the next numbers.
    sequence: highest + others.length + 1,
    ...(follows.length > 0 && { follows: follows.sort().slice(-max_follows) }),
  };
}
