/** `skein instance activate-disks|deactivate-disks|recreate-disks`, as gnt-instance's. */
import type { Command } from 'commander';
import type { Job } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { parseWhole } from '../../options/key-values.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

/** As Ganeti prints them: `node:disk/0:/path`. */
function printDevices(session: Session, job: Job): void {
  const result = job.ops[0]?.result;
  if (!Array.isArray(result)) return;
  for (const device of result as readonly (readonly string[])[]) session.print(device.join(':'));
}

interface RecreateOptions extends SubmitOptions {
  readonly disk?: readonly string[];
  readonly node?: string;
  readonly iallocator?: string;
}

interface ActivateOptions extends SubmitOptions {
  readonly ignoreSize?: boolean;
  readonly waitForSync?: boolean;
}

export function registerInstanceDisks(parent: Command, wrap: Wrap): void {
  addSubmitOptions(parent.command('activate-disks'))
    .description('see whether the disks of an instance are there, and print where')
    .argument('<instance>')
    .option('--ignore-size', 'also if one is smaller than it should be')
    .option('--wait-for-sync', 'end when the second copy of mirrored disks is up to date')
    .action(
      wrap((session, name: string, options: ActivateOptions) => {
        const op = {
          ...{ OP_ID: 'OP_INSTANCE_ACTIVATE_DISKS', instance_name: name },
          ...(options.ignoreSize ? { ignore_size: true } : {}),
          ...(options.waitForSync ? { wait_for_sync: true } : {}),
        };
        return submitJobs(session, [[op]], options, { onSuccess: (job) => printDevices(session, job) });
      }),
    );
  addSubmitOptions(parent.command('deactivate-disks'))
    .description('see that nothing uses the disks of an instance')
    .argument('<instance>')
    .option('-f, --force', 'do not look')
    .action(
      wrap((session, name: string, options: SubmitOptions & { readonly force?: boolean }) => {
        const op = {
          ...{ OP_ID: 'OP_INSTANCE_DEACTIVATE_DISKS', instance_name: name },
          ...(options.force ? { force: true } : {}),
        };
        return submitJobs(session, [[op]], options);
      }),
    );
  addSubmitOptions(parent.command('recreate-disks'))
    .description('make disks anew that are gone, empty; those that are there are let be')
    .argument('<instance>')
    .option('--disk <index>', 'only this one; repeat for more', collect)
    .option('-n, --node <nodes>', 'all of them there, as its own was given up; a:b for mirrored ones')
    .option('-I, --iallocator <name>', 'the same, on a node that is chosen: hail')
    .action(
      wrap((session, name: string, options: RecreateOptions) => {
        const op = {
          ...{ OP_ID: 'OP_INSTANCE_RECREATE_DISKS', instance_name: name },
          ...(options.disk ? { disks: options.disk.map((index) => parseWhole(index, '--disk')) } : {}),
          ...(options.node === undefined ? {} : { nodes: options.node.split(':') }),
          ...(options.iallocator === undefined ? {} : { iallocator: options.iallocator }),
        };
        return submitJobs(session, [[op]], options);
      }),
    );
}
