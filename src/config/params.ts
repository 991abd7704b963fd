/**
 * Inheritance of parameters: what is in force for an object, every layer taken into account. Later layers
 * win.
 */

import {
  type BeParams,
  default_beparams,
  default_diskparams,
  default_ndparams,
  default_nicparams,
  type NicParams,
} from './defaults.ts';
import { disk_roles } from './disks/state-disks.ts';
import { default_hvparams } from './hypervisors/index.ts';
import { cluster_key } from './keys.ts';
import type { Cluster, Disk, Instance, Nic, Node, NodeGroup, Params } from './model.ts';
import { bmcUrl } from './nodes/bmc.ts';
import type { TableReader } from './store/table-reader.ts';

/** `debian+minimal` is variant `minimal` of the OS `debian`. */
export function osBase(os: string): string {
  const plus = os.indexOf('+');
  return plus < 0 ? os : os.slice(0, plus);
}

/** Built-in, cluster, OS, OS variant, instance. */
export function fillHvParams(cluster: HvDefaults, instance: HvUser): Params {
  const filled: Record<string, Params[string]> = Object.assign({}, ...hvLayers(cluster, instance));
  // An installed guest might not boot with another firmware, so these are inherited only at creation.
  for (const name of disk_roles) if (!(name in instance.hvparams)) delete filled[name];
  return filled;
}

/** What an instance would inherit if it were created now. */
export function inheritedHvParams(cluster: HvDefaults, instance: HvUser): Params {
  return Object.assign({}, ...hvLayers(cluster, { ...instance, hvparams: {} }));
}

/**
 * One value of {@link fillHvParams}, for loops over all instances. Not for `uefi`, `secure_boot` and `tpm`.
 */
export function fillHvParam(cluster: HvDefaults, instance: HvUser, name: string): Params[string] | undefined {
  return hvLayers(cluster, instance).findLast((layer) => layer?.[name] !== undefined)?.[name];
}

type HvDefaults = Pick<Cluster, 'hvparams' | 'os_hvp'>;
type HvUser = Pick<Instance, 'hypervisor' | 'os' | 'hvparams'>;

function hvLayers(
  cluster: HvDefaults,
  { hypervisor, os, hvparams }: HvUser,
): readonly (Params | undefined)[] {
  return [
    default_hvparams[hypervisor],
    cluster.hvparams[hypervisor],
    cluster.os_hvp[osBase(os)]?.[hypervisor],
    cluster.os_hvp[os]?.[hypervisor],
    hvparams,
  ];
}

/**
 * `memory` is an alias that sets maxmem and minmem; where those are given too, they win. Returns no `memory`.
 */
export function withoutMemoryAlias(beparams: Params): Params {
  const { memory, ...rest } = beparams;
  return memory === undefined ? beparams : { maxmem: memory, minmem: memory, ...rest };
}

/** Built-in, cluster, instance. */
export function fillBeParams(
  cluster: Pick<Cluster, 'beparams'>,
  instance: Pick<Instance, 'beparams'>,
): BeParams {
  return {
    ...default_beparams,
    ...withoutMemoryAlias(cluster.beparams),
    ...withoutMemoryAlias(instance.beparams),
  };
}

/** Built-in, cluster, group. */
export function fillDiskParams(
  cluster: Pick<Cluster, 'diskparams'>,
  group: Pick<NodeGroup, 'diskparams'> | undefined,
  template: string,
): Params {
  return { ...default_diskparams[template], ...cluster.diskparams[template], ...group?.diskparams[template] };
}

/** What a disk inherits on `node`, with its own parameters on top. */
export function paramsOfDisk(
  state: Pick<TableReader, 'get'>,
  disk: Pick<Disk, 'dev_type' | 'params'>,
  node: string,
): Params {
  const cluster = state.get('cluster', cluster_key) ?? { diskparams: {} };
  const group = state.get('groups', state.get('nodes', node)?.group ?? '');
  return { ...fillDiskParams(cluster, group, disk.dev_type), ...disk.params };
}

/** What a NIC has on a node that its network does not reach: no driver takes this. */
const unreached: Params = { mode: '', link: '', vlan: '' };

/** Built-in, cluster, the connection of its node's `group` to its network, NIC. */
export function fillNicParams(
  cluster: Pick<Cluster, 'nicparams'>,
  nic: Pick<Nic, 'nicparams'> & Partial<Pick<Nic, 'network'>>,
  group: Pick<NodeGroup, 'networks'> | null = null,
): NicParams {
  const { network = null } = nic;
  const connection = network === null ? {} : (group?.networks?.[network] ?? unreached);
  return { ...default_nicparams, ...cluster.nicparams, ...connection, ...nic.nicparams };
}

/** Built-in, cluster, group, node. */
export function fillNdParams(
  cluster: Pick<Cluster, 'ndparams'>,
  group: Pick<NodeGroup, 'ndparams'>,
  node: Pick<Node, 'ndparams'>,
): Params {
  return { ...default_ndparams, ...cluster.ndparams, ...group.ndparams, ...node.ndparams };
}

/**
 * The URL of the node's BMC if it has one, and otherwise the path of the out-of-band program that filled node
 * parameters name; '' for none. `!` takes an inherited program away.
 */
export function oobProgram(filled: Params, node?: Pick<Node, 'bmc'>): string {
  if (node?.bmc) return bmcUrl(node.bmc);
  const program = String(filled.oob_program ?? '');
  return program === '!' ? '' : program;
}

/** Cluster's OS, cluster's OS variant, instance. */
export function fillOsParams(
  cluster: Pick<Cluster, 'osparams'>,
  instance: Pick<Instance, 'os' | 'osparams'>,
): Params {
  const { os } = instance;
  return { ...cluster.osparams[osBase(os)], ...cluster.osparams[os], ...instance.osparams };
}

/** The private ones alike; their values are sealed. */
export function fillPrivateOsParams(
  { osparams_private_cluster: osparams = {} }: Pick<Cluster, 'osparams_private_cluster'>,
  { os, osparams_private = {} }: Pick<Instance, 'os' | 'osparams_private'>,
): Params {
  return fillOsParams({ osparams }, { os, osparams: osparams_private });
}
