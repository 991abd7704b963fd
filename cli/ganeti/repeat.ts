/** Implements `--interval`, which repeats a listing periodically. */
import { type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';

const max_interval_s = 86_400;
const clear_screen = Buffer.from('\u001b[H\u001b[2J');

/**
 * Repeats `print` until Ctrl-C is pressed or `print` fails. On a terminal, the screen is cleared between
 * listings.
 */
export async function repeatEvery(
  { terminal }: Session,
  seconds: string,
  print: () => Promise<ExitStatus>,
): Promise<ExitStatus> {
  const interval_s = Number(seconds);
  if (!(interval_s > 0 && interval_s <= max_interval_s))
    throw usageError(
      `--interval is "${seconds}": expected seconds, more than 0 and at most ${max_interval_s}`,
      '--interval 2',
    );
  for (;;) {
    const status = await print();
    if (status !== exit_status.ok) return status;
    terminal.endWithOutput?.();
    const interrupted = Promise.withResolvers<boolean>();
    const timer = setTimeout(() => interrupted.resolve(false), interval_s * 1000);
    const undo = terminal.onInterrupt(() => interrupted.resolve(true));
    const ends = await interrupted.promise;
    clearTimeout(timer);
    undo();
    if (ends) return exit_status.ok;
    terminal.out(terminal.out_is_tty ? clear_screen : '\n');
  }
}
