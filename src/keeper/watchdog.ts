/**
 * Decides when the keeper, the host's supervisor process, pets the watchdog timer, which otherwise resets the
 * host (docs/internals/fencing.md, "Rules for the node"). Protected processes, such as HA-managed guests, may
 * run only while the host has a lease from the cluster.
 *
 * Unless HA is disarmed (turned off), the watchdog runs from before the first protected process starts until
 * the last one is proven to be gone. Once the lease and its grace period have expired, it is petted only
 * while every protected process is proven to be frozen.
 *
 * Each pet directly follows a reading of the clock, so a keeper that stalls between the two pets too late at
 * most once. The failover timeout includes a second watchdog timeout for that case.
 */
import type { FenceLease } from './fence-action.ts';
import type { WatchdogDevice, WatchdogFacts } from './watchdog-device.ts';

export interface Guarded {
  /** How many protected processes are not proven to be gone. The keeper passes 0 while HA is disarmed. */
  readonly present: number;
  /** How many of the present processes are being killed, or are not proven to be both paused and frozen. */
  readonly unproven: number;
}

/**
 * `idle` means to stop the watchdog. `starve` means to leave it running without pets, so that it resets the
 * host.
 */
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
  /** Sets a timer, and returns a function that cancels it. */
  readonly after: (delay_ms: number, fn: () => void) => () => void;
  readonly lease: () => FenceLease;
  readonly guarded: () => Guarded;
  readonly log: (message: string, fields?: Record<string, unknown>) => void;
}

/** `tend` runs at least this many times within one timeout of the watchdog. */
const pets = 4;

export class Watchdog {
  readonly #options: WatchdogOptions;
  #runs = false;
  #starves = false;
  #cancel: () => void = () => undefined;
  /** A test is waiting for the watchdog to reset the host, so it must not be petted. */
  #testing = false;

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  get facts(): WatchdogFacts | null {
    return this.#options.device?.facts ?? null;
  }

  /**
   * Starts the watchdog. Call it before a protected process starts.
   * @throws Error if the watchdog cannot be started or is being tested
   */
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

  /**
   * Pets, starves or stops the watchdog. It runs on a timer, and whenever a process starts, freezes or exits.
   */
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

  /**
   * Starts a test: it pets the watchdog once and never again, so that the watchdog resets the host.
   * @throws Error if protected processes exist while HA is armed, or there is no watchdog
   */
  runOut(): void {
    const { device, guarded } = this.#options;
    if (device === null) throw new Error('this host has no usable watchdog');
    if (this.#runs || guarded().present > 0) throw new Error('HA-managed instances are running on this host');
    device.open();
    this.#testing = true;
    device.pet();
  }

  /** Stops the watchdog after a test that failed to reset the host or could not go on. */
  giveUpTest(): void {
    this.#options.device?.stop();
    this.#testing = false;
  }

  /**
   * Pets or stops the watchdog, and only logs a failure. An IPMI controller fails requests while it restarts.
   * That must not end the keeper, and all guests with it.
   */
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
