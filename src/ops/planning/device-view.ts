/** Device pools as placement and the repair planner see them. Pure. */

import type { StateView } from '../../config/api.ts';
import { countIn, unpromised, whyWithdrawn } from '../../config/devices/pools.ts';
import type { DeviceMember, DevicePool, Instance } from '../../config/model.ts';
import type { DeviceNeed } from '../../placement/model/cluster.ts';
import type { ChosenInstance } from '../placement-types.ts';
import type { LiveNode } from '../types.ts';

type Reader = Pick<StateView, 'get' | 'list'>;

/** Returns why the member does not work, null if it does, or undefined if its host has not checked it. */
export function memberProblem(
  state: Pick<Reader, 'get'>,
  member: DeviceMember,
  report: LiveNode | undefined,
): string | null | undefined {
  return whyWithdrawn(state, member) ?? report?.devices?.[member.uuid];
}

export const guestWith = (
  report: LiveNode | undefined,
  member: string,
): LiveNode['guests'][number] | undefined =>
  report?.guests.find(({ devices }) => devices?.some((device) => device.member === member));

/** Whether the instance's guest runs with a device, which its configuration may no longer have. */
export const runsWithDevice = ({ uuid }: Pick<Instance, 'uuid'>, report: LiveNode | undefined): boolean =>
  report?.guests.some((guest) => guest.uuid === uuid && guest.devices !== undefined) === true;

/** Returns the devices that the node's guests have, and that have failed or are gone. */
export function lostDevices(
  report: LiveNode | undefined,
): readonly { readonly instance: string; readonly pool: string; readonly problem: string }[] {
  if (report?.devices === undefined) return [];
  return report.guests.flatMap(({ uuid, devices = [] }) =>
    devices.flatMap(({ member, pool }) => {
      const problem = report.devices?.[member];
      return problem ? [{ instance: uuid, pool, problem }] : [];
    }),
  );
}

/** Returns the `devices` of an instance's row. An offline instance takes none, unless it is tied to them. */
export function deviceNeeds(state: Reader, instance: ChosenInstance): { devices?: readonly DeviceNeed[] } {
  if (instance.devices === undefined) return {};
  const held = instance.devices.filter(({ member }) => member || instance.admin_state !== 'offline');
  const devices = [...Map.groupBy(held, ({ pool }) => pool)].map(([pool, wanted]): DeviceNeed => {
    const tie = state
      .get('device_pools', pool)
      ?.members.find(({ uuid }) => wanted.some((one) => one.member === uuid));
    return { pool, count: wanted.length, ...(tie && { tied_to: tie.node }) };
  });
  return devices.length > 0 ? { devices } : {};
}

/** Returns how many working devices of each pool the node has for the instances that are configured there. */
export function nodeDevices(
  state: Reader,
  node: string,
  report: LiveNode | undefined,
): readonly DeviceNeed[] {
  if (report?.devices === undefined) return [];
  return state.list('device_pools').flatMap(({ name: pool, members }) => {
    const working = members.filter((one) => one.node === node && memberProblem(state, one, report) === null);
    // A guest keeps a device that was removed from its instance until it stops.
    const lingering = report.guests.reduce((sum, { uuid, devices = [] }) => {
      const held = devices.filter(({ member }) => working.some((one) => one.uuid === member)).length;
      return sum + Math.max(0, held - countIn((held > 0 && state.get('instances', uuid)) || {}, pool));
    }, 0);
    return working.length > lingering ? [{ pool, count: working.length - lingering }] : [];
  });
}

/** Returns how many working devices of the pool the node has that no instance needs. */
export function freeDevices(
  state: StateView,
  pool: DevicePool,
  node: string,
  report: LiveNode | undefined,
): number {
  const working = nodeDevices(state, node, report).find((each) => each.pool === pool.name)?.count ?? 0;
  const unusable = pool.members.filter((member) => member.node === node).length - working;
  return Math.max(0, unpromised(state, pool, node, '') - unusable);
}
