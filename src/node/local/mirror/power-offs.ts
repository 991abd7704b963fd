/**
 * Ends the process of a mirrored guest that has powered itself off, and of any guest that has crashed. The
 * process is kept alive until then so that it can report the state of the replicas, which spares the next
 * start a comparison (clean-stop.ts).
 */
import type { GuestCrash, GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { recordCleanStop } from './clean-stop.ts';

export async function endPoweredOff(
  world: ActionWorld,
  driver: HypervisorDriver,
  guest: GuestInfo,
): Promise<void> {
  const replicas = await world.generations.aroundStop(guest.uuid, () => driver.stop(guest.name, 0, true));
  // Record nothing during a migration, because its target may still take over the disks.
  if (!world.state.get('instances', guest.uuid)?.migration) await recordCleanStop(world, guest, replicas);
}

/**
 * Runs {@link endPoweredOff} in the background, but never at the same time as a job step that starts or stops
 * the same guest.
 */
export class PowerOffs {
  readonly #onPowerOff: (uuid: string, crash?: GuestCrash) => void;
  readonly #ending = new Map<string, Promise<void>>();
  readonly #steps: string[] = [];

  /** @param onPowerOff Is called before the process is killed. */
  constructor(onPowerOff: (uuid: string, crash?: GuestCrash) => void) {
    this.#onPowerOff = onPowerOff;
  }

  /** The UUIDs of the instances that are being started or stopped. A stop outlasts the guest's process. */
  get changing(): readonly string[] {
    return [...this.#steps, ...this.#ending.keys()];
  }

  /** Call it whenever the guest is listed as powered off. */
  noticed(world: ActionWorld, driver: HypervisorDriver, uuid: string): void {
    if (this.#ending.has(uuid) || this.#steps.includes(uuid)) return;
    const ended = this.#end(world, driver, uuid)
      .catch(({ message }: Error) =>
        world.env.log('warn', 'cannot end a guest that has powered off', { instance: uuid, error: message }),
      )
      .finally(() => this.#ending.delete(uuid));
    this.#ending.set(uuid, ended);
  }

  async #end(world: ActionWorld, driver: HypervisorDriver, uuid: string): Promise<void> {
    // The guest may have been started again since the caller listed it.
    const guest = (await driver.list()).find((each) => each.uuid === uuid);
    if (guest?.state !== 'shutdown') return;
    this.#onPowerOff(uuid, guest.crash);
    await endPoweredOff(world, driver, guest);
  }

  /**
   * Runs a job step that starts or stops the guest, and suspends the background handling of that guest during
   * the step. Steps do not wait for each other, because a forced stop must overtake a slow one.
   */
  async leaveTo<T>(uuid: string, step: () => Promise<T>): Promise<T> {
    this.#steps.push(uuid);
    try {
      if (this.#ending.has(uuid)) await this.#ending.get(uuid);
      return await step();
    } finally {
      this.#steps.splice(this.#steps.indexOf(uuid), 1);
    }
  }
}
