/**
 * `skein instance activate-disks`, `deactivate-disks` and `recreate-disks`, which follow the commands of
 * gnt-instance.
 */
import type { Command } from 'commander';
import type { Job } from '../../../src/config/model.ts';
import { collect } from '../../options/collect.ts';
import { parseWhole } from '../../options/key-values.ts';
import { addExamples } from '../../runtime/examples.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

/** Prints the activated disks in Ganeti's format, `node:disk/0:/path`. */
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
  addSubmitOptions(addExamples(parent.command('activate-disks'), 'skein instance activate-disks web1'))
    .description('check that the disks of an instance exist, and print their paths')
    .argument('<instance>')
    .option('--ignore-size', 'accept a disk that is smaller than its recorded size')
    .option('--wait-for-sync', 'wait until mirrored disks are in sync')
    .action(
      wrap((session, name: string, options: ActivateOptions) => {
        const op = {
          OP_ID: 'OP_INSTANCE_ACTIVATE_DISKS',
          instance_name: name,
          ...(options.ignoreSize ? { ignore_size: true } : {}),
          ...(options.waitForSync ? { wait_for_sync: true } : {}),
        };
        return submitJobs(session, [[op]], options, { onSuccess: (job) => printDevices(session, job) });
      }),
    );
  addSubmitOptions(addExamples(parent.command('deactivate-disks'), 'skein instance deactivate-disks web1'))
    .description('check that the disks of an instance are not in use')
    .argument('<instance>')
    .option('-f, --force', 'skip the check')
    .action(
      wrap((session, name: string, options: SubmitOptions & { readonly force?: boolean }) => {
        const op = {
          OP_ID: 'OP_INSTANCE_DEACTIVATE_DISKS',
          instance_name: name,
          ...(options.force ? { force: true } : {}),
        };
        return submitJobs(session, [[op]], options);
      }),
    );
  addSubmitOptions(
    addExamples(parent.command('recreate-disks'), 'skein instance recreate-disks --disk 1 web1'),
  )
    .description('re-create missing disks as empty disks; existing disks are not changed')
    .argument('<instance>')
    .option('--disk <index>', 're-create only this disk; can be repeated', collect)
    .option(
      '-n, --node <nodes>',
      're-create all disks on this node, after the instance’s node was lost for good; PRIMARY:SECONDARY for mirrored disks',
    )
    .option('-I, --iallocator <name>', 'like --node, but this allocator (hail) chooses the node')
    .action(
      wrap((session, name: string, options: RecreateOptions) => {
        const op = {
          OP_ID: 'OP_INSTANCE_RECREATE_DISKS',
          instance_name: name,
          ...(options.disk ? { disks: options.disk.map((index) => parseWhole(index, '--disk')) } : {}),
          ...(options.node === undefined ? {} : { nodes: options.node.split(':') }),
          ...(options.iallocator === undefined ? {} : { iallocator: options.iallocator }),
        };
        return submitJobs(session, [[op]], options);
      }),
    );
}
