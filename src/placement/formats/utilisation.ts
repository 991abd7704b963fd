/**
 * Reads the measured utilisation of instances from lines of the form `instance cpu memory disk net` (hbal's
 * `-U`). Instances that are not listed keep their values, and unknown names are ignored.
 */

import { filledLines } from '../../text/decode.ts';
import type { PlacementCluster, Utilisation } from '../model/cluster.ts';
import { InputError, quoted } from './input-error.ts';

/** Returns the utilisation by instance name. Throws {@link InputError}. */
export function parseUtilisation(text: string): ReadonlyMap<string, Utilisation> {
  const found = new Map<string, Utilisation>();
  for (const { number, line } of filledLines(text)) {
    const where = `line ${number}`;
    const [name, cpu, memory, disk, net, ...more] = line.trim().split(/\s+/);
    if (name === undefined || cpu === undefined || memory === undefined || disk === undefined) {
      throw unreadable(where, line);
    }
    if (net === undefined || more.length > 0) throw unreadable(where, line);
    found.set(name, {
      cpu: amount(where, name, cpu),
      memory: amount(where, name, memory),
      disk: amount(where, name, disk),
      net: amount(where, name, net),
    });
  }
  return found;
}

function unreadable(where: string, line: string): InputError {
  return new InputError(
    where,
    `Cannot parse line ${line}`,
    'instance, cpu, memory, disk and net, separated by blanks or tabs',
  );
}

function amount(where: string, name: string, text: string): number {
  if (/^-?\d+(\.\d+)?([eE][-+]?\d+)?$/.test(text)) return Number(text);
  throw new InputError(where, `${name}: cannot parse string ${quoted(text)}`, 'a number');
}

/** Returns the cluster with the measured utilisation applied to its instances. */
export function withUtilisation(
  cluster: PlacementCluster,
  measured: ReadonlyMap<string, Utilisation>,
): PlacementCluster {
  if (measured.size === 0) return cluster;
  return {
    ...cluster,
    instances: cluster.instances.map((instance) => ({
      ...instance,
      utilisation: measured.get(instance.name) ?? instance.utilisation,
    })),
  };
}

/** Returns the cluster with the utilisation of every instance set to 0. */
export function withoutUtilisation(cluster: PlacementCluster): PlacementCluster {
  const utilisation: Utilisation = { cpu: 0, memory: 0, disk: 0, net: 0 };
  return { ...cluster, instances: cluster.instances.map((instance) => ({ ...instance, utilisation })) };
}
