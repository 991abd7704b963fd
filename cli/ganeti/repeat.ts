/** `--interval`: the same listing again and again. */
import { type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';

const most_s = 86_400;
const clear_screen = Buffer.from('\u001b[H\u001b[2J');

/** Until Ctrl-C, or until `print` fails. On a terminal each takes the place of the last. */
export async function repeatEvery(
  { terminal }: Session,
  seconds: string,
  print: () => Promise<ExitStatus>,
): Promise<ExitStatus> {
  const interval_s = Number(seconds);
  if (!(interval_s > 0 && interval_s <= most_s))
    throw usageError(
      `--interval is "${seconds}": expected seconds, more than 0 and at most ${most_s}`,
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
