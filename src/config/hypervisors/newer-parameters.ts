/**
 * Lets a guest's settings pass through a cluster with a lower feature level, in a backup, an export or a
 * recovery point. A guest that runs with plainer hardware is better than one that cannot be restored.
 */

import type { Params } from '../value-types.ts';
import { hypervisorTraits } from './index.ts';

/**
 * Parameters up to this level are never left out, because a guest cannot boot without some, such as `uefi`.
 */
const essential_level = 5;

/** Returns the names of the parameters that a cluster at this level leaves out. */
export function newerParameters(
  hypervisor: string,
  feature_level: number = essential_level,
): readonly string[] {
  return Object.entries(hypervisorTraits(hypervisor)?.params ?? {})
    .filter(([, { level = 1 }]) => level > Math.max(feature_level, essential_level))
    .map(([name]) => name);
}

interface Usable {
  readonly hvparams: Params;
  /** The names of the omitted parameters that deserve a warning. */
  readonly lost: readonly string[];
}

export function withoutNewer(hypervisor: string, hvparams: Params, feature_level: number): Usable {
  const newer = newerParameters(hypervisor, feature_level);
  const table = hypervisorTraits(hypervisor)?.params ?? {};
  return {
    hvparams: Object.fromEntries(Object.entries(hvparams).filter(([name]) => !newer.includes(name))),
    lost: newer.filter((name) => hvparams[name] && !table[name]?.is_dispensable),
  };
}

/** The start of that warning. Sites store it and send it to each other, so it must not change. */
export const newer_note =
  'these hypervisor parameters are left out, because they need a higher feature level';
