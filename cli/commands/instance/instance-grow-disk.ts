/** `skein instance grow-disk`, as gnt-instance's. */
import type { Command } from 'commander';
import { parseWhole } from '../../options/key-values.ts';
import { parseSize } from '../../options/sizes.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface GrowOptions extends SubmitOptions {
  readonly absolute?: boolean;
  readonly waitForSync?: boolean;
  readonly ignoreIpolicy?: boolean;
}

export function registerGrowDisk(parent: Command, wrap: Wrap): void {
  addSubmitOptions(parent.command('grow-disk'))
    .description('make a disk larger, also while its guest runs')
    .argument('<instance>')
    .argument('<disk>', 'its number, from 0')
    .argument('<amount>', 'by how much: 10g, 512m')
    .option('--absolute', 'the amount is the new size')
    .option('--ignore-ipolicy', 'also beyond the instance policy')
    .option('--wait-for-sync', 'end when the second copy of mirrored disks is up to date; the default')
    .option('--no-wait-for-sync', 'do not wait for it')
    .action(
      wrap(async (session, name: string, disk: string, amount: string, options: GrowOptions) => {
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
