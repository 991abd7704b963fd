/**
 * Computes the effective parameters of instances, disks, NICs and nodes. Parameters are inherited in layers,
 * such as built-in defaults, cluster and instance, and a later layer overrides an earlier one.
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
import { withChipset } from './hypervisors/kvm-buses.ts';
import { hasProfile, profile_defaults, withPinnedMachine } from './hypervisors/kvm-profile.ts';
import type { Machine } from './instances/machine/schemas.ts';
import { cluster_key } from './keys.ts';
import type { Cluster, Disk, Instance, Nic, Node, NodeGroup, Params } from './model.ts';
import { bmcUrl } from './nodes/bmc.ts';
import type { TableReader } from './store/table-reader.ts';

/**
 * Returns the name of an OS without its variant. For example, `debian+minimal` is the variant `minimal` of
 * the OS `debian`.
 */
export function osBase(os: string): string {
  const plus = os.indexOf('+');
  return plus < 0 ? os : os.slice(0, plus);
}

/**
 * Returns an instance's hypervisor parameters. The layers are: built-in defaults, hardware profile, cluster,
 * OS, OS variant, instance. An inherited machine type gives its version, but does not change the chipset that
 * the guest already has.
 */
export function fillHvParams(cluster: HvDefaults, instance: HvUser): Params {
  const layers = hvLayers(cluster, instance);
  const filled: Record<string, Params[string]> = Object.assign({}, ...layers);
  // The firmware parameters are only inherited when the instance is created, because an installed guest might
  // not boot with another firmware.
  for (const name of disk_roles) if (!(name in instance.hvparams)) delete filled[name];
  const params = hasProfile(filled) ? withPinnedMachine(filled, layers) : filled;
  const { chipset, is_chipset_named } = instance.machine ?? {};
  const is_asked_for = is_chipset_named || 'machine_version' in instance.hvparams;
  return chipset && !is_asked_for ? withChipset(params, chipset) : params;
}

/** Returns the hypervisor parameters that the instance would inherit if it were created now. */
export function inheritedHvParams(cluster: HvDefaults, instance: HvUser): Params {
  return Object.assign({}, ...hvLayers(cluster, { ...instance, hvparams: {} }));
}

/**
 * Returns one value of {@link fillHvParams} more cheaply, for loops over all instances. Do not use it for
 * `uefi`, `secure_boot` and `tpm`, which are not inherited, or for `machine_version`.
 */
export function fillHvParam(cluster: HvDefaults, instance: HvUser, name: string): Params[string] | undefined {
  return hvLayers(cluster, instance).findLast((layer) => layer?.[name] !== undefined)?.[name];
}

type HvDefaults = Pick<Cluster, 'hvparams' | 'os_hvp'>;
type HvUser = Pick<Instance, 'hypervisor' | 'os' | 'hvparams'> & {
  readonly machine?: Pick<Machine, 'chipset' | 'is_chipset_named'>;
};

function hvLayers(
  cluster: HvDefaults,
  { hypervisor, os, hvparams }: HvUser,
): readonly (Params | undefined)[] {
  const given = [
    cluster.hvparams[hypervisor],
    cluster.os_hvp[osBase(os)]?.[hypervisor],
    cluster.os_hvp[os]?.[hypervisor],
    hvparams,
  ];
  const profile = given.findLast((layer) => layer?.['hardware_profile'] !== undefined);
  return [
    default_hvparams[hypervisor],
    profile && hasProfile(profile) ? profile_defaults : undefined,
    ...given,
  ];
}

/** Replaces the alias `memory` with `maxmem` and `minmem`. If those are given too, they take precedence. */
export function withoutMemoryAlias(beparams: Params): Params {
  if (beparams['memory'] === undefined) return beparams;
  const { memory, ...rest } = beparams;
  return { maxmem: memory, minmem: memory, ...rest };
}

/** Returns an instance's backend parameters. The layers are: built-in defaults, cluster, instance. */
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

/** Returns the disk parameters of a template. The layers are: built-in defaults, cluster, node group. */
export function fillDiskParams(
  cluster: Pick<Cluster, 'diskparams'>,
  group: Pick<NodeGroup, 'diskparams'> | undefined,
  template: string,
): Params {
  return { ...default_diskparams[template], ...cluster.diskparams[template], ...group?.diskparams[template] };
}

/** Returns the parameters that a disk inherits on `node`, overridden by its own parameters. */
export function paramsOfDisk(
  state: Pick<TableReader, 'get'>,
  disk: Pick<Disk, 'dev_type' | 'params'>,
  node: string,
): Params {
  const cluster = state.get('cluster', cluster_key) ?? { diskparams: {} };
  const group = state.get('groups', state.get('nodes', node)?.group ?? '');
  return { ...fillDiskParams(cluster, group, disk.dev_type), ...disk.params };
}

/**
 * The parameters of a NIC on a node whose group is not connected to the NIC's network. No driver accepts
 * them.
 */
const unreached: Params = { mode: '', link: '', vlan: '' };

/**
 * Returns a NIC's parameters. The layers are: built-in defaults, cluster, the connection of the node `group`
 * to the NIC's network, NIC.
 */
export function fillNicParams(
  cluster: Pick<Cluster, 'nicparams'>,
  nic: Pick<Nic, 'nicparams'> & Partial<Pick<Nic, 'network'>>,
  group: Pick<NodeGroup, 'networks'> | null = null,
): NicParams {
  const { network = null } = nic;
  const connection = network === null ? {} : (group?.networks?.[network] ?? unreached);
  return { ...default_nicparams, ...cluster.nicparams, ...connection, ...nic.nicparams };
}

/** Returns a node's parameters. The layers are: built-in defaults, cluster, node group, node. */
export function fillNdParams(
  cluster: Pick<Cluster, 'ndparams'>,
  group: Pick<NodeGroup, 'ndparams'>,
  node: Pick<Node, 'ndparams'>,
): Params {
  return { ...default_ndparams, ...cluster.ndparams, ...group.ndparams, ...node.ndparams };
}

/**
 * Returns the URL of the node's BMC if it has one. Otherwise returns the path of the out-of-band program from
 * the effective node parameters, or '' if there is none. The value `!` disables an inherited program.
 */
export function oobProgram(filled: Params, node?: Pick<Node, 'bmc'>): string {
  if (node?.bmc) return bmcUrl(node.bmc);
  const program = String(filled.oob_program ?? '');
  return program === '!' ? '' : program;
}

/**
 * Returns an instance's OS parameters. The layers are: the cluster's values for the OS, those for the OS
 * variant, instance.
 */
export function fillOsParams(
  cluster: Pick<Cluster, 'osparams'>,
  instance: Pick<Instance, 'os' | 'osparams'>,
): Params {
  const { os } = instance;
  return { ...cluster.osparams[osBase(os)], ...cluster.osparams[os], ...instance.osparams };
}

/** Like {@link fillOsParams}, but for the private OS parameters, whose values stay encrypted. */
export function fillPrivateOsParams(
  { osparams_private_cluster: osparams = {} }: Pick<Cluster, 'osparams_private_cluster'>,
  { os, osparams_private = {} }: Pick<Instance, 'os' | 'osparams_private'>,
): Params {
  return fillOsParams({ osparams }, { os, osparams: osparams_private });
}
