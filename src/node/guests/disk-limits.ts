/** Gives running guests the I/O limits that the configuration has now, whether a disk, its group or the cluster changed. */
import type { StateView } from '../../config/api.ts';
import type { GuestInfo } from '../../drivers/hypervisor/types.ts';
import type { Drivers } from '../host/drivers.ts';
import type { Env } from '../host/env.ts';
import { limitsOfDisk } from './guest-spec.ts';

const retry_ms = 10_000;

export interface DiskLimitsDeps {
  readonly env: Pick<Env, 'log' | 'now_ms'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  readonly node_uuid: string;
  /** null if this node has a valid lease, so that its state is current. */
  mayStart(): string | null;
}

type Seen = Pick<GuestInfo, 'name' | 'uuid' | 'epoch'> & { readonly state: string };

interface Followed {
  /** The epoch and the limits that the hypervisor last confirmed. */
  applied: string;
  /** Infinite while a call is in progress. */
  next_ms: number;
}

/** Call the returned function with the guests of this host whenever they were listed. It never rejects. */
export function followDiskLimits(deps: DiskLimitsDeps): (guests: readonly Seen[]) => Promise<void> {
  const { env, state, node_uuid } = deps;
  const followed = new Map<string, Followed>();

  async function follow({ name, uuid, epoch }: Seen): Promise<void> {
    const instance = state.get('instances', uuid);
    const driver = deps.drivers.hypervisors.get(instance?.hypervisor ?? '');
    if (!driver?.limitDisks || instance?.owner.node !== node_uuid || instance.migration !== undefined) return;
    const limits = instance.disks.map((disk) => [disk, limitsOfDisk(state, disk, node_uuid)] as const);
    const wanted = JSON.stringify([epoch, limits]);
    const memory = followed.get(uuid) ?? { applied: '', next_ms: 0 };
    followed.set(uuid, memory);
    if (limits.length === 0 || memory.applied === wanted || env.now_ms() < memory.next_ms) return;
    memory.applied = '';
    memory.next_ms = Number.POSITIVE_INFINITY;
    try {
      await driver.limitDisks(name, new Map(limits));
      memory.applied = wanted;
      memory.next_ms = 0;
    } catch (error) {
      env.log('warn', "cannot set the limits of a guest's disks", {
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
