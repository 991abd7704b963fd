/**
 * Starts the lifetimes of records that expire, and checks whether a credential is still valid. A lifetime
 * counts elapsed time independently of the wall clock. A wrong wall clock can make a credential invalid only
 * for as long as it shows a time outside the lifetime. Only the counted time ends a credential permanently.
 */
import { limits } from '../limits.ts';
import type { Draft } from '../store/draft.ts';
import { type Lifetime, type LifetimeKind, lifetimes_level } from './tables.ts';

/** A host whose clock is behind by less than this accepts a credential that another host has just issued. */
export const clock_tolerance_s = 15 * 60;

export interface Lifetimes {
  get(table: 'lifetimes', key: string): Lifetime | undefined;
}

export const lifetimeKey = (kind: LifetimeKind, id: string): string => `${kind}/${id}`;

export const countsLifetimes = (draft: Draft): boolean => draft.cluster().feature_level >= lifetimes_level;

/**
 * `began` and `expires` must come from the same clock. Their difference is then right even if that clock is
 * wrong.
 */
export function beginLifetime(draft: Draft, key: string, began: number, expires: number): void {
  if (!countsLifetimes(draft)) return;
  const lasts_s = Math.max(0, expires - began);
  draft.put('lifetimes', key, { key, index: draft.index, began, lasts_s, passed_s: 0 });
}

export const isOver = ({ passed_s, lasts_s }: Lifetime): boolean => passed_s >= lasts_s;

/**
 * Returns the elapsed time in seconds after which the lifetime's record is removed. An API token stays even
 * then, until an administrator removes it.
 */
export function keptFor({ key, lasts_s }: Lifetime): number {
  return key.startsWith(lifetimeKey('join-token', '')) ? lasts_s + limits.token_memory_s : lasts_s;
}

/**
 * Returns whether a credential is valid at the time `wall_s`. `early` means that the clock shows a time
 * before the credential was issued. Either this clock or the issuer's must be wrong, so it is unknown whether
 * the credential has expired, and it is refused.
 */
export function validityOf(
  state: Lifetimes,
  key: string,
  expires: number,
  wall_s: number,
): 'valid' | 'expired' | 'early' {
  const lifetime = state.get('lifetimes', key);
  if (expires <= wall_s || (lifetime && isOver(lifetime))) return 'expired';
  return lifetime && wall_s < lifetime.began - clock_tolerance_s ? 'early' : 'valid';
}

/** Whether a session or a join token is valid at the time `wall_s`. */
export function isValidNow(
  state: Lifetimes,
  kind: 'session' | 'join-token',
  { id, expires }: { readonly id: string; readonly expires: number },
  wall_s: number,
): boolean {
  return validityOf(state, lifetimeKey(kind, id), expires, wall_s) === 'valid';
}
