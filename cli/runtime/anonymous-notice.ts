/** Warns an administrator who grants rights if the cluster can be read without authentication. */
import type { Session } from './session.ts';

export async function noteAnonymousReading(session: Session): Promise<void> {
  // The caller has already added the user, token or login source, so a failed query must not fail the
  // command.
  const [cluster] = await session.query('cluster', [], false, ['require_authentication']).catch(() => []);
  if (cluster === undefined || cluster['require_authentication'] === true) return;
  session.terminal.err(
    'Note: the cluster does not require authentication for reading, so limited rights hide no nodes, instances or jobs.\n' +
      'To require it: skein cluster modify --require-authentication yes\n',
  );
}
