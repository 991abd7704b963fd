/** The rules of device pools that hold after every command, whichever opcode has planned it. */

import { hypervisorHas } from '../hypervisors/index.ts';
import type { DevicePool, Instance } from '../model.ts';
import { changed, type Transition } from '../projects/changes.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { kindOf } from './addresses.ts';
import { needDevicePool } from './commands.ts';
import { countIn, memberName, usersOf, whyTooFew } from './pools.ts';

function checkMembers(draft: Draft, pool: DevicePool): void {
  const pool_at = new Map<string, string>();
  const others = [...draft.values('device_pools')].filter(({ name }) => name !== pool.name);
  for (const { name, members } of [...others, pool])
    for (const member of members)
      for (const { address } of member.functions) {
        const other = pool_at.get(`${member.node} ${address}`);
        if (other !== undefined)
          refuse(
            'exists',
            `device ${memberName(draft, { ...member, address })} is already in pool ${other}, and can be in only one; remove it there first`,
          );
        pool_at.set(`${member.node} ${address}`, name);
      }
  for (const member of pool.members) {
    draft.node(member.node);
    if (kindOf(member.address) !== pool.kind)
      refuse(
        'invalid',
        `pool ${pool.name} holds ${pool.kind.toUpperCase()} devices, so ${memberName(draft, member)} needs another pool`,
      );
  }
}

function checkUsers(draft: Draft, was: DevicePool, is: DevicePool | undefined): void {
  const removal = (name: string): string => `skein instance modify --device INDEX:remove ${name}`;
  for (const { name, devices = [] } of usersOf(draft, was.name)) {
    if (is === undefined)
      refuse('in-use', `instance ${name} has a device of pool ${was.name}; first run ${removal(name)}`);
    for (const member of was.members)
      if (
        devices.some((one) => one.member === member.uuid) &&
        !is.members.some((one) => one.uuid === member.uuid)
      )
        refuse(
          'in-use',
          `instance ${name} is tied to device ${memberName(draft, member)}; first run ${removal(name)}`,
        );
  }
}

function checkTie(draft: Draft, instance: Instance, pool: DevicePool, uuid: string | undefined): void {
  const member =
    pool.members.find((each) => each.uuid === uuid) ??
    refuse('stale', `the device of ${instance.name} is not in pool ${pool.name}`);
  const name = memberName(draft, member);
  if (member.node !== instance.owner.node)
    refuse(
      'invalid',
      `instance ${instance.name} cannot be on node ${draft.node(instance.owner.node).name} while it is tied to device ${name}`,
    );
  const ties = usersOf(draft, pool.name).flatMap(({ devices = [] }) => devices);
  // The other instance is not named, because it may belong to another project.
  if (ties.filter((device) => device.member === uuid).length > 1)
    refuse('in-use', `device ${name} is already tied to an instance; see skein device list`);
}

function checkInstance(draft: Draft, was: Instance | undefined, instance: Instance): void {
  const { name, devices = [], hypervisor } = instance;
  if (!hypervisorHas(hypervisor, 'passthrough'))
    refuse('invalid', `instance ${name} cannot have devices, because hypervisor ${hypervisor} passes none`);
  if (new Set(devices.map(({ ordinal }) => ordinal)).size < devices.length)
    refuse('invalid', `two devices of ${name} have the same address in the guest`);
  for (const device of devices) {
    const pool = needDevicePool(draft, device.pool);
    if (device.kind !== pool.kind || (device.member !== undefined) !== pool.is_tied)
      refuse('stale', `device pool ${pool.name} has been replaced meanwhile; repeat the command`);
    if (pool.is_tied) checkTie(draft, instance, pool, device.member);
  }
  // A move is never refused for a count. Its new host finds out whether a device is free.
  for (const { pool } of devices) {
    const has_more = countIn(instance, pool) > countIn(was ?? {}, pool);
    const shortage = has_more ? whyTooFew(draft, instance, needDevicePool(draft, pool)) : null;
    if (shortage !== null) refuse('full', shortage);
  }
}

export function enforceDevices(change: Transition): void {
  const { after } = change;
  for (const [was, is] of changed(change, 'device_pools')) {
    if (is !== undefined) checkMembers(after, is);
    if (was !== undefined) checkUsers(after, was, is);
  }
  for (const [was, is] of changed(change, 'instances'))
    if (is?.devices && (is.devices !== was?.devices || is.owner.node !== was.owner.node))
      checkInstance(after, was, is);
}
