/**
 * Builds the links that follow the output of a command and point to runbooks, the manual's pages on how to
 * fix a problem.
 */
import { manual_path, runbookLink, runbookOf } from '../../src/text/runbooks.ts';
import type { Session } from '../runtime/session.ts';

/**
 * How long to wait for the agent's status. It is longer than the two seconds that the agent itself waits for
 * a hung hypervisor while it collects the status.
 */
const status_timeout_ms = 3_000;

/**
 * Returns the URL at which this session's node serves the manual, or null if it serves none or does not
 * answer.
 */
export async function manualUrlOf(session: Session): Promise<string | null> {
  const { remote } = session;
  if (remote) return `${remote.last_reached ?? remote.origin}${manual_path}`;
  const status = await session.call('status', {}, { timeout_ms: status_timeout_ms }).catch(() => null);
  return status?.manual_url ?? null;
}

/** Returns a line with a link for each runbook that covers a problem that the command has reported. */
export async function runbookText(session: Session): Promise<string> {
  const found = new Set(session.troubles.flatMap((trouble) => runbookOf(trouble) ?? []));
  if (found.size === 0) return '';
  // The runbook `change-address` applies when the host has lost its IP address. Do not link to the manual on
  // that host then, because nobody could open the URL.
  const manual_url = found.has('change-address') && !session.remote ? null : await manualUrlOf(session);
  return [...found].map((runbook) => `Runbook: ${runbookLink(runbook, manual_url)}\n`).join('');
}
