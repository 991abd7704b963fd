/** The commands that `gnt-node` has in addition to those of `skein node`. */
import type { Command } from 'commander';
import { type FailoverOptions, failoverOp } from '../commands/instance/instance-change.ts';
import { confirm } from '../runtime/confirm.ts';
import { type ExitStatus, exit_status } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { addSubmitOptions, submitJobs } from '../runtime/submit.ts';

/** Fails over every instance whose primary node this is, with one job for each instance. */
async function failover(session: Session, name: string, options: FailoverOptions): Promise<ExitStatus> {
  const node = await session.queryOne('node', name);
  const rows = await session.query('instance', [], false, ['name', 'pnode']);
  const names = rows.filter((row) => row.pnode === node.name).map((row) => String(row.name));
  if (names.length === 0) {
    session.terminal.err(`No primary instances on node ${node.name}, exiting.\n`);
    return exit_status.ok;
  }
  await confirm(
    session,
    `This will stop the instances of node ${node.name} and start them on other nodes: ${names.join(', ')}.`,
    options.force === true,
  );
  return submitJobs(
    session,
    names.map((instance) => [failoverOp(instance, options)]),
    options,
  );
}

export function addNodeCommands(node: Command, wrap: Wrap): void {
  addSubmitOptions(node.command('failover'))
    .description('stop all instances of a node and start them on other nodes')
    .argument('<node>')
    .option('-f, --force', 'do not ask for confirmation')
    .option(
      '--ignore-consistency',
      'after `cluster recover`: use secondary replicas that may lack the latest writes',
    )
    .action(wrap((session, name: string, options: FailoverOptions) => failover(session, name, options)));
}
