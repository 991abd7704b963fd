/** `skein cluster`: its name, its master IP, and what of Ganeti's is done by itself here. */
import type { Command } from 'commander';
import { parseWhole } from '../../options/key-values.ts';
import { confirm, confirmAsGaneti } from '../../runtime/confirm.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface RenameOptions extends SubmitOptions {
  readonly masterIp?: string;
  readonly force?: boolean;
}

async function rename(session: Session, name: string, options: RenameOptions): Promise<unknown> {
  const loss = `The cluster will be called ${name}: clients that look for it by its old name will not find it.`;
  await confirm(session.terminal, loss, options.force === true);
  const ip = options.masterIp === undefined ? {} : { master_ip: options.masterIp };
  return submitJobs(session, [[{ OP_ID: 'OP_CLUSTER_RENAME', name, ...ip }]], options);
}

const simple = [
  ['activate-master-ip', 'OP_CLUSTER_ACTIVATE_MASTER_IP', 'have the leader hold the master IP again'],
  ['redist-conf', 'OP_CLUSTER_REDIST_CONF', 'does nothing: every node has the configuration'],
] as const;

export function registerConf(cluster: Command, wrap: Wrap): void {
  addSubmitOptions(cluster.command('rename'))
    .description('give the cluster another name, and another master IP')
    .argument('<name>')
    .option('--master-ip <address>', 'the new one (default: it stays)')
    .option('-f, --force', 'do not ask')
    .action(wrap((session, name: string, options: RenameOptions) => rename(session, name, options)));
  addSubmitOptions(cluster.command('upgrade'))
    .description(
      'use what the new version brings, once every node has it; or go back before an older one is installed',
    )
    .option('--to <level>', 'a feature level (default: the highest that all nodes know)')
    .option(
      '-f, --force',
      'go on without lost nodes: they stay out until they have a version that knows the level',
    )
    .action(
      wrap((session, options: SubmitOptions & { readonly to?: string; readonly force?: boolean }) => {
        const level = options.to === undefined ? null : parseWhole(options.to, '--to', 1);
        return submitJobs(
          session,
          [[{ OP_ID: 'OP_CLUSTER_UPGRADE', level, force: options.force === true }]],
          options,
        );
      }),
    );
  const queue = cluster.command('queue').description('whether the job queue takes new jobs');
  for (const drained of [true, false]) {
    queue
      .command(drained ? 'drain' : 'undrain')
      .description(drained ? 'refuse new jobs; those that are there go on' : 'take new jobs again')
      .action(wrap((session) => session.call('queue.drain', { drained })));
  }
  queue
    .command('info')
    .description('whether it is drained, and how many jobs are in it')
    .action(
      wrap(async (session) => {
        const info = await session.call('queue.info', {});
        if (session.globals.json) session.printJson(info);
        else {
          const jobs = session.globals.ganeti ? '' : `; ${info.running} jobs run, ${info.waiting} wait`;
          session.print(`The drain flag is ${info.drained ? 'set' : 'unset'}${jobs}`);
        }
      }),
    );
  addSubmitOptions(cluster.command('deactivate-master-ip'))
    .description('take the master IP down until it is activated')
    .option('--yes', 'gnt-cluster does not ask')
    .action(
      wrap(async (session, options: SubmitOptions & { readonly yes?: boolean }) => {
        const loss = 'This will cut off whoever reaches the cluster by its master IP.';
        await confirmAsGaneti(session, loss, options.yes, '--yes');
        return submitJobs(session, [[{ OP_ID: 'OP_CLUSTER_DEACTIVATE_MASTER_IP' }]], options);
      }),
    );
  for (const [command, OP_ID, what] of simple) {
    addSubmitOptions(cluster.command(command))
      .description(what)
      .action(wrap((session, options: SubmitOptions) => submitJobs(session, [[{ OP_ID }]], options)));
  }
}
