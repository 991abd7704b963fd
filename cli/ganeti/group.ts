/**
 * `gnt-group evacuate`: moves every instance of a node group to another group, by live migration if possible.
 * Each instance gets its own job.
 */
import type { Command } from 'commander';
import { collect } from '../options/collect.ts';
import type { ExitStatus } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';

interface EvacuateOptions extends SubmitOptions {
  readonly to?: readonly string[];
  readonly earlyRelease?: boolean;
  readonly forceFailover?: boolean;
}

function evacuate(session: Session, group_name: string, options: EvacuateOptions): Promise<ExitStatus> {
  const op = {
    OP_ID: 'OP_GROUP_EVACUATE',
    group_name,
    ...(options.to === undefined ? {} : { target_groups: options.to }),
    ...(options.earlyRelease ? { early_release: true } : {}),
    ...(options.forceFailover ? { force_failover: true } : {}),
  };
  return submitJobs(session, [[op]], options);
}

export function addGroupCommands(group: Command, wrap: Wrap): void {
  addSubmitOptions(group.command('evacuate'))
    .description('move all instances of a node group to other groups, by live migration if possible')
    .argument('<group>')
    .option(
      '--to <group>',
      'target group; can be repeated to offer a choice (default: any other group)',
      collect,
    )
    .option('--sequential', 'has no effect: instances always move one at a time')
    .option('--force-failover', 'use failover even for instances that could be migrated')
    .option(
      '--early-release',
      'delete the old replica at once, before the new one is in sync; this risks the data',
    )
    .action(wrap((session, name: string, options: EvacuateOptions) => evacuate(session, name, options)));
}
