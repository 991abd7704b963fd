/**
 * Deals with the guests of this host that have a process but do not run. It resumes those that something
 * other than Skein has paused or that a failed job has left paused, and ends the processes of those that have
 * crashed, so that repair starts them again.
 */
import type { StateView } from '../../../config/api.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { instanceLock } from '../../../ops/engine/guest-effects.ts';
import { resumeDelayS } from '../../../ops/guest-halts.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';
import type { Drivers } from '../../base/host/drivers.ts';

const resume_timeout_ms = 10_000;
const retry_ms = 5_000;
/** A pause by Skein counts as left over when no job has held its instance for this long. */
const left_after_s = 10;

export interface HaltedGuestsDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'now_ms' | 'wall_s'>;
  readonly state: Pick<StateView, 'get' | 'find'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  readonly node_uuid: string;
  readonly boot: number;
  /**
   * Returns null if the node has a valid lease and its state is up to date. Otherwise it returns the reason
   * why not.
   */
  mayStart(): string | null;
  /**
   * Returns whether the guest is paused for fencing, or is reported to the host's supervisor process (the
   * keeper) as paused. Skein pauses a guest in that way when this node's lease expires, and it must not be
   * resumed here.
   */
  isFenced(name: string): boolean;
  /** Has the lease guard resume a guest that Skein has paused, as soon as the fencing rules allow it. */
  resumeWhenSafe(name: string): void;
  /** Ends the process of a guest that has powered off or crashed, in the background. */
  endProcess(driver: HypervisorDriver, uuid: string): void;
}

type Seen = Pick<GuestInfo, 'name' | 'uuid' | 'epoch' | 'halt'> & { readonly state: string };

const isOwnPause = ({ halt }: Seen): boolean => halt === 'skein' || halt === 'migration';

/** Call the returned function with the guests of this host whenever they were listed. It never rejects. */
export function watchHaltedGuests(deps: HaltedGuestsDeps): (guests: readonly Seen[]) => Promise<void> {
  const { env, state } = deps;
  /** The time at which each guest was first seen halted for its current reason. The key is `UUID:HALT`. */
  let since_ms = new Map<string, number>();
  const keyOf = ({ uuid, halt }: Seen): string => `${uuid}:${halt}`;

  /**
   * Returns the guest's instance if this node owns it, its ownership counter (epoch) is still the one with
   * which the guest was started, and it is not migrating. A migration manages its two processes by itself.
   */
  function settledInstance({ uuid, epoch }: Seen): Instance | undefined {
    const instance = state.get('instances', uuid);
    if (instance === undefined || instance.migration !== undefined) return undefined;
    const { owner } = instance;
    return owner.node === deps.node_uuid && owner.boot === deps.boot && owner.epoch === epoch
      ? instance
      : undefined;
  }

  /** Whether a job may still rely on the guest's pause. */
  function isInJob(guest: Seen): boolean {
    if (!isOwnPause(guest)) return false;
    const own = [guest.name, guest.uuid].map(instanceLock);
    return state.find('jobs', 'open').some(({ locks }) => locks.some(({ name }) => own.includes(name)));
  }

  async function endLeftPause(driver: HypervisorDriver, guest: Seen): Promise<void> {
    if (guest.halt === 'migration' && (await driver.migration?.abort(guest.name)) !== 'paused') return;
    if (isDue(guest)) deps.resumeWhenSafe(guest.name);
  }

  function isDue(guest: Seen): boolean {
    const instance = settledInstance(guest);
    if (instance?.admin_state !== 'up' || guest.halt === undefined) return false;
    if (deps.mayStart() !== null || deps.isFenced(guest.name) || isInJob(guest)) return false;
    // This completes a rollback, so it does not depend on the repair policy.
    const delay_s = isOwnPause(guest)
      ? left_after_s
      : resumeDelayS(state, instance, guest.halt, env.wall_s());
    return delay_s !== null && env.now_ms() - (since_ms.get(keyOf(guest)) ?? Infinity) >= delay_s * 1000;
  }

  const next_try_ms = new Map<string, number>();

  async function tend(guest: Seen): Promise<void> {
    const instance = settledInstance(guest);
    const driver = deps.drivers.hypervisors.get(instance?.hypervisor ?? '');
    // Hypervisors without `endHalt` end the process of a halted guest themselves. The process of a guest with
    // mirrored disks is ended by the background task that maintains its mirrors.
    if (instance === undefined || driver?.endHalt === undefined) return;
    if (guest.state === 'shutdown' && !usesDiskGate(instance.disk_template))
      return deps.endProcess(driver, guest.uuid);
    if (!isDue(guest) || env.now_ms() < (next_try_ms.get(keyOf(guest)) ?? 0)) return;
    next_try_ms.set(keyOf(guest), env.now_ms() + retry_ms);
    const about = { guest: guest.name, halt: guest.halt };
    try {
      if (isOwnPause(guest)) {
        env.log('warn', 'resuming a guest that a job has left paused', about);
        // Ending a migration can take long, and must not be started twice.
        next_try_ms.set(keyOf(guest), Number.POSITIVE_INFINITY);
        return await endLeftPause(driver, guest).finally(() =>
          next_try_ms.set(keyOf(guest), env.now_ms() + retry_ms),
        );
      }
      const resumed = driver.endHalt(guest.name, () => isDue(guest));
      if (await within(env.after, resumed, resume_timeout_ms, 'resuming the guest'))
        env.log('warn', 'resumed a guest that Skein had not paused', about);
    } catch (error) {
      env.log('warn', 'cannot resume a guest', { ...about, error: (error as Error).message });
    }
  }

  return async (guests) => {
    const halted = guests.filter(({ halt, state: now }) => halt !== undefined || now === 'shutdown');
    since_ms = new Map(halted.map(keyOf).map((key) => [key, since_ms.get(key) ?? env.now_ms()]));
    for (const guest of halted) if (isInJob(guest)) since_ms.set(keyOf(guest), env.now_ms());
    for (const key of next_try_ms.keys()) if (!since_ms.has(key)) next_try_ms.delete(key);
    await Promise.all(halted.map(tend));
  };
}
