/** The commands that change device pools and the devices of instances. enforce.ts checks their results. */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import * as is from '../field-schemas.ts';
import type { DevicePool } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { born, type Draft, touched } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import type { TableReader } from '../store/table-reader.ts';
import * as schemas from './device-schemas.ts';

export function needDevicePool(state: Pick<TableReader, 'get'>, name: string): DevicePool {
  return (
    state.get('device_pools', name) ??
    refuse(
      'not-found',
      `there is no device pool ${shown(name)}; see skein device pool list`,
      because('not-found', { kind: 'device-pool', name }),
    )
  );
}

export const commands = {
  'device-pool-add': command({
    level: 7,
    fields: { pool: schemas.pool },
    apply(draft, { pool, time }): void {
      if (draft.get('device_pools', pool.name) !== undefined)
        refuse(
          'exists',
          `device pool ${pool.name} already exists; to extend it, run skein device pool modify --add NODE:ADDRESS ${pool.name}`,
        );
      draft.checkLimit('device_pools');
      draft.put('device_pools', pool.name, { ...pool, ...born({ time }, pool.uuid) });
    },
  }),
  /** A member that is added replaces the one with its UUID. */
  'device-pool-set': command({
    level: 7,
    fields: { name: is.name, add: schemas.members, remove: z.array(is.id).max(schemas.max_members) },
    apply(draft, { name, add, remove, time }): void {
      const pool = needDevicePool(draft, name);
      const gone = new Set([...remove, ...add.map(({ uuid }) => uuid)]);
      const members = [...pool.members.filter(({ uuid }) => !gone.has(uuid)), ...add];
      if (members.length > schemas.max_members)
        refuse('full', `a device pool can have at most ${schemas.max_members} devices`);
      draft.put('device_pools', name, touched({ ...pool, members }, time));
    },
  }),
  'device-pool-remove': command({
    level: 7,
    fields: { name: is.name },
    apply(draft, { name, time }): void {
      needDevicePool(draft, name);
      draft.delete('device_pools', name);
      // A later pool of the same name must not be granted by accident.
      for (const { device_pools = {}, ...project } of [...draft.values('projects')]) {
        if (!Object.hasOwn(device_pools, name)) continue;
        const { [name]: _revoked, ...left } = device_pools;
        const grants = Object.keys(left).length > 0 && { device_pools: left };
        draft.put('projects', project.name, touched({ ...project, ...grants }, time));
      }
    },
  }),
  /** A host records that one of its devices must not be given to a guest in this boot. */
  'device-withdraw': command({
    level: 7,
    fields: { name: is.name, member: is.id, boot: is.count, reason: is.text },
    apply(draft, { name, member, boot, reason }): void {
      const pool = needDevicePool(draft, name);
      const members = pool.members.map((each) =>
        each.uuid === member ? { ...each, withdrawn: { boot, reason } } : each,
      );
      draft.put('device_pools', name, { ...pool, members });
    },
  }),
  /** Replaces the devices that the instance gets at its next start. */
  'instance-devices': command({
    level: 7,
    fields: { uuid: is.id, devices: schemas.instanceDevices },
    apply(draft, { uuid, devices, time }): void {
      const { devices: _former, ...instance } = draft.instance(uuid);
      draft.put('instances', uuid, touched({ ...instance, ...(devices.length > 0 && { devices }) }, time));
    },
  }),
};

/** Takes a node's devices out of their pools. A host that joins again has a new UUID, its `successor`. */
export function leaveDevicePools(draft: Draft, node: string, successor: string | null, time: number): void {
  for (const pool of [...draft.values('device_pools')]) {
    if (!pool.members.some((member) => member.node === node)) continue;
    const members = pool.members.flatMap((member) => {
      if (member.node !== node) return [member];
      const { withdrawn: _of_former_boot, ...kept } = member;
      return successor === null ? [] : [{ ...kept, node: successor }];
    });
    draft.put('device_pools', pool.name, touched({ ...pool, members }, time));
  }
}
