/**
 * The subcommands of `skein cluster` that manage its name, its job queue, its master IP (the address that
 * follows the leader) and its feature level (which enables the features of a new release).
 */
import type { Command } from 'commander';
import { tooOldNodes } from '../../../src/config/nodes/node-versions.ts';
import { parseWhole } from '../../options/key-values.ts';
import { confirm, confirmAsGaneti } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

interface RenameOptions extends SubmitOptions {
  readonly masterIp?: string;
  readonly force?: boolean;
}

async function rename(session: Session, name: string, options: RenameOptions): Promise<unknown> {
  const loss = `This will rename the cluster to ${name}. Clients that use the old name will no longer find it.`;
  await confirm(session, loss, options.force === true);
  const ip = options.masterIp === undefined ? {} : { master_ip: options.masterIp };
  return submitJobs(session, [[{ OP_ID: 'OP_CLUSTER_RENAME', name, ...ip }]], options);
}

/**
 * Throws if a node runs too old a version for the upgrade. The job checks this too, except when the leader is
 * itself one of the old nodes.
 */
async function checkVersions(session: Session): Promise<void> {
  const nodes = (await session.query('node', [], false)).flatMap(
    ({ name, version, max_feature_level: newest }) =>
      typeof newest === 'number' ? { name: String(name), version: String(version), newest } : [],
  );
  const too_old = tooOldNodes(nodes);
  if (too_old !== null)
    throw new CliError(too_old, 'install the new version on them, and run this command again');
}

const simple = [
  ['activate-master-ip', 'OP_CLUSTER_ACTIVATE_MASTER_IP', 'bring the master IP up again on the leader'],
  [
    'redist-conf',
    'OP_CLUSTER_REDIST_CONF',
    'do nothing (for compatibility with Ganeti; the configuration is replicated automatically)',
  ],
] as const;

export function registerConf(cluster: Command, wrap: Wrap): void {
  addSubmitOptions(
    addExamples(cluster.command('rename'), 'skein cluster rename --master-ip 192.0.2.20 prod2'),
  )
    .description('change the name or the master IP of the cluster')
    .argument('<name>')
    .option('--master-ip <address>', 'new master IP (default: unchanged)')
    .option('-f, --force', 'do not ask for confirmation')
    .action(wrap((session, name: string, options: RenameOptions) => rename(session, name, options)));
  addSubmitOptions(
    addExamples(
      cluster.command('upgrade'),
      { note: 'After the new version is installed on every node', line: 'skein cluster upgrade' },
      { note: 'Before you install an older version', line: 'skein cluster upgrade --to 2' },
    ),
  )
    .description('raise the feature level after an upgrade, or lower it before a downgrade')
    .option('--to <level>', 'feature level to set (default: the highest that any node supports)')
    .option(
      '-f, --force',
      'continue without nodes that are down; they cannot rejoin until their version supports the level',
    )
    .action(
      wrap(async (session, options: SubmitOptions & { readonly to?: string; readonly force?: boolean }) => {
        const level = options.to === undefined ? null : parseWhole(options.to, '--to', 1);
        if (level === null) await checkVersions(session);
        return submitJobs(
          session,
          [[{ OP_ID: 'OP_CLUSTER_UPGRADE', level, force: options.force === true }]],
          options,
        );
      }),
    );
  const queue = cluster.command('queue').description('drain, undrain or inspect the job queue');
  for (const drained of [true, false]) {
    const verb = drained ? 'drain' : 'undrain';
    addExamples(queue.command(verb), `skein cluster queue ${verb}`)
      .description(drained ? 'refuse new jobs; existing jobs continue' : 'accept new jobs again')
      .action(wrap((session) => session.call('queue.drain', { drained })));
  }
  addExamples(queue.command('info').alias('show'), 'skein cluster queue info')
    .description('show whether the queue is drained, and the number of jobs')
    .action(
      wrap(async (session) => {
        const info = await session.call('queue.info', {});
        if (session.globals.json) session.printJson(info);
        else {
          const jobs = session.globals.ganeti
            ? ''
            : `; jobs: ${info.running} running, ${info.waiting} waiting`;
          session.print(`The drain flag is ${info.drained ? 'set' : 'unset'}${jobs}`);
        }
      }),
    );
  addSubmitOptions(addExamples(cluster.command('deactivate-master-ip'), 'skein cluster deactivate-master-ip'))
    .description('take the master IP down until it is activated again')
    .option('--yes', 'do not ask for confirmation (only gnt-cluster asks)')
    .action(
      wrap(async (session, options: SubmitOptions & { readonly yes?: boolean }) => {
        const loss = 'This will disconnect all clients that use the master IP.';
        await confirmAsGaneti(session, loss, options.yes, '--yes');
        return submitJobs(session, [[{ OP_ID: 'OP_CLUSTER_DEACTIVATE_MASTER_IP' }]], options);
      }),
    );
  for (const [command, OP_ID, what] of simple) {
    addSubmitOptions(addExamples(cluster.command(command), `skein cluster ${command}`))
      .description(what)
      .action(wrap((session, options: SubmitOptions) => submitJobs(session, [[{ OP_ID }]], options)));
  }
}
