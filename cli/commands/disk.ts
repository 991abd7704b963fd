/** `skein disk`: disks as objects of their own. `instance modify --disk` attaches and detaches them. */

import { addListFields, addListOptions, type ListOptions, printList } from '../output/list.ts';
import { confirm } from '../runtime/confirm.ts';
import type { Register } from '../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';

export const register: Register = (program, wrap) => {
  const parent = program.command('disk').description('disks, attached or not');
  addListOptions(parent.command('list'))
    .description('table of disks; those that no instance has: -F detached')
    .argument('[disks...]')
    .action(
      wrap((session, names: string[], options: ListOptions) => printList(session, 'disk', names, options)),
    );
  addListFields(parent, wrap, 'disk');
  addSubmitOptions(parent.command('remove'))
    .description('delete a detached disk with its data')
    .argument('<disk>')
    .option('-f, --force', 'do not ask')
    .action(
      wrap(async (session, disk: string, options: SubmitOptions & { readonly force?: boolean }) => {
        if (!options.force)
          await confirm(
            session.terminal,
            `This will remove the detached disk ${disk}; its data is lost.`,
            false,
          );
        return submitJobs(session, [[{ OP_ID: 'OP_DISK_REMOVE', disk }]], options);
      }),
    );
};
