/**
 * Asks before something is lost. Without a terminal and without --force it refuses: silence is no consent.
 */

import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { CliError, exit_status } from './exit-status.ts';
import type { Session } from './session.ts';

/** A host whose agent cannot tell the name must still be able to leave its cluster. */
async function inCluster(session: Session): Promise<string> {
  try {
    return ` in cluster ${await session.clusterName()}`;
  } catch (error) {
    if (session.remote === null && error instanceof ApiCallError) return '';
    throw error;
  }
}

/**
 * Resolves when the user said yes (or `force`); throws status 13 otherwise. `loss` names what will be lost.
 * @param flag the option that spares the question
 */
export async function confirm(
  session: Session,
  loss: string,
  force: boolean,
  flag = '--force',
): Promise<void> {
  if (force) return;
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
  // Loaded when needed: every command would pay for it.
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

/** {@link confirm} in Ganeti's programs alone, whose users count on the question. */
export function confirmAsGaneti(session: Session, loss: string, force = false, flag?: string): Promise<void> {
  return confirm(session, loss, force || !session.globals.ganeti, flag);
}
