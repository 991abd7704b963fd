import {
  addListFields,
  addListOptions,
  hasFreeLayout,
  type ListOptions,
  printList,
} from '../../output/list.ts';
import { printDiagnosis, printProviders } from '../../output/providers.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addPoolCommands } from './pool.ts';
import { addPoolLists, listPools } from './pool-list.ts';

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
  addPoolLists(storage, pool, wrap);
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
          throw new CliError(
            `there is no storage provider "${missing}"`,
            session.globals.ganeti
              ? 'skein storage list'
              : 'skein storage list, or skein storage pool list for pools',
          );
      }),
    );
  addExamples(storage.command('diagnose'), 'skein storage diagnose')
    .description('show which nodes have which providers, and why a provider is invalid')
    .action(wrap((session) => printDiagnosis(session)));
};
