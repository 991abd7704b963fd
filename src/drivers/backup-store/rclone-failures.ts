/** Says why rclone has failed, and whether another attempt may succeed. */

import { setTimeout as sleep } from 'node:timers/promises';
import { outputTail } from '../process/run-command.ts';

/** rclone's last message, on one line and without its time. */
export const rcloneSaid = (stderr: string): string =>
  outputTail(stderr.split(/^\d{4}\/\d\d\/\d\d [\d:]{8} /m).at(-1) ?? '', 3).replace(/\s+/g, ' ');

const pause_ms = 1_000;
/**
 * Matches the errors for which a retry does not help: the service has refused the request, or its certificate
 * is wrong.
 */
const refusal =
  /status code: 4(?!08|29)\d\d|\b40[0-4] [A-Z]|not found|does not exist|x509|gave HTTP response/;

/**
 * Returns the number of seconds after which rclone replaces an idle connection: a third of the backup
 * target's timeout, but at least 20.
 */
export const silenceLimitS = (timeout_s: number): number => Math.max(20, Math.floor(timeout_s / 3));

/**
 * Returns a function that waits before the next attempt. It throws its argument if that is a refusal, or if
 * the attempts have used three quarters of `timeout_s`. The caller thus reports the reason before its own
 * timeout expires.
 */
export function retryPauses(timeout_s: number): (error: Error) => Promise<void> {
  const deadline_ms = performance.now() + timeout_s * 750;
  return async (error) => {
    if (refusal.test(error.message) || performance.now() + pause_ms > deadline_ms) throw error;
    await sleep(pause_ms);
  };
}
