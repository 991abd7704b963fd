/** `skein storage`: the storage pools, and the external storage providers that the nodes have. */

import { formatSize } from '../../options/sizes.ts';
import {
  addListFields,
  addListOptions,
  hasFreeLayout,
  type ListOptions,
  parseUnit,
  printList,
} from '../../output/list.ts';
import { printDiagnosis, printProviders } from '../../output/providers.ts';
import { type Column, formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addPoolCommands } from './pool.ts';

const pool_columns = ['Type', 'Node', 'Location', 'Size', 'Free', 'Problem'].map(
  (title): Column => ({ title, align: title === 'Size' || title === 'Free' ? 'right' : 'left' }),
);

async function listPools(session: Session, { headers, separator, units }: ListOptions): Promise<void> {
  const unit = parseUnit(units, separator !== undefined);
  const { pools } = await session.call('storage.pools', {});
  if (session.globals.json) return session.printJson(pools);
  const size = (mib: number | null): string => (mib === null ? '?' : formatSize(mib, unit));
  const rows = pools.map(({ type, node, location, total_mib, free_mib, problem }) => [
    type,
    node ?? '(shared)',
    location,
    size(total_mib),
    size(free_mib),
    problem ?? '-',
  ]);
  session.printLines(formatTable(pool_columns, rows, { headers, separator: separator ?? null }));
}

/** Scripts get only the providers. A person who types the bare command is usually looking for the pools. */
async function listProviders(session: Session, names: string[], options: ListOptions): Promise<ExitStatus> {
  if (
    hasFreeLayout(session, options) &&
    names.length === 0 &&
    options.output === undefined &&
    !options.stale
  ) {
    await listPools(session, options);
    session.print('\nExternal providers:');
  }
  return printList(session, 'extstorage', names, options);
}

export const register: Register = (program, wrap) => {
  const storage = program
    .command('storage')
    .description('manage storage pools, and show external storage providers');
  const pool = storage.command('pool').description('manage named storage pools');
  addPoolCommands(pool, wrap);
  addExamples(storage.command('pools'), 'skein storage pools')
    .description('list the storage pools of all nodes, with their free space')
    .option('--no-headers', 'do not print column headers')
    .option('--separator <text>', 'separate the columns with this text instead of aligning them')
    .option('--units <unit>', 'unit of sizes: h (human-readable), m, g or t')
    .action(wrap(listPools));
  addListOptions(addExamples(storage.command('list'), 'skein storage list'))
    .description('list the external providers and their free space; on a terminal, also the pools')
    .argument('[providers...]')
    .action(wrap(listProviders));
  addListFields(storage, wrap, 'extstorage');
  addExamples(storage.command('info'), 'skein storage info loopfile')
    .alias('show')
    .description('show the parameters of providers, and the node groups that can use them')
    .argument('[providers...]')
    .action(
      wrap(async (session, names: string[]) => {
        const [missing] = await printProviders(session, names);
        if (missing !== undefined)
          throw new CliError(`there is no storage provider "${missing}"`, 'skein storage list');
      }),
    );
  addExamples(storage.command('diagnose'), 'skein storage diagnose')
    .description('show which nodes have which providers, and why a provider is invalid')
    .action(wrap((session) => printDiagnosis(session)));
};
