/**
 * Builds the environment variables that describe an object to hook scripts. They have Ganeti's names, and the
 * values are formatted as in Python. The prefix `GANETI_` or `GANETI_POST_` is not included. All functions
 * are pure functions of the configuration.
 */

import type { StateView } from '../../config/api.ts';
import { poolOf, usesDrbd, volumeTemplate } from '../../config/disk-templates.ts';
import { readDrbdId } from '../../config/disks/drbd.ts';
import { dataDisks } from '../../config/disks/state-disks.ts';
import { cluster_key } from '../../config/keys.ts';
import type { Cluster, Disk, Instance, Network, Nic, Node, NodeGroup } from '../../config/model.ts';
import { fillBeParams, fillHvParams, fillNicParams } from '../../config/params.ts';

export type Environment = Readonly<Record<string, string>>;

/** An instance that exists or is planned. */
export type KnownInstance = Omit<
  Instance,
  'serial_no' | 'ctime' | 'mtime' | 'owner' | 'guarded' | 'owner_log'
>;
export type KnownDisk = Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>;

/** Formats a value as Python does (`True`, `False`, `None`). The items of a list are joined with spaces. */
export function pythonText(value: unknown): string {
  if (value === true) return 'True';
  if (value === false) return 'False';
  if (value === null || value === undefined) return 'None';
  return Array.isArray(value) ? value.map(pythonText).join(' ') : String(value);
}

/**
 * Turns the values into environment variables. Each name gets `prefix`, and each value is formatted with
 * {@link pythonText}.
 */
export function named(prefix: string, values: Readonly<Record<string, unknown>>): Environment {
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [`${prefix}${name}`, pythonText(value)]),
  );
}

/** Returns the UUIDs of the nodes that have a replica of the instance's disks, without its primary node. */
export function secondariesOf(instance: KnownInstance, disks: readonly KnownDisk[]): readonly string[] {
  const nodes = disks.flatMap(({ mirror }) => mirror?.nodes ?? []);
  return [...new Set(nodes)].filter((node) => node !== instance.primary_node);
}

export function disksOf(state: StateView, { disks }: KnownInstance): readonly KnownDisk[] {
  return disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
}

export function instanceEnvironment(
  state: StateView,
  instance: KnownInstance,
  disks: readonly KnownDisk[],
): Environment {
  const cluster = state.get('cluster', cluster_key);
  if (cluster === undefined) return {};
  const nameOf = (uuid: string): string => state.get('nodes', uuid)?.name ?? uuid;
  const secondaries = secondariesOf(instance, disks).map(nameOf);
  const group = state.get('groups', state.get('nodes', instance.primary_node)?.group ?? '') ?? null;
  const be = fillBeParams(cluster, instance);
  const env = named('INSTANCE_', {
    NAME: instance.name,
    PRIMARY: nameOf(instance.primary_node),
    SECONDARIES: secondaries,
    SECONDARY: secondaries,
    OS_TYPE: instance.os,
    STATUS: instance.admin_state === 'up' ? 'up' : 'down',
    MINMEM: be.minmem,
    MAXMEM: be.maxmem,
    MEMORY: be.maxmem,
    VCPUS: be.vcpus,
    DISK_TEMPLATE: instance.disk_template,
    HYPERVISOR: instance.hypervisor,
    TAGS: instance.tags,
    NIC_COUNT: instance.nics.length,
    DISK_COUNT: dataDisks(disks).length,
  });
  return {
    ...env,
    ...named('INSTANCE_BE_', { ...be }),
    ...named('INSTANCE_HV_', fillHvParams(cluster, instance)),
    ...Object.assign({}, ...instance.nics.map((nic, at) => nicEnvironment(state, cluster, group, nic, at))),
    ...Object.assign({}, ...dataDisks(disks).map(diskEnvironment)),
  };
}

function nicEnvironment(
  state: StateView,
  cluster: Cluster,
  group: NodeGroup | null,
  nic: Nic,
  at: number,
): Environment {
  const { mode, link, vlan } = fillNicParams(cluster, nic, group);
  const network = state.get('networks', nic.network ?? '');
  const prefix = `INSTANCE_NIC${at}_`;
  return {
    ...named(prefix, {
      ...(nic.name === null ? {} : { NAME: nic.name }),
      ...(mode === 'bridged' ? { BRIDGE: link } : {}),
      ...(network === undefined ? {} : { NETWORK: network.name }),
      UUID: nic.uuid,
      IP: nic.ip ?? '',
      ...(nic.more_ips && { IPS: [nic.ip, ...nic.more_ips] }),
      MAC: nic.mac,
      MODE: mode,
      LINK: link,
      VLAN: vlan,
    }),
    ...(network === undefined ? {} : networkEnvironment(network, prefix)),
  };
}

function diskEnvironment(
  { uuid, name, size, mode, dev_type, logical_id }: KnownDisk,
  at: number,
): Environment {
  const [place, id] = logical_id;
  const place_name =
    poolOf(volumeTemplate(dev_type, logical_id))?.storage_type === 'lvm-vg' ? 'VG' : 'DRIVER';
  return named(`INSTANCE_DISK${at}_`, {
    ...(name === null ? {} : { NAME: name }),
    ...(usesDrbd(dev_type)
      ? { PORT: readDrbdId(logical_id).port }
      : id !== undefined && { [place_name]: place, ID: id }),
    SIZE: size,
    MODE: mode,
    UUID: uuid,
    DEV_TYPE: dev_type,
  });
}

/** @param prefix Is put before `NETWORK_` in each variable name. */
export function networkEnvironment(
  network: Pick<Network, 'name' | 'network' | 'gateway' | 'network6' | 'gateway6' | 'mac_prefix' | 'tags'> & {
    readonly uuid?: string;
  },
  prefix = '',
): Environment {
  const { name, uuid, tags } = network;
  const values = {
    SUBNET: network.network,
    GATEWAY: network.gateway,
    SUBNET6: network.network6,
    GATEWAY6: network.gateway6,
    MAC_PREFIX: network.mac_prefix,
  };
  const given = Object.entries(values).filter(([, value]) => value !== null && value !== undefined);
  return named(`${prefix}NETWORK_`, {
    NAME: name,
    ...(uuid === undefined ? {} : { UUID: uuid }),
    ...Object.fromEntries(given),
    TAGS: tags,
  });
}

/** Returns the complete environment of the `node-add` hooks, which do not run as part of an opcode. */
export function newNodeEnvironment(
  node: Pick<Node, 'name' | 'primary_ip' | 'secondary_ip' | 'master_capable' | 'vm_capable'>,
  cluster_name: string,
  leader_name: string,
): Environment {
  return named('', {
    HOOKS_PATH: 'node-add',
    OP_CODE: 'OP_NODE_ADD',
    OP_TARGET: node.name,
    OBJECT_TYPE: 'NODE',
    CLUSTER: cluster_name,
    MASTER: leader_name,
    NODE_NAME: node.name,
    NODE_PIP: node.primary_ip,
    NODE_SIP: node.secondary_ip,
    MASTER_CAPABLE: node.master_capable,
    VM_CAPABLE: node.vm_capable,
  });
}
