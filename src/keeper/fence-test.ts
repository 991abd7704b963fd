/**
 * Proves that the watchdog timer resets this host in time (`skein node fence-test`). The keeper, the host's
 * supervisor process, pets the watchdog (restarts its countdown) once. It then keeps writing the elapsed time
 * to disk until the host is reset. The next boot reads the last value. If that value is not close to the
 * watchdog's timeout, as after a manual reboot, the test proves nothing.
 */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { sleep } from '../runtime/sleep.ts';
import { writeWhole } from './keeper-file.ts';
import { timers } from './timers.ts';
import type { Watchdog } from './watchdog.ts';
import type { WatchdogFacts } from './watchdog-device.ts';

export interface FenceTest extends Pick<WatchdogFacts, 'identity' | 'timeout_ms'> {
  /** The value of the node's boot counter when the test ran. */
  readonly boot: number;
  /**
   * The last recorded time since the pet. The reset came at most {@link stamp_ms} and one disk write later.
   */
  readonly lived_ms: number;
}

const stamp_ms = 100;
/** The reset may come this much too early, because some drivers count in whole seconds. */
const early_ms = 1_000;
/**
 * The reset may come this much too late. The failover timeout includes two watchdog timeouts, and its default
 * margin covers twice this delay. With a slower watchdog, a guest could fail over while it still runs here.
 */
const late_ms = 1_000;
/** The test fails if the host is still up after twice the watchdog's timeout plus this time. */
const grace_ms = 3_000;

const fileOf = (data_dir: string) => join(data_dir, 'fence-test.json');

interface Tested {
  readonly watchdog: Watchdog;
  readonly boot: number;
  readonly now_ms: () => number;
}

/** Never resolves: the host is reset, or this rejects. */
export function runFenceTest(options: Tested & { readonly data_dir: string }): Promise<never> {
  const path = fileOf(options.data_dir);
  return timeReset(
    options,
    (ms) => sleep(timers, ms),
    (test) => (test === null ? rmSync(path, { force: true }) : writeWhole(path, test)),
  );
}

/**
 * Implements {@link runFenceTest} with a replaceable timer and storage.
 * @param keep stores the record durably for the next boot, or deletes it if given null
 */
export async function timeReset(
  { watchdog, boot, now_ms }: Tested,
  sleep: (ms: number) => Promise<void>,
  keep: (test: FenceTest | null) => void,
): Promise<never> {
  const { facts } = watchdog;
  if (facts === null) throw new Error('this host has no usable watchdog');
  const { identity, timeout_ms } = facts;
  const note = (lived_ms: number) => keep({ identity, timeout_ms, boot, lived_ms });
  // `runOut` may refuse the test, so it comes before the result of the previous test is overwritten.
  watchdog.runOut();
  const since_ms = now_ms();
  try {
    note(0);
  } catch (error) {
    // Without a record the reset would prove nothing, so it is canceled.
    watchdog.giveUpTest();
    throw error;
  }
  for (;;) {
    await sleep(stamp_ms);
    const lived_ms = Math.round(now_ms() - since_ms);
    if (lived_ms > 2 * timeout_ms + grace_ms) {
      watchdog.giveUpTest();
      keep(null);
      throw new Error(
        `the watchdog (${identity}) did not reset this host within ${(lived_ms / 1000).toFixed(1)} s; its timeout is ${timeout_ms / 1000} s`,
      );
    }
    note(lived_ms);
  }
}

/** Returns the result of the last test, or null unless it proves that the watchdog reset the host in time. */
export function readFenceTest(data_dir: string, boot: number): FenceTest | null {
  let found: FenceTest;
  try {
    found = JSON.parse(readFileSync(fileOf(data_dir), 'utf8')) as FenceTest;
  } catch (error) {
    // A missing or damaged file is treated as if no test had run.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' || error instanceof SyntaxError) return null;
    throw error;
  }
  return asProof(found, boot);
}

/**
 * Returns the record if it is from an earlier boot and the reset came close to the timeout, and otherwise
 * null.
 */
export function asProof(found: FenceTest, boot: number): FenceTest | null {
  const late_by_ms = found.lived_ms - found.timeout_ms;
  return found.boot < boot && late_by_ms >= -early_ms && late_by_ms <= late_ms ? found : null;
}
