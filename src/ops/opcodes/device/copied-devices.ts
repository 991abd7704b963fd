/** Decides which devices a clone, a restored instance or a standby gets. Only their pools were saved. */

import type { StateView } from '../../../config/api.ts';
import type { SavedDevice } from '../../../config/devices/device-schemas.ts';
import { countIn, deviceQuota, projectDevices, unpromised } from '../../../config/devices/pools.ts';
import type { DevicePool, Instance, InstanceDevice } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { freeDevices } from '../../planning/device-view.ts';
import { isLost, needNode } from '../common/lookup.ts';
import type { CreateSettings } from '../instance/create/create-params.ts';
import type { DeviceChange } from './device-params.ts';
import { changeDevices } from './instance-devices.ts';

/**
 * Returns the saved devices that a copy of an instance can get. It never gets a tied device, which may hold
 * another guest's data, and a missing or full pool must not keep anybody from restoring a backup.
 * @param available Returns how many devices of the pool the copy may take.
 */
function devicesForCopy(
  state: StateView,
  saved: readonly SavedDevice[],
  available: (pool: DevicePool) => number,
): readonly InstanceDevice[] {
  // A backup is untrusted, and may have one ordinal twice.
  const devices = [...new Map(saved.map((device) => [device.ordinal, device])).values()];
  return devices.filter((device) => {
    const pool = state.get('device_pools', device.pool);
    return pool?.kind === device.kind && !pool.is_tied && available(pool) >= countIn({ devices }, pool.name);
  });
}

/** Returns the devices of a new instance: those of the request, or else those of its original. */
export function devicesOfNew(
  { state, ports }: Pick<RunContext, 'state' | 'ports'>,
  given: Pick<
    CreateSettings,
    'skein_devices' | 'machine' | 'pnode' | 'project' | 'is_test_copy' | 'rehearsal'
  >,
): readonly InstanceDevice[] {
  const named = given.pnode === null ? null : needNode(state, given.pnode);
  const changes = (given.skein_devices ?? []).map((wanted): DeviceChange => ['add', -1, wanted]);
  if (changes.length > 0) return changeDevices(state, [], changes, named?.uuid ?? null);
  const saved = given.machine?.devices;
  // A test must not take a spare, and a passed NIC would connect it to the real network.
  if (saved === undefined || given.is_test_copy || given.rehearsal) return [];
  const project = state.get('projects', given.project ?? '');
  const granted = (pool: string): number =>
    project ? (deviceQuota(project, pool) ?? 0) - projectDevices(state, project.name, pool) : Infinity;
  const nodes = named
    ? [named]
    : state.list('nodes').filter((node) => !isLost(node) && !node.drained && !node.offline);
  return nodes
    .map(({ uuid: node }) =>
      devicesForCopy(state, saved, (pool) =>
        Math.min(granted(pool.name), freeDevices(state, pool, node, ports.live(node))),
      ),
    )
    .reduce((best, other) => (other.length > best.length ? other : best), []);
}

/** A former primary keeps its tied devices for the day on which it takes over again. */
export function devicesOfStandby(
  state: StateView,
  { uuid, owner, devices = [] }: Instance,
  saved: readonly SavedDevice[] = [],
): readonly InstanceDevice[] {
  const copied = devicesForCopy(state, saved, (pool) => unpromised(state, pool, owner.node, uuid));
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
