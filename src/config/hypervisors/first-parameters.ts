/**
 * Returns the hypervisor parameters that `cluster init` stores in a new cluster. They are not built-in
 * defaults, because changing a default would also affect existing clusters.
 */
import type { Cluster } from '../model.ts';
import { default_hvparams } from './index.ts';

export function firstHvParams(hypervisors: readonly string[]): Cluster['hvparams'] {
  const limited = hypervisors.filter((name) => default_hvparams[name]?.['migration_bandwidth'] !== undefined);
  return Object.fromEntries(limited.map((name) => [name, { migration_bandwidth: 0 }]));
}

/**
 * Removes the values that `cluster init` stores, which leaves only those that an administrator must have set.
 */
export function withoutFirstHvParams(hvparams: Cluster['hvparams']): Cluster['hvparams'] {
  const first = firstHvParams(Object.keys(hvparams));
  return Object.fromEntries(
    Object.entries(hvparams).flatMap(([name, params]) => {
      const own = Object.entries(params).filter(([key, value]) => first[name]?.[key] !== value);
      return own.length === 0 && name in first ? [] : [[name, Object.fromEntries(own)]];
    }),
  );
}
