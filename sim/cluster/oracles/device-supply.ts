/**
 * Says from the simulated hardware where a guest could get its devices. The configuration only says which
 * devices are in a pool, and which instances they are promised to.
 */
import type { StateView } from '../../../src/config/api.ts';
import { isLocal } from '../../../src/config/disk-templates.ts';
import type { DeviceMember, Instance, Node } from '../../../src/config/model.ts';
import type { SimCluster } from '../cluster.ts';

/** A withdrawal counts only if a reset has really failed in this boot of the host. */
export function isUsable({ devices }: SimCluster, node: Node, { address, withdrawn }: DeviceMember): boolean {
  const is_withdrawn = withdrawn?.boot === node.boot && devices.hasFailedReset(node.name, address);
  return devices.works(node.name, address) && !is_withdrawn;
}

const countIn = ({ devices = [] }: Pick<Instance, 'devices'>, pool: string): number =>
  devices.filter((device) => device.pool === pool).length;

/**
 * Whether the node has working devices for the instance that no other guest uses. It is true for an instance
 * without devices.
 * @param spares_only Whether to leave out the devices that the node's stopped instances need.
 */
export function hasDevicesFor(
  cluster: SimCluster,
  state: StateView,
  node: Node,
  instance: Instance,
  spares_only = false,
): boolean {
  return (instance.devices ?? []).every(({ pool, member: tie }) => {
    const members = state.get('device_pools', pool)?.members ?? [];
    const usable = members.filter((one) => one.node === node.uuid && isUsable(cluster, node, one));
    const holders = usable.map(({ address }) => cluster.devices.holderOf(node.name, address)?.guest.uuid);
    const free = usable.filter((_, at) => (holders[at] ?? instance.uuid) === instance.uuid);
    if (tie !== undefined) return free.some(({ uuid }) => uuid === tie);
    const promised = (spares_only ? state.find('instances', `owner ${node.uuid}`) : [])
      .filter(({ uuid, admin_state }) => uuid !== instance.uuid && admin_state !== 'offline')
      .map((other) => Math.max(0, countIn(other, pool) - holders.filter((one) => one === other.uuid).length));
    return free.length - promised.reduce((sum, count) => sum + count, 0) >= countIn(instance, pool);
  });
}

/** Whether the instance lacks a device on its node, and on every node that repair could move it to. */
export function lacksDevices(cluster: SimCluster, state: StateView, instance: Instance): boolean {
  const own = state.get('nodes', instance.owner.node);
  if (own === undefined || hasDevicesFor(cluster, state, own, instance)) return false;
  const mirrors = instance.disks.flatMap((uuid) => state.get('disks', uuid)?.mirror ?? []);
  if (!instance.guarded || (mirrors.length === 0 && isLocal(instance.disk_template))) return true;
  return !state
    .list('nodes')
    .filter((node) => node !== own && node.group === own.group && node.vm_capable)
    .filter((node) => node.health === 'member' && !node.offline && !node.drained)
    .filter(({ uuid }) => mirrors.every(({ in_sync }) => in_sync.includes(uuid)))
    .some((node) => hasDevicesFor(cluster, state, node, instance, true));
}
