/** `skein storage`: the external storage providers that the nodes have. */
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { printDiagnosis, printProviders } from '../../output/providers.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';

export const register: Register = (program, wrap) => {
  const storage = program.command('storage').description('show the external storage providers');
  addListOptions(addExamples(storage.command('list'), 'skein storage list'))
    .description('list the providers and their free space')
    .argument('[providers...]')
    .action(
      wrap((session, names: string[], options: ListOptions) =>
        printList(session, 'extstorage', names, options),
      ),
    );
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
