/**
 * `skein __complete KIND`: prints the names of all objects of a kind, one per line, for shell completion. It
 * answers quickly or prints nothing, because a shell that hangs is worse than a missing completion. It prints
 * no error messages.
 */
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { isPlainWord, oneLine } from '../../src/text/escape.ts';
import { osNames } from '../commands/storage/os.ts';
import { CliError } from '../runtime/exit-status.ts';
import { labNodeNames } from '../runtime/locate-agent.ts';
import type { Register } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { type NameKind, name_kinds } from './command-tree.ts';

const timeout_ms = 1_500;

async function namesOf(session: Session, kind: NameKind): Promise<readonly string[]> {
  if (kind === 'labnode') return labNodeNames(session.terminal.cwd, session.terminal.env);
  const client = await session.connect();
  if (kind === 'pool') {
    // Unlike the list of pools with their space, this needs no answer from any storage, and members may ask.
    const { pools = [] } = await client.call('instance.choices', {}, { timeout_ms });
    return pools.map(({ name }) => name);
  }
  const answer = await client.call(
    'query',
    { resource: kind, names: [], stale: true },
    { timeout_ms: timeout_ms },
  );
  return answer.rows.flatMap((row) =>
    kind === 'os' ? osNames(row) : [String(kind === 'job' ? row.id : row.name)],
  );
}

export const register: Register = (program, wrap) => {
  program
    .command('__complete', { hidden: true })
    .argument('<kind>')
    .option('--all', 'also names that need quoting; older completion scripts would expand them')
    .action(
      wrap(async (session, kind: string, { all = false }: { readonly all?: boolean }) => {
        const known = name_kinds.find((name) => name === kind);
        if (!known) return;
        try {
          const names = await namesOf(session, known);
          session.printLines(names.filter((name) => (all ? name === oneLine(name) : isPlainWord(name))));
        } catch (error) {
          // Without an agent, no names are printed. The user gets no completion, and the real command will
          // report the reason.
          if (!(error instanceof ApiCallError || error instanceof CliError)) throw error;
        }
      }),
    );
};
