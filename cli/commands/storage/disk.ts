/**
 * `skein disk`: lists and moves disks, and removes detached disks. Disks are attached and detached with
 * `skein instance modify --disk`.
 */

import { parseSize } from '../../options/sizes.ts';
import { addInfo } from '../../output/info-command.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Register } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface MoveOptions extends SubmitOptions {
  readonly pool: string;
  readonly rateLimit?: string;
}

export const register: Register = (program, wrap) => {
  const parent = program.command('disk').description('list and move disks, and remove detached ones');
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
  addSubmitOptions(
    addExamples(
      parent.command('move'),
      'skein disk move db1 1 --pool fast',
      'skein disk move db1 0,logs --pool bulk --rate-limit 50m',
      { note: 'Move a detached disk', line: 'skein disk move old-data --pool bulk' },
    ),
  )
    .description('move disks to another storage pool, even while the instance runs')
    .argument('<instance>', 'the instance, or a detached disk')
    .argument('[disks]', "the indexes, names or UUIDs of the instance's disks, separated by commas")
    .requiredOption('--pool <name>', 'the storage pool to move to')
    .option('--rate-limit <size>', 'copy at most this much per second, such as 50m')
    .action(
      wrap((session, name: string, disks: string | undefined, options: MoveOptions) => {
        const { pool, rateLimit } = options;
        const limit = rateLimit !== undefined && { rate_limit: parseSize(rateLimit, '--rate-limit') };
        const refs = disks?.split(',').map((ref) => (/^\d+$/.test(ref) ? Number(ref) : ref));
        const what = refs
          ? { OP_ID: 'OP_INSTANCE_MOVE_DISK', instance_name: name, disks: refs }
          : { OP_ID: 'OP_DISK_MOVE', disk: name };
        return submitJobs(session, [[{ ...what, pool, ...limit }]], options);
      }),
    );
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
