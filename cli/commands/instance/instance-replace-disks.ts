/**
 * `skein instance replace-disks` rebuilds the secondary replicas of mirrored disks, like the same command of
 * gnt-instance. `skein instance verify-disks` compares the replicas.
 */

import type { Command } from 'commander';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import { addSubmitOptions, childJobs, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface ReplaceOptions extends SubmitOptions {
  readonly newSecondary?: string;
  readonly onSecondary?: boolean;
  readonly auto?: boolean;
  readonly earlyRelease?: boolean;
  readonly iallocator?: string;
}

export function registerReplaceDisks(parent: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(parent.command('replace-disks'), {
      note: 'Move the secondary replica to n3',
      line: 'skein instance replace-disks -n n3 web1',
    }),
  )
    .description('rebuild the secondary replica of mirrored disks, on another node or in place')
    .argument('<instance>')
    .option('-n, --new-secondary <node>', 'put the secondary replica on this node')
    .option('-I, --iallocator <name>', 'let this allocator (hail) choose the node; this is the default')
    .option('-s, --on-secondary', 'rebuild the replica on the current secondary node')
    .option('-a, --auto', 'rebuild only a failed DRBD volume and missing copies of snapshots')
    .option(
      '--early-release',
      'delete the old replica at once, before the new one is in sync; this risks the data',
    )
    .action(
      wrap(async (session, name: string, options: ReplaceOptions) => {
        const { newSecondary, onSecondary, iallocator, auto, params } = options;
        const { ganeti } = session.globals;
        const ways = [newSecondary, onSecondary, iallocator, auto, params?.mode].filter(
          (way) => way !== undefined,
        );
        if (ganeti && ways.length !== 1)
          throw usageError(
            `expected exactly one of -p, -s, -a, -n and -I, but got ${ways.length}`,
            'one of these options',
          );
        if (ways.length > 1)
          throw usageError(
            '--new-secondary, --on-secondary, --iallocator and --auto cannot be used together',
            'only one of them',
          );
        const op = {
          OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
          instance_name: name,
          mode: auto ? 'replace_auto' : onSecondary ? 'replace_on_secondary' : 'replace_new_secondary',
          ...(newSecondary === undefined ? {} : { remote_node: newSecondary }),
          ...(iallocator === undefined ? {} : { iallocator }),
          ...(options.earlyRelease ? { early_release: true } : {}),
          ...params,
        };
        // `gnt-instance` also waits for the resync, because Ganeti scripts assume that both replicas are
        // complete afterwards. It does not wait if the instance is stopped.
        const waits =
          ganeti &&
          !options.dryRun &&
          op.mode !== 'replace_auto' &&
          op.mode !== 'replace_on_primary' &&
          (await session.queryOne('instance', name)).admin_state === 'up';
        const wait = waits ? [{ OP_ID: 'OP_INSTANCE_AWAIT_SYNC', instance_name: name }] : [];
        return submitJobs(
          session,
          [[op, ...wait]],
          { ...options, params: {} },
          op.mode === 'replace_on_primary' ? { left: childJobs } : {},
        );
      }),
    );
  addSubmitOptions(addExamples(parent.command('verify-disks'), 'skein instance verify-disks web1'))
    .description('compare both replicas of mirrored disks, even while the instance runs')
    .argument('<instance>')
    .action(
      wrap((session, name: string, options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_INSTANCE_VERIFY_DISKS', instance_name: name }]], options),
      ),
    );
}
