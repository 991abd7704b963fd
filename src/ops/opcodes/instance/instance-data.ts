/**
 * Describes an instance in the result format of Ganeti's OP_INSTANCE_QUERY_DATA. Names, order and nesting are
 * those that Ganeti's clients expect. The functions are pure.
 */

import type { StateView } from '../../../config/api.ts';
import { volumePath } from '../../../config/disk-templates.ts';
import { shownLogicalId } from '../../../config/disks/drbd.ts';
import { dataDisks } from '../../../config/disks/state-disks.ts';
import type { Cluster, Disk, Instance, Nic, NodeGroup } from '../../../config/model.ts';
import { fillBeParams, fillHvParams, fillNicParams, fillOsParams } from '../../../config/params.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { spindlesOf } from '../../planning/pool-space.ts';
import type { LiveNode } from '../../types.ts';

/** Ganeti's `LDS_OKAY`. */
const disk_state_okay = 1;

/** @param live Returns a node's latest report. It is null if only the configuration was requested. */
export function instanceData(
  state: StateView,
  cluster: Cluster,
  instance: Instance,
  live: ((node: string) => LiveNode | undefined) | null,
): Readonly<Record<string, unknown>> {
  const node = state.get('nodes', instance.owner.node);
  const group = state.get('groups', node?.group ?? '');
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  const seconds = secondNodes(instance, disks).flatMap((uuid) => state.get('nodes', uuid) ?? []);
  const groups = [...new Set(seconds.map((second) => second.group))];
  return {
    name: instance.name,
    config_state: instance.admin_state,
    run_state: live === null || node?.offline === true ? null : runState(instance, live(instance.owner.node)),
    pnode: node?.name ?? null,
    pnode_group_uuid: group?.uuid ?? null,
    pnode_group_name: group?.name ?? null,
    snodes: seconds.map((second) => second.name),
    snodes_group_uuids: groups,
    snodes_group_names: groups.map((uuid) => state.get('groups', uuid)?.name ?? null),
    os: instance.os,
    nics: instance.nics.map((nic) => nicData(state, cluster, group, nic)),
    disk_template: instance.disk_template,
    disks: dataDisks(disks).map((disk) => diskData(instance, disk, live)),
    hypervisor: instance.hypervisor,
    network_port:
      live?.(instance.owner.node)?.guests.find(({ uuid }) => uuid === instance.uuid)?.screen_port ?? null,
    hv_instance: instance.hvparams,
    hv_actual: fillHvParams(cluster, instance),
    be_instance: instance.beparams,
    be_actual: fillBeParams(cluster, instance),
    os_instance: instance.osparams,
    os_actual: fillOsParams(cluster, instance),
    serial_no: instance.serial_no,
    mtime: instance.mtime,
    ctime: instance.ctime,
    uuid: instance.uuid,
  };
}

/** Returns the secondary nodes of the instance's mirrored disks. */
function secondNodes({ owner }: Instance, disks: readonly Disk[]): readonly string[] {
  const nodes = disks.flatMap(({ mirror }) => mirror?.nodes ?? []);
  return [...new Set(nodes)].filter((uuid) => uuid !== owner.node);
}

function runState({ uuid, admin_state }: Instance, node: LiveNode | undefined): string | null {
  if (node === undefined) return null;
  const guest = node.guests.find((one) => one.uuid === uuid);
  if (guest !== undefined) return guest.state === 'shutdown' ? 'user down' : 'up';
  return admin_state === 'up' ? 'down' : admin_state;
}

/**
 * Returns a tuple of name, UUID, IP address, MAC address, mode, link, VLAN, network UUID and network object.
 */
function nicData(
  state: StateView,
  cluster: Cluster,
  group: NodeGroup | undefined,
  nic: Nic,
): readonly unknown[] {
  const { mode, link, vlan } = fillNicParams(cluster, nic, group);
  const network = nic.network === null ? undefined : state.get('networks', nic.network);
  return [nic.name, nic.uuid, nic.ip, nic.mac, mode, link, vlan, nic.network, network ?? null];
}

function diskData(
  { owner }: Instance,
  disk: Disk,
  live: ((node: string) => LiveNode | undefined) | null,
): Readonly<Record<string, unknown>> {
  const second = disk.mirror?.nodes.find((node) => node !== owner.node);
  const status = (node: string | undefined) =>
    node === undefined || live === null ? null : diskStatus(disk, node, live(owner.node), live(node));
  return {
    iv_name: disk.iv_name,
    dev_type: disk.dev_type,
    logical_id: shownLogicalId(disk.dev_type, disk.logical_id),
    drbd_info: null,
    pstatus: status(owner.node),
    sstatus: status(second),
    children: [],
    mode: disk.mode,
    size: disk.size,
    spindles: spindlesOf(disk),
    name: disk.name,
    uuid: disk.uuid,
  };
}

/**
 * Returns a tuple of path, major, minor, sync percentage, estimated seconds, degraded flag and state. Returns
 * null if the node has sent no report.
 */
function diskStatus(
  { uuid, size, mirror, dev_type, logical_id }: Disk,
  node: string,
  owner: LiveNode | undefined,
  holder: LiveNode | undefined,
): readonly unknown[] | null {
  if (holder === undefined) return null;
  const degraded = mirror !== undefined && mirror.in_sync.length < mirror.nodes.length;
  const { left_bytes, left_s = null } = owner?.mirrors?.find(({ disk }) => disk === uuid) ?? {};
  const behind = degraded && mirror?.in_sync.includes(node) === false && left_bytes !== undefined;
  const percent = behind ? Math.max(0, 100 * (1 - left_bytes / (size * bytes_per_mib))) : null;
  return [
    volumePath(dev_type, logical_id, node),
    null,
    null,
    percent,
    behind ? left_s : null,
    degraded,
    disk_state_okay,
  ];
}
