/**
 * The rules for devices that are passed through to guests. They are checked against what the simulated
 * kernels do (host/devices.ts).
 * - O41: A device belongs to one guest process at a time.
 * - O42: No guest starts while its devices are still active on another host. They are active until its
 *   process there is gone, also while that is paused, frozen or being killed.
 * - O43: No device is reset, bound or released while a guest has it, or if its host needs it.
 */
import type { SimGuest } from '../host/kernel.ts';

export interface DeviceOracleDeps {
  /** Whether the scenario has a fault that no fencing by time can handle. */
  isUnfenced(): boolean;
  /**
   * Whether this is the known limit of O42: the process was killed but waits for storage, its host has no
   * watchdog, and the instance was given away because of the host's silence alone.
   */
  isBeyondFencing(guest: SimGuest): boolean;
  fail(what: string): void;
}

export class DeviceOracle {
  readonly #deps: DeviceOracleDeps;
  /** The host of each process that has devices. */
  readonly #active = new Map<SimGuest, string>();

  constructor(deps: DeviceOracleDeps) {
    this.#deps = deps;
  }

  started(host: string, started: SimGuest): void {
    const { uuid, name, devices } = started.guest;
    for (const [other, where] of this.#active) {
      if (other.guest.uuid !== uuid || where === host) continue;
      if (!this.#deps.isUnfenced() && !this.#deps.isBeyondFencing(other))
        this.#deps.fail(`O42: ${name} starts on ${host} while its devices are active on ${where}`);
    }
    if (devices !== undefined) this.#active.set(started, host);
  }

  ended(guest: SimGuest): void {
    this.#active.delete(guest);
  }

  given(host: string, address: string, { guest }: SimGuest, holder: SimGuest | null): void {
    if (holder !== null)
      this.#deps.fail(`O41: ${host} gives ${address} to ${guest.name} while ${holder.guest.name} has it`);
  }

  touched(host: string, address: string, verb: string, holder: SimGuest | null, is_needed: boolean): void {
    if (holder !== null) this.#deps.fail(`O43: ${host} ${verb} ${address} while ${holder.guest.name} has it`);
    if (is_needed) this.#deps.fail(`O43: ${host} ${verb} ${address}, which it needs itself`);
  }
}
