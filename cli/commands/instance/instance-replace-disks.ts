/** `skein instance replace-disks`, as gnt-instance's, and `verify-disks`: the second copies of mirrored disks. */
import type { Command } from 'commander';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface ReplaceOptions extends SubmitOptions {
  readonly newSecondary?: string;
  readonly onSecondary?: boolean;
  readonly iallocator?: string;
}

export function registerReplaceDisks(parent: Command, wrap: Wrap): void {
  addSubmitOptions(parent.command('replace-disks'))
    .description('make the second copies of mirrored disks anew, on another node or where they are')
    .argument('<instance>')
    .option('-n, --new-secondary <node>', 'on this node')
    .option('-I, --iallocator <name>', 'on a node that the allocator (hail) chooses: the default')
    .option('-s, --on-secondary', 'where they are')
    .action(
      wrap(async (session, name: string, options: ReplaceOptions) => {
        const { newSecondary, onSecondary, iallocator, params } = options;
        const { ganeti } = session.globals;
        const ways = [newSecondary, onSecondary, iallocator, params?.mode].filter((way) => way !== undefined);
        if (ganeti && ways.length !== 1)
          throw usageError(`${ways.length} of -s, -a, -n and -I are given`, 'exactly one of them');
        if (ways.length > 1)
          throw usageError(
            '--new-secondary, --on-secondary and --iallocator exclude each other',
            'one of them',
          );
        const op = {
          OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
          instance_name: name,
          mode: onSecondary ? 'replace_on_secondary' : 'replace_new_secondary',
          ...(newSecondary === undefined ? {} : { remote_node: newSecondary }),
          ...(iallocator === undefined ? {} : { iallocator }),
          ...params,
        };
        // What follows in Ganeti's scripts counts on both copies. Of a guest that is down nothing is copied.
        const waits =
          ganeti &&
          !options.dryRun &&
          op.mode !== 'replace_auto' &&
          (await session.queryOne('instance', name)).admin_state === 'up';
        const wait = waits ? [{ OP_ID: 'OP_INSTANCE_AWAIT_SYNC', instance_name: name }] : [];
        return submitJobs(session, [[op, ...wait]], { ...options, params: {} });
      }),
    );
  addSubmitOptions(parent.command('verify-disks'))
    .description('compare both copies of mirrored disks, also while the guest runs')
    .argument('<instance>')
    .action(
      wrap((session, name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_INSTANCE_VERIFY_DISKS', instance_name: name }]], options),
      ),
    );
}
