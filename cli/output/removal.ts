/** The outcome of a command that deletes something without a job. */
import type { Session } from '../runtime/session.ts';

/** Like the last line of a job, it goes to standard error, so the output that scripts read stays the same. */
export function tellRemoval({ globals, terminal }: Session, text: string): void {
  if (!globals.json && !globals.ganeti) terminal.err(`${text}\n`);
}
