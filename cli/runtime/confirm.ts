/**
 * Asks for confirmation before a destructive command. Without a terminal and without `--force`, it refuses to
 * continue.
 */

import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { CliError, exit_status } from './exit-status.ts';
import type { Session } from './session.ts';

/**
 * Returns " in cluster NAME" for the prompt. If the local agent cannot give the name, it returns '', because
 * such a host must still be able to leave its cluster.
 */
async function inCluster(session: Session): Promise<string> {
  try {
    return ` in cluster ${await session.clusterName()}`;
  } catch (error) {
    if (session.remote === null && error instanceof ApiCallError) return '';
    throw error;
  }
}

/**
 * Resolves if the user confirms or `force` is true. Otherwise it throws a `CliError` with the exit status 13
 * (declined).
 * @param loss the text that says what will be lost
 * @param flag the option that skips the question
 */
export async function confirm(
  session: Session,
  loss: string,
  force: boolean,
  flag = '--force',
): Promise<void> {
  // Ganeti's programs ask before a dry run too, and scripts may answer that question.
  if (force || (session.is_dry_run && !session.globals.ganeti)) return;
  const { terminal } = session;
  const where = await inCluster(session);
  if (!terminal.stdin_is_tty) {
    throw new CliError(
      `${loss} Nothing was changed${where}: there is no terminal to ask for confirmation.`,
      `the same command with ${flag}`,
      exit_status.declined,
    );
  }
  terminal.err(`${loss}\nContinue${where}? [y/N] `);
  // This is imported only here, so that it does not slow down the start of every command.
  const { createInterface } = await import('node:readline');
  const lines = createInterface({ input: terminal.stdin, terminal: false });
  const answer = await new Promise<string>((resolve) => {
    const undo = terminal.onInterrupt(() => lines.close());
    lines.once('line', (line) => {
      resolve(line.trim().toLowerCase());
      lines.close();
    });
    lines.once('close', () => {
      undo();
      resolve('');
    });
  });
  if (answer !== 'y' && answer !== 'yes') {
    throw new CliError(
      'not confirmed: nothing was changed',
      `answer y, or use ${flag}`,
      exit_status.declined,
    );
  }
}

/** Like {@link confirm}, but asks only in the `gnt-*` programs, whose users expect Ganeti's question. */
export function confirmAsGaneti(session: Session, loss: string, force = false, flag?: string): Promise<void> {
  return confirm(session, loss, force || !session.globals.ganeti, flag);
}
