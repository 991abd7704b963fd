/** Tells the user that a command has deleted something without a job. */
import type { Session } from '../runtime/session.ts';

/**
 * The text goes to standard error, like the last line of a job, so that it does not affect the output that
 * scripts read.
 */
export function tellRemoval({ globals, terminal }: Session, text: string): void {
  if (!globals.json && !globals.ganeti) terminal.err(`${text}\n`);
}
