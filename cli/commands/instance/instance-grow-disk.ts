/** `skein instance grow-disk`: enlarges a disk, like the same command of gnt-instance. */
import type { Command } from 'commander';
import { shellWord } from '../../../src/text/escape.ts';
import { parseWhole } from '../../options/key-values.ts';
import { parseSize } from '../../options/sizes.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface GrowOptions extends SubmitOptions {
  readonly absolute?: boolean;
  readonly waitForSync?: boolean;
  readonly ignoreIpolicy?: boolean;
}

export function registerGrowDisk(parent: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(parent.command('grow-disk'), {
      note: 'Add 10 GiB to the first disk',
      line: 'skein instance grow-disk web1 0 10g',
    }),
  )
    .description('enlarge a disk, even while the instance runs')
    .argument('<instance>')
    .argument('<disk>', 'index of the disk; the first is 0')
    .argument('<amount>', 'size to add, such as 10g or 512m')
    .option('--absolute', 'treat the amount as the new total size')
    .option('--ignore-ipolicy', 'ignore the limits of the instance policy')
    .option('--wait-for-sync', 'wait until mirrored disks are in sync (default)')
    .option('--no-wait-for-sync', 'do not wait until mirrored disks are in sync')
    .action(
      wrap(async (session, name: string, disk: string, amount: string, options: GrowOptions) => {
        if (!/^\d+$/.test(disk))
          throw usageError(
            `invalid disk index "${disk}": expected a number, such as 0 for the first disk`,
            `skein instance grow-disk ${shellWord(name)} INDEX AMOUNT`,
          );
        const op = {
          OP_ID: 'OP_INSTANCE_GROW_DISK',
          instance_name: name,
          disk: parseWhole(disk, 'disk', 0),
          amount: parseSize(amount, 'amount'),
          ...(options.absolute ? { absolute: true } : {}),
          ...(options.waitForSync === false ? { wait_for_sync: false } : {}),
          ...(options.ignoreIpolicy ? { ignore_ipolicy: true } : {}),
        };
        return submitJobs(session, [[op]], options);
      }),
    );
}
