/**
 * The proof that the watchdog resets this host, and within what time (`skein node fence-test`): it is petted once and
 * never again, and how long the host has lived since is written down, durably, until it lives no more. The next boot
 * reads it. A host that is switched off or rebooted by somebody else meanwhile has not lived for W, and proves nothing.
 */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { sleep } from '../runtime/sleep.ts';
import { writeWhole } from './keeper-file.ts';
import { timers } from './timers.ts';
import type { Watchdog } from './watchdog.ts';
import type { WatchdogFacts } from './watchdog-device.ts';

export interface FenceTest extends Pick<WatchdogFacts, 'identity' | 'timeout_ms'> {
  /** The boot that it ended. */
  readonly boot: number;
  /** The host lived for so long after the last pet, and no more than {@link stamp_ms} and one write longer. */
  readonly lived_ms: number;
}

const stamp_ms = 100;
/** A driver that counts in whole seconds may be early by one. */
const early_ms = 1_000;
/** One that takes longer than it says makes T too short; this much, twice, the default G has room for. */
const late_ms = 1_000;
/** The host should be down after W; this long after two of them it is not going to be. */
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

/** {@link runFenceTest} with any timer and disk. @param keep durably, for the next boot; null: nothing */
export async function timeReset(
  { watchdog, boot, now_ms }: Tested,
  sleep: (ms: number) => Promise<void>,
  keep: (test: FenceTest | null) => void,
): Promise<never> {
  const { facts } = watchdog;
  if (facts === null) throw new Error('this host has no usable watchdog');
  const { identity, timeout_ms } = facts;
  const note = (lived_ms: number) => keep({ identity, timeout_ms, boot, lived_ms });
  // First: a test that is refused leaves the former proof.
  watchdog.runOut();
  const since_ms = now_ms();
  try {
    note(0);
  } catch (error) {
    // No reset that could prove nothing.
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

/** null: there was none, or it was not the watchdog that ended that boot, or not in time. */
export function readFenceTest(data_dir: string, boot: number): FenceTest | null {
  let found: FenceTest;
  try {
    found = JSON.parse(readFileSync(fileOf(data_dir), 'utf8')) as FenceTest;
  } catch (error) {
    // What cannot be read proves nothing.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' || error instanceof SyntaxError) return null;
    throw error;
  }
  return asProof(found, boot);
}

/** What a test has kept, if it proves the watchdog to this boot; else null. */
export function asProof(found: FenceTest, boot: number): FenceTest | null {
  const late_by_ms = found.lived_ms - found.timeout_ms;
  return found.boot < boot && late_by_ms >= -early_ms && late_by_ms <= late_ms ? found : null;
}
