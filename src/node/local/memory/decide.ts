/**
 * Decides the balloon targets of the guests on one host, and whether a guest that waits for memory may start.
 * This file does no I/O.
 *
 * Every guest has a claim, which is the memory that it may occupy without asking. The claim is the guest's
 * current size if its balloon works, and its maximum otherwise. Spare memory is the host's memory for guests
 * minus all claims. Guests are shrunk only if spare memory is negative or another guest needs memory. Guests
 * grow only into the spare memory that exceeds a margin, and only some time after a guest was last shrunk.
 */
import type { BalloonState } from '../../../ops/types.ts';
import { step_mib } from './track.ts';

export interface Guest {
  readonly uuid: string;
  readonly state: BalloonState;
  /** True if an administrator has set the guest's size. `state` is `manual` once the guest has complied. */
  readonly is_pinned: boolean;
  /**
   * The direction of the guest's migration, or null if it is not migrating. Its size must not change during a
   * migration.
   */
  readonly migration: 'in' | 'out' | null;
  readonly priority: number;
  readonly least_mib: number;
  readonly most_mib: number;
  readonly target_mib: number;
  readonly size_mib: number;
  readonly resident_mib: number;
  /**
   * The memory in use, as reported by the guest itself. It affects only which guest gives up memory first.
   */
  readonly used_mib: number | undefined;
  /** When the guest was last shrunk for lack of memory. */
  readonly shrunk_ms: number;
}

export interface Request {
  readonly least_mib: number;
  readonly most_mib: number;
}

export interface Host {
  readonly now_ms: number;
  /**
   * The host's memory for guests: the memory that they occupy plus the available memory, minus the reserve.
   */
  readonly capacity_mib: number;
  readonly guests: readonly Guest[];
  /** If false, no guest is shrunk, and guests only get their memory back. */
  readonly may_shrink: boolean;
  /** When any guest was last shrunk for lack of memory, or when this agent started. */
  readonly shrunk_ms: number;
  /** The guest that is first in the queue for memory, or null if no guest is waiting. */
  readonly waiting: (Request & { readonly since_ms: number }) | null;
}

export type Reason = 'test' | 'shortage' | 'demand' | 'start' | 'need' | 'return';

export interface Change {
  readonly uuid: string;
  readonly to_mib: number;
  readonly reason: Reason;
}

export interface Decision {
  readonly changes: readonly Change[];
  /** The size with which the waiting guest may start now, or null if it may not start yet. */
  readonly granted_mib: number | null;
}

/** After memory was taken from a guest, it is not given back for this long. */
export const hold_ms = 30_000;
/** If a starting guest can get its minimum memory, it waits at most this long for more. */
const extra_wait_ms = 15_000;

const sum = <T>(list: readonly T[], of: (item: T) => number): number =>
  list.reduce((total, item) => total + of(item), 0);

const within = ({ least_mib, most_mib }: Guest, mib: number): number =>
  Math.max(least_mib, Math.min(most_mib, Math.ceil(mib)));

/**
 * Returns the size that covers the guest's used memory plus some headroom. Memory above this size counts as
 * idle.
 */
const comfortable = (guest: Guest): number => within(guest, (guest.used_mib ?? guest.most_mib) * 1.25 + 64);

/** Returns whether the guest has used up most of the headroom that {@link comfortable} gives it. */
const isCramped = (guest: Guest): boolean =>
  guest.used_mib !== undefined && guest.target_mib < within(guest, guest.used_mib * 1.1 + 16);

const isAdjustable = ({ state, migration }: Guest): boolean => state === 'working' && migration === null;

type Sized = Pick<Guest, 'state' | 'migration' | 'most_mib' | 'target_mib' | 'size_mib'>;

const isProven = ({ state }: Sized): boolean => state === 'working' || state === 'manual';

function claimOf(guest: Sized): number {
  if (guest.migration === 'in') return guest.target_mib;
  return isProven(guest) ? Math.max(guest.size_mib, guest.target_mib) : guest.most_mib;
}

export const spareOf = ({
  capacity_mib,
  guests,
}: {
  readonly capacity_mib: number;
  readonly guests: readonly Sized[];
}): number => capacity_mib - sum(guests, claimOf);

/**
 * Returns the spare memory that there would be if every guest whose balloon works, or may soon work, were
 * shrunk to its minimum.
 */
export function reachableOf(host: Pick<Host, 'capacity_mib' | 'guests'>): number {
  const hopeful = host.guests.filter(
    ({ state, migration, is_pinned }) =>
      migration === null && !is_pinned && ['working', 'testing', 'booting'].includes(state),
  );
  return spareOf(host) + sum(hopeful, (guest) => Math.max(0, claimOf(guest) - guest.least_mib));
}

/**
 * Returns the margin below which a change of spare memory must not resize any guest, because measurements
 * vary.
 */
const marginOf = ({ capacity_mib }: Host): number => Math.max(4 * step_mib, Math.ceil(capacity_mib / 100));

/**
 * Divides `mib` among guests, one priority after the other. Within a priority, the shares are proportional to
 * `limitOf`, which is also the most that a guest can get.
 */
function divide(
  guests: readonly Guest[],
  mib: number,
  order: 'low-first' | 'high-first',
  limitOf: (guest: Guest) => number,
): Map<string, number> {
  const shares = new Map<string, number>();
  const able = guests.filter((guest) => limitOf(guest) > 0);
  const sorted = able.toSorted((a, b) => (a.priority - b.priority) * (order === 'low-first' ? 1 : -1));
  let left = Math.floor(mib);
  for (const equals of Map.groupBy(sorted, ({ priority }) => priority).values()) {
    const part = Math.min(1, left / sum(equals, limitOf));
    for (const guest of equals) {
      const share = Math.min(left, limitOf(guest), Math.max(step_mib, Math.ceil(limitOf(guest) * part)));
      if (share > 0) shares.set(guest.uuid, share);
      left -= Math.max(0, share);
    }
  }
  return shares;
}

/**
 * Shrinks guests by up to `wanted_mib` of idle memory. If that frees less than `needed_mib`, it also takes
 * memory that is in use.
 */
function shrink(guests: readonly Guest[], wanted_mib: number, needed_mib: number, reason: Reason): Change[] {
  const idle = divide(guests, wanted_mib, 'low-first', (guest) => guest.target_mib - comfortable(guest));
  const rest = (guest: Guest): number => guest.target_mib - (idle.get(guest.uuid) ?? 0);
  const missing_mib = needed_mib - sum([...idle.values()], (mib) => mib);
  const used = divide(guests, missing_mib, 'low-first', (guest) => rest(guest) - guest.least_mib);
  return guests.flatMap((guest) => {
    const { uuid, target_mib, least_mib } = guest;
    const to_mib = rest(guest) - (used.get(uuid) ?? 0);
    const is_worthwhile = target_mib - to_mib >= step_mib || (to_mib < target_mib && missing_mib > 0);
    return is_worthwhile ? [{ uuid, to_mib: Math.max(least_mib, to_mib), reason }] : [];
  });
}

function grow(
  guests: readonly Guest[],
  mib: number,
  goal: (guest: Guest) => number,
  reason: Reason,
): Change[] {
  const shares = divide(guests, mib, 'high-first', (guest) => goal(guest) - guest.target_mib);
  return guests.flatMap((guest) => {
    const share = shares.get(guest.uuid) ?? 0;
    const to_mib = guest.target_mib + share;
    return share >= step_mib || (share > 0 && to_mib === goal(guest))
      ? [{ uuid: guest.uuid, to_mib, reason }]
      : [];
  });
}

/** Returns the spare memory that there will be once the guests have reached their current balloon targets. */
function expectedSpare(host: Host): number {
  const working = host.guests.filter(isProven);
  return spareOf(host) + sum(working, (guest) => claimOf(guest) - guest.target_mib);
}

function admit(host: Host, { least_mib, most_mib, since_ms }: NonNullable<Host['waiting']>): Decision {
  const spare_mib = spareOf(host);
  if (spare_mib >= most_mib) return { changes: [], granted_mib: most_mib };
  const expected_mib = expectedSpare(host);
  const extra_mib = marginOf(host) / 2;
  // Free idle memory up to the new guest's maximum, because a guest can touch all of its memory before its
  // balloon driver loads.
  const wanted_mib = expected_mib < most_mib ? most_mib + extra_mib - expected_mib : 0;
  const needed_mib = expected_mib < least_mib ? least_mib + extra_mib - expected_mib : 0;
  const changes = shrink(host.guests.filter(isAdjustable), wanted_mib, needed_mib, 'start');
  const more_comes = changes.length > 0 || expected_mib > spare_mib;
  if (spare_mib < least_mib || (more_comes && host.now_ms - since_ms < extra_wait_ms))
    return { changes, granted_mib: null };
  return { changes, granted_mib: Math.max(least_mib, Math.floor(spare_mib - extra_mib)) };
}

function relieve(host: Host, expected_mib: number): Change[] {
  const extra_mib = marginOf(host) / 2;
  // A guest whose balloon is not known to work may never touch the rest of its claim. Other guests therefore
  // give up only idle memory for that part.
  const unproven = host.guests.filter((guest) => !isProven(guest));
  const untouched = (guest: Guest) =>
    Math.max(0, claimOf(guest) - Math.max(guest.target_mib, guest.resident_mib));
  const lacking_mib = -expected_mib - sum(unproven, untouched);
  const needed_mib = lacking_mib > 0 ? lacking_mib + extra_mib : 0;
  return shrink(host.guests.filter(isAdjustable), extra_mib - expected_mib, needed_mib, 'shortage');
}

/** Moves memory to the guests that are running out of it, or whose minimum was raised. */
function serveCramped(host: Host, expected_mib: number): Change[] {
  const adjustable = host.guests.filter(isAdjustable);
  const below = adjustable.filter(({ target_mib, least_mib }) => target_mib < least_mib);
  // If any guests are below their minimum, only they get memory. Otherwise the guests that gave up memory for
  // them would get it back.
  const cramped =
    below.length > 0
      ? below
      : adjustable.filter((guest) => isCramped(guest) && host.now_ms - guest.shrunk_ms >= hold_ms);
  if (cramped.length === 0) return [];
  const goal = below.length > 0 ? ({ least_mib }: Guest) => least_mib : comfortable;
  const extra_mib = marginOf(host) / 2;
  const given = grow(cramped, spareOf(host) - extra_mib, goal, 'need');
  const lacking_mib = sum(cramped, (guest) => goal(guest) - guest.target_mib) + extra_mib - expected_mib;
  if (given.length > 0 || !host.may_shrink || lacking_mib <= 0) return given;
  return shrink(adjustable, lacking_mib + extra_mib, below.length > 0 ? lacking_mib : 0, 'demand');
}

function giveBack(host: Host): Change[] {
  const surplus_mib = spareOf(host) - marginOf(host);
  if (surplus_mib < 0 || host.now_ms - host.shrunk_ms < hold_ms) return [];
  const adjustable = host.guests.filter(isAdjustable);
  const owed_mib = sum(adjustable, ({ most_mib, target_mib }) => most_mib - target_mib);
  // Give memory back in a few large steps, and not in a small step after each measurement.
  const is_enough = surplus_mib >= Math.min(owed_mib, marginOf(host) / 2);
  // A guest whose balloon does not work can be set to its maximum without using spare memory, because its
  // claim is already its maximum.
  const failed = host.guests.filter(
    ({ state, migration, is_pinned, target_mib, most_mib }) =>
      !is_pinned &&
      (state === 'no-driver' || state === 'not-following') &&
      migration === null &&
      target_mib < most_mib,
  );
  return [
    ...failed.map(({ uuid, most_mib }): Change => ({ uuid, to_mib: most_mib, reason: 'return' })),
    ...(is_enough ? grow(adjustable, surplus_mib, ({ most_mib }) => most_mib, 'return') : []),
  ];
}

function rebalance(host: Host): Change[] {
  const expected_mib = expectedSpare(host);
  if (expected_mib < 0) return host.may_shrink ? relieve(host, expected_mib) : [];
  const served = serveCramped(host, expected_mib);
  return served.length > 0 ? served : giveBack(host);
}

/**
 * Tests balloons: slightly shrinks each guest whose balloon driver reports but has never been given a target.
 */
function tests({ guests, may_shrink }: Host): Change[] {
  if (!may_shrink) return [];
  return guests.flatMap((guest): Change[] => {
    const is_due = guest.state === 'testing' && guest.migration === null;
    if (!is_due || guest.target_mib < guest.most_mib) return [];
    return [{ uuid: guest.uuid, to_mib: within(guest, guest.most_mib - step_mib), reason: 'test' }];
  });
}

export function decide(host: Host): Decision {
  const { changes, granted_mib } =
    host.waiting === null ? { changes: rebalance(host), granted_mib: null } : admit(host, host.waiting);
  return { changes: [...tests(host), ...changes], granted_mib };
}
