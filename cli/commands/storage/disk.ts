/**
 * `skein disk`: lists disks and removes detached disks. Disks are attached and detached with
 * `skein instance modify --disk`.
 */

import { addInfo } from '../../output/info-command.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

export const register: Register = (program, wrap) => {
  const parent = program.command('disk').description('list disks and remove detached ones');
  addListOptions(
    addExamples(parent.command('list'), 'skein disk list', {
      note: 'List the disks that belong to no instance',
      line: 'skein disk list -F detached',
    }),
  )
    .description('list disks, attached or detached')
    .argument('[disks...]')
    .action(
      wrap((session, names: string[], options: ListOptions) => printList(session, 'disk', names, options)),
    );
  addInfo(parent, wrap, { noun: 'disk', example: 'old-data', from: 'disk' });
  addListFields(parent, wrap, 'disk');
  addSubmitOptions(addExamples(parent.command('remove').alias('delete'), 'skein disk remove old-data'))
    .description('delete a detached disk and its data')
    .argument('<disk>')
    .option('-f, --force', 'do not ask for confirmation')
    .action(
      wrap(async (session, disk: string, options: SubmitOptions & { readonly force?: boolean }) => {
        if (!options.force)
          await confirm(session, `This will remove the detached disk ${disk}; its data will be lost.`, false);
        return submitJobs(session, [[{ OP_ID: 'OP_DISK_REMOVE', disk }]], options);
      }),
    );
};
