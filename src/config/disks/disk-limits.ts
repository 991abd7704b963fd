/**
 * The disk parameters that limit a guest's I/O. Every template has them, and they have no stored defaults.
 */

import type { Params } from '../value-types.ts';

/** Bandwidths are in KiB/s. 0 means no limit, which also overrides an inherited one. */
export const no_limits = {
  'total-iops': 0,
  'read-iops': 0,
  'write-iops': 0,
  'total-bandwidth': 0,
  'read-bandwidth': 0,
  'write-bandwidth': 0,
} as const satisfies Params;

export type LimitName = keyof typeof no_limits;

/** The I/O limits of a disk. Limits that are not set are omitted. */
export type DiskLimits = { readonly [name in LimitName]?: number };

export const largest_limit = 1_000_000_000;

export const isLimitName = (name: string): name is LimitName => Object.hasOwn(no_limits, name);

export const isLimitValue = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= largest_limit;

/**
 * Extracts the I/O limits from disk parameters, or returns undefined if none is set. Invalid values are
 * ignored, because release 0.1.0 stored the parameters of some templates without checking them.
 */
export function limitsIn(params: Params): DiskLimits | undefined {
  const set = Object.entries(params).filter(
    ([name, value]) => isLimitName(name) && isLimitValue(value) && value > 0,
  );
  return set.length === 0 ? undefined : Object.fromEntries(set);
}

/** Whether the `diskparams` of a cluster or a group set any limit. */
export function setsLimits(by_template: { readonly [template: string]: Params }): boolean {
  return Object.values(by_template).some((params) => limitsIn(params) !== undefined);
}
