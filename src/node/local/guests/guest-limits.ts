/**
 * Applies the currently configured disk and NIC limits to running guests, whether the limits were changed on
 * the device itself or in a setting that it inherits.
 */
import type { StateView } from '../../../config/api.ts';
import type { Instance } from '../../../config/model.ts';
import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { limitsOfDisk, nicSpecs } from './guest-spec.ts';

const retry_ms = 10_000;

export interface GuestLimitsDeps {
  readonly env: Pick<Env, 'log' | 'now_ms'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  readonly node_uuid: string;
  /** Returns null if this node has a valid lease, which means that its state is up to date. */
  mayStart(): string | null;
}

type Seen = Pick<GuestInfo, 'name' | 'uuid' | 'epoch'> & { readonly state: string };

interface Followed {
  /**
   * The guest's epoch (which changes with its owner) and the limits that the hypervisor last confirmed, as
   * JSON. They are compared with the wanted ones to skip needless calls.
   */
  applied: string;
  /** The earliest time for the next attempt. It is infinite while a call is in progress. */
  next_ms: number;
}

/** How to read and apply the limits for one kind of device (disks or NICs). */
interface Devices<Limits> {
  readonly name: string;
  /** Returns the configured limits, as pairs of a device's UUID and its limits. */
  limitsOf(instance: Instance): readonly (readonly [string, Limits])[];
  apply(
    driver: HypervisorDriver,
    guest: string,
    limits: ReadonlyMap<string, Limits>,
  ): Promise<void> | undefined;
}

type Follow = (guests: readonly Seen[]) => Promise<unknown>;

/** Call the returned function with the guests of this host whenever they were listed. It never rejects. */
export function followGuestLimits(deps: GuestLimitsDeps): Follow {
  const { state, node_uuid } = deps;
  const disks = followLimits(deps, {
    name: 'disks',
    limitsOf: (instance) =>
      instance.disks.map((disk) => [disk, limitsOfDisk(state, disk, node_uuid)] as const),
    apply: (driver, guest, limits) => driver.limitDisks?.(guest, limits),
  });
  const nics = followLimits(deps, {
    name: 'NICs',
    limitsOf: (instance) =>
      nicSpecs(state, instance, node_uuid).map(({ uuid, rates }) => [uuid, rates] as const),
    apply: (driver, guest, rates) => driver.limitNics?.(guest, rates),
  });
  return (guests) => Promise.all([disks(guests), nics(guests)]);
}

function followLimits<Limits>(deps: GuestLimitsDeps, devices: Devices<Limits>): Follow {
  const { env, state, node_uuid } = deps;
  const followed = new Map<string, Followed>();

  async function follow({ name, uuid, epoch }: Seen): Promise<void> {
    const instance = state.get('instances', uuid);
    const driver = deps.drivers.hypervisors.get(instance?.hypervisor ?? '');
    if (!driver || instance?.owner.node !== node_uuid || instance.migration !== undefined) return;
    const limits = devices.limitsOf(instance);
    const wanted = JSON.stringify([epoch, limits]);
    const memory = followed.get(uuid) ?? { applied: '', next_ms: 0 };
    followed.set(uuid, memory);
    if (limits.length === 0 || memory.applied === wanted || env.now_ms() < memory.next_ms) return;
    memory.applied = '';
    memory.next_ms = Number.POSITIVE_INFINITY;
    try {
      await devices.apply(driver, name, new Map(limits));
      memory.applied = wanted;
      memory.next_ms = 0;
    } catch (error) {
      env.log('warn', `cannot set the limits of a guest's ${devices.name}`, {
        guest: name,
        error: (error as Error).message,
      });
      memory.next_ms = env.now_ms() + retry_ms;
    }
  }

  return async (guests) => {
    const running = guests.filter((guest) => guest.state === 'running');
    const uuids = new Set(running.map(({ uuid }) => uuid));
    for (const uuid of followed.keys()) if (!uuids.has(uuid)) followed.delete(uuid);
    if (deps.mayStart() === null) await Promise.all(running.map(follow));
  };
}
