/** Finds the devices of a pool that no instance has or is promised. */
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import type { Session } from '../../runtime/session.ts';

/** The most that one instance can have. The cluster enforces the same limit. */
export const max_devices = 8;

type DeviceRow = ApiMethods['devices.list']['result']['devices'][number];

export interface DevicePoolRow {
  readonly name: string;
  readonly kind: 'pci' | 'usb';
  readonly tied: boolean;
  /** Its members, each as `NODE:ADDRESS`. */
  readonly devices: readonly string[];
  readonly inst_list: readonly string[];
}

interface User {
  readonly name: string;
  readonly pnode: string;
  readonly admin_state: string;
  readonly devices: readonly { readonly pool: string }[];
}

export interface FreeDevices {
  /** The pool's members on the node. */
  readonly members: readonly DeviceRow[];
  /** Those that work, and that no instance runs with or is tied to. */
  readonly idle: readonly DeviceRow[];
  /** How many of the idle ones are left when each stopped instance has got its own. */
  readonly count: number;
}

export async function readDevicePools(session: Session): Promise<readonly DevicePoolRow[]> {
  const fields = ['name', 'kind', 'tied', 'devices', 'inst_list'];
  return (await session.query('device_pool', [], false, fields)) as unknown as readonly DevicePoolRow[];
}

export async function freeDevices(session: Session, pool: DevicePoolRow, node: string): Promise<FreeDevices> {
  const { devices } = await session.call('devices.list', { nodes: [node] });
  const fields = ['name', 'pnode', 'admin_state', 'devices'];
  const users =
    pool.inst_list.length > 0 ? await session.query('instance', pool.inst_list, false, fields) : [];
  const members = devices.filter(({ address }) => pool.devices.includes(`${node}:${address}`));
  const idle = members.filter(({ instance, problem }) => instance === null && problem === null);
  const promised = (users as unknown as readonly User[])
    .filter(({ pnode, admin_state }) => pnode === node && admin_state !== 'offline')
    .map(({ name, devices: wanted }) => {
      const held = members.filter(({ instance }) => instance === name);
      return Math.max(0, wanted.filter((one) => one.pool === pool.name).length - held.length);
    });
  return { members, idle, count: Math.max(0, idle.length - promised.reduce((sum, one) => sum + one, 0)) };
}

/** Says why a node has no free device, or too few. */
export function whyNotFree({ members }: FreeDevices): string {
  const reasons = members.map(({ address, instance, problem }) => {
    const user =
      instance === null ? 'it is idle, but may be promised to an instance' : `instance ${instance} has it`;
    return `${address}: ${problem ?? user}`;
  });
  return reasons.slice(0, 4).join('; ') || 'the pool has no device there';
}
