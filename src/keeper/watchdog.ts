/**
 * When the keeper keeps the host's watchdog from resetting it (docs/internals/fencing.md, "Rules for the node"). Guarantees: it runs from
 * before the first protected process until the last one is proven gone, and never else; from L + K on it is petted only
 * while every protected process is proven to stand still. Each pet follows a look at the clock with nothing in between,
 * so that a keeper that stood still pets at most once, late: hence the second W in T.
 */
import type { FenceLease } from './fence-action.ts';
import type { WatchdogDevice, WatchdogFacts } from './watchdog-device.ts';

export interface Guarded {
  /** Protected processes that are not proven gone. */
  readonly present: number;
  /** Of those, the ones that are not proven to stand still. */
  readonly unproven: number;
}

/** `idle`: it is stopped. `starve`: it runs, and is left to reset the host. */
export function watchdogAction(
  now_ms: number,
  lease: FenceLease,
  guarded: Guarded,
): 'idle' | 'pet' | 'starve' {
  if (guarded.present === 0) return 'idle';
  return now_ms < lease.deadline_ms + lease.guard_slack_ms || guarded.unproven === 0 ? 'pet' : 'starve';
}

export interface WatchdogOptions {
  readonly device: WatchdogDevice | null;
  readonly now_ms: () => number;
  /** Sets a timer; answers what cancels it. */
  readonly after: (delay_ms: number, fn: () => void) => () => void;
  readonly lease: () => FenceLease;
  readonly guarded: () => Guarded;
  readonly log: (message: string, fields?: Record<string, unknown>) => void;
}

/** Pets within one W. */
const pets = 4;

export class Watchdog {
  readonly #options: WatchdogOptions;
  #runs = false;
  #starves = false;
  #cancel: () => void = () => undefined;
  /** A test wants it to run out. */
  #testing = false;

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  get facts(): WatchdogFacts | null {
    return this.#options.device?.facts ?? null;
  }

  /** Before a protected process is started. @throws Error when it cannot be watched over. */
  begin(): void {
    const { device } = this.#options;
    if (device === null || this.#runs) return;
    if (this.#testing) throw new Error('the watchdog is being tested: this host is about to be reset');
    try {
      device.open();
      device.pet();
    } catch (error) {
      this.#try('stop');
      throw new Error(
        `cannot start the watchdog, which HA-managed instances need: ${(error as Error).message}; free it, or start skeind with SKEIN_WATCHDOG=none`,
      );
    }
    this.#runs = true;
    this.#wait();
  }

  /** Something was started, frozen, ended; or time has passed. */
  tend(): void {
    if (!this.#runs || this.#testing) return;
    const { now_ms, lease, guarded, device, log } = this.#options;
    const found = guarded();
    const action = watchdogAction(now_ms(), lease(), found);
    if (action === 'idle') {
      this.#try('stop');
      this.#runs = false;
      this.#starves = false;
      this.#cancel();
      return;
    }
    if (action === 'pet') this.#try('pet');
    this.#wait();
    if (action === 'starve' && !this.#starves)
      log(
        'the lease has expired and guests are not proven to be paused; letting the watchdog reset this host',
        {
          unproven: found.unproven,
          timeout_ms: device?.facts.timeout_ms,
        },
      );
    this.#starves = action === 'starve';
  }

  /** Pets once and never again: a host that is reset now was reset by it. @throws Error while something is guarded */
  runOut(): void {
    const { device, guarded } = this.#options;
    if (device === null) throw new Error('this host has no usable watchdog');
    if (this.#runs || guarded().present > 0) throw new Error('HA-managed instances are running on this host');
    device.open();
    this.#testing = true;
    device.pet();
  }

  /** The host lives on although it should have been reset. */
  giveUpTest(): void {
    this.#options.device?.stop();
    this.#testing = false;
  }

  /** An IPMI controller fails requests while it restarts. That must not end the keeper, and all guests with it. */
  #try(action: 'pet' | 'stop'): void {
    try {
      this.#options.device?.[action]();
    } catch (error) {
      this.#options.log('the watchdog did not answer, and may reset this host', {
        action,
        error: (error as Error).message,
      });
    }
  }

  #wait(): void {
    this.#cancel();
    this.#cancel = this.#options.after((this.facts?.timeout_ms ?? 0) / pets, () => this.tend());
  }
}
