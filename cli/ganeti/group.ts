/** `gnt-group evacuate`: every instance of a node group into another, each by a job of its own, while it runs if it can. */
import type { Command } from 'commander';
import { collect } from '../options/collect.ts';
import type { ExitStatus } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../runtime/submit.ts';

interface EvacuateOptions extends SubmitOptions {
  readonly to?: readonly string[];
  readonly forceFailover?: boolean;
}

function evacuate(session: Session, group_name: string, options: EvacuateOptions): Promise<ExitStatus> {
  const op = {
    ...{ OP_ID: 'OP_GROUP_EVACUATE', group_name },
    ...(options.to === undefined ? {} : { target_groups: options.to }),
    ...(options.forceFailover ? { force_failover: true } : {}),
  };
  return submitJobs(session, [[op]], options);
}

export function addGroupCommands(group: Command, wrap: Wrap): void {
  addSubmitOptions(group.command('evacuate'))
    .description('take every instance of a node group into another one, while it runs if it can')
    .argument('<group>')
    .option('--to <group>', 'this one; repeat for more to choose from; left out: any other', collect)
    .option('--sequential', 'accepted for Ganeti’s sake: they always go one after the other')
    .option('--force-failover', 'stop and start also what could be migrated')
    .option('--early-release', 'accepted for Ganeti’s sake')
    .action(wrap((session, name: string, options: EvacuateOptions) => evacuate(session, name, options)));
}
