/**
 * Computes the requirements that a node has to meet: those of its own guests, and those of the guests that
 * may fail over to it. This file does no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import { runsOnAnyNode } from '../../../../config/disk-templates.ts';
import { cluster_key } from '../../../../config/keys.ts';
import { type Kept, keep } from '../../../../config/memoize.ts';
import type { Instance, Node } from '../../../../config/model.ts';
import { hasPoolsOf } from '../../../../config/storage/pools.ts';
import { type Requirement, requirementsOf } from '../../../../ops/planning/requirements.ts';

export interface Wanted {
  readonly requirement: Requirement;
  readonly instances: readonly Instance[];
}

function mayStartOn(state: StateView, instance: Instance, node: Node): boolean {
  const { admin_state, forthcoming, owner, guarded, disk_template, disks } = instance;
  if (admin_state !== 'up' || forthcoming) return false;
  if (owner.node === node.uuid) return true;
  if (runsOnAnyNode(disk_template)) {
    if (!guarded || state.get('nodes', owner.node)?.group !== node.group) return false;
    const stored = disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
    return hasPoolsOf(state.get('cluster', cluster_key)!, node.uuid, stored);
  }
  return disks.every((uuid) => state.get('disks', uuid)?.mirror?.in_sync.includes(node.uuid));
}

const runsInGroupOf = (state: StateView, { admin_state, owner }: Instance, node: Node): boolean =>
  admin_state === 'up' && state.get('nodes', owner.node)?.group === node.group;

type Concerns = (state: StateView, instance: Instance, node: Node) => boolean;
type Finder = (state: StateView, node_uuid: string) => ReadonlyMap<string, Wanted>;

const tables = ['cluster', 'groups', 'nodes', 'networks', 'instances', 'disks'] as const;

function finder(concerns: Concerns): Finder {
  const known = new WeakMap<StateView, Kept<ReadonlyMap<string, Wanted>>>();
  return (state, node_uuid) => {
    const made_of = [node_uuid, ...tables.map((table) => state.list(table))];
    const kept = keep(known.get(state), made_of, () => collect(state, node_uuid, concerns));
    known.set(state, kept);
    return kept.value;
  };
}

/** Returns the node's requirements, each with the instances that need it, by the requirement's key. */
export const wantedOn: Finder = finder(mayStartOn);

/**
 * Returns the requirements of all guests in the node's group. A network fault is checked for as long as it is
 * among these. Otherwise the node would seem healthy once its cut-off guest has left, and get that guest
 * back.
 */
export const wantedInGroup: Finder = finder(runsInGroupOf);

function collect(state: StateView, node_uuid: string, concerns: Concerns): ReadonlyMap<string, Wanted> {
  const node = state.get('nodes', node_uuid);
  const wanted = new Map<string, { requirement: Requirement; instances: Instance[] }>();
  if (!node?.vm_capable) return wanted;
  for (const instance of state.list('instances')) {
    if (!concerns(state, instance, node)) continue;
    for (const requirement of requirementsOf(state, instance)) {
      const entry = wanted.get(requirement.key) ?? { requirement, instances: [] };
      if (entry.instances.at(-1) !== instance) entry.instances.push(instance);
      wanted.set(requirement.key, entry);
    }
  }
  return wanted;
}
