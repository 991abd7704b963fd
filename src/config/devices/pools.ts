/** Answers questions about device pools, and about the instances that use them. */

import { counted } from '../../text/quantities.ts';
import type { DeviceMember, DevicePool, Instance, InstanceDevice, Project } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

type Reader = Pick<TableReader, 'get' | 'find'>;
export type WithDevices = Pick<Instance, 'devices'>;

export const hasDevices = ({ devices }: WithDevices): boolean => Boolean(devices?.length);

/** A PCI device may write to any page of its guest, so all of that memory stays allocated. */
export const pinsMemory = ({ devices }: WithDevices): boolean =>
  devices?.some(({ kind }) => kind === 'pci') === true;

/** Returns the device that keeps the instance on its node, if it has one. */
export const tiedDevice = ({ devices }: WithDevices): InstanceDevice | undefined =>
  devices?.find(({ member }) => member !== undefined);

/** Returns why the instance cannot run on another node, as a clause, or null if no device prevents that. */
export function whyTied(instance: WithDevices): string | null {
  const pool = tiedDevice(instance)?.pool;
  return pool === undefined ? null : `it is tied to a device of pool ${pool} on its node`;
}

export const countIn = ({ devices = [] }: WithDevices, pool: string): number =>
  devices.filter((device) => device.pool === pool).length;

export const usersOf = (state: Reader, pool: string): readonly Instance[] =>
  state.find('instances', `device ${pool}`);

export const holderOf = (state: Reader, pool: string, member: string): Instance | undefined =>
  usersOf(state, pool).find(({ devices }) => devices?.some((device) => device.member === member));

export const memberName = (state: Pick<Reader, 'get'>, { node, address }: DeviceMember): string =>
  `${state.get('nodes', node)?.name ?? node}:${address}`;

export function whyWithdrawn(state: Pick<Reader, 'get'>, { node, withdrawn }: DeviceMember): string | null {
  return withdrawn && withdrawn.boot === state.get('nodes', node)?.boot ? withdrawn.reason : null;
}

/**
 * Returns how many of the pool's devices on the node are not promised to an instance. A stopped instance
 * keeps its devices, and so does an offline one that is tied to them.
 * @param except The UUID of an instance that is not counted.
 */
export function unpromised(state: Reader, pool: DevicePool, node: string, except: string): number {
  const users = usersOf(state, pool.name).filter(
    ({ uuid, owner, admin_state }) =>
      uuid !== except && owner.node === node && (pool.is_tied || admin_state !== 'offline'),
  );
  const present = pool.members.filter((member) => member.node === node);
  return present.length - users.reduce((sum, user) => sum + countIn(user, pool.name), 0);
}

/** Returns why the instance's node cannot promise it its devices of the pool, or null if it can. */
export function whyTooFew(state: Reader, instance: Instance, pool: DevicePool): string | null {
  const { name, uuid, owner } = instance;
  const [count, left] = [
    countIn(instance, pool.name),
    Math.max(0, unpromised(state, pool, owner.node, uuid)),
  ];
  if (count <= left) return null;
  return `instance ${name} needs ${counted(count, 'device')} of pool ${pool.name}, but node ${state.get('nodes', owner.node)?.name} has ${left} for it; stopped instances keep theirs unless they are offline; see skein device pool list`;
}

/** Returns how many devices of the pool the project's instances have. */
export function projectDevices(state: Reader, project: string, pool: string): number {
  const users = usersOf(state, pool).filter((user) => user.project === project);
  return users.reduce((sum, user) => sum + countIn(user, pool), 0);
}

/** Returns how many devices of the pool the project may have, or undefined if the pool is not granted. */
export function deviceQuota({ device_pools = {} }: Project, pool: string): number | undefined {
  return Object.hasOwn(device_pools, pool) ? (device_pools[pool] ?? Infinity) : undefined;
}
