/** Decides which devices a clone, a restored instance or a standby gets. Only their pools were saved. */

import type { StateView } from '../../../config/api.ts';
import type { SavedDevice } from '../../../config/devices/device-schemas.ts';
import { countIn, unpromised } from '../../../config/devices/pools.ts';
import type { Instance, InstanceDevice } from '../../../config/model.ts';
import { needNode } from '../common/lookup.ts';
import type { CreateSettings } from '../instance/create/create-params.ts';
import type { DeviceChange } from './device-params.ts';
import { changeDevices } from './instance-devices.ts';

/**
 * Returns the saved devices that a copy of an instance can get. It never gets a tied device, which may hold
 * another guest's data, and a missing or full pool must not keep anybody from restoring a backup.
 * @param node The UUID of the copy's node, or null if any node will do.
 */
function devicesForCopy(
  state: StateView,
  saved: readonly SavedDevice[],
  node: string | null,
  instance: string,
): readonly InstanceDevice[] {
  const distinct = [...new Map(saved.map((device) => [device.ordinal, device])).values()];
  const possibleOn = (uuid: string): readonly InstanceDevice[] =>
    distinct.filter((device) => {
      const pool = state.get('device_pools', device.pool);
      if (pool?.kind !== device.kind || pool.is_tied) return false;
      return unpromised(state, pool, uuid, instance) >= countIn({ devices: distinct }, pool.name);
    });
  if (distinct.length === 0) return [];
  const choices = (node === null ? state.list('nodes').map(({ uuid }) => uuid) : [node]).map(possibleOn);
  return choices.reduce((best, other) => (other.length > best.length ? other : best), []);
}

/** Returns the devices of a new instance: those of the request, or else those of its original. */
export function devicesOfNew(
  state: StateView,
  given: Pick<
    CreateSettings,
    'skein_devices' | 'machine' | 'pnode' | 'project' | 'is_test_copy' | 'rehearsal'
  >,
  uuid: string,
): readonly InstanceDevice[] {
  const node = given.pnode === null ? null : needNode(state, given.pnode).uuid;
  const changes = (given.skein_devices ?? []).map((wanted): DeviceChange => ['add', -1, wanted]);
  if (changes.length > 0) return changeDevices(state, [], changes, node);
  // A test must not take a spare, and a passed NIC would connect it to the real network.
  if (given.is_test_copy || given.rehearsal) return [];
  const project = state.get('projects', given.project ?? '');
  const granted = (given.machine?.devices ?? []).filter(
    ({ pool }) => project === undefined || Object.hasOwn(project.device_pools ?? {}, pool),
  );
  return devicesForCopy(state, granted, node, uuid);
}

/** A former primary keeps its tied devices for the day on which it takes over again. */
export function devicesOfStandby(
  state: StateView,
  { uuid, owner, devices = [] }: Instance,
  saved: readonly SavedDevice[] = [],
): readonly InstanceDevice[] {
  const copied = devicesForCopy(state, saved, owner.node, uuid);
  const tied = devices.filter(
    ({ member, ordinal }) => member !== undefined && !copied.some((device) => device.ordinal === ordinal),
  );
  return [...copied, ...tied].sort((a, b) => a.ordinal - b.ordinal);
}

/** Returns a warning for each pool of which a copy lacks the devices that its original has. */
export function leftOutDevices(
  state: StateView,
  saved: readonly SavedDevice[] | undefined,
  copy: Pick<Instance, 'name' | 'devices'>,
): readonly string[] {
  const lacking = new Set(saved?.map(({ pool }) => pool).filter((pool) => countIn(copy, pool) === 0));
  return [...lacking].map((name) => {
    const pool = state.get('device_pools', name);
    const why = pool
      ? pool.is_tied
        ? 'its devices are tied'
        : 'too few are available to it'
      : 'it does not exist here';
    return `it gets no device of pool ${name} as its original does, because ${why}; to add one, run skein instance modify --device add:pool=${name} ${copy.name}`;
  });
}
