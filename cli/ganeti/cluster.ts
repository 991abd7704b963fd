/** What `gnt-cluster` has beside `skein cluster`. */
import type { Command } from 'commander';
import type { Job } from '../../src/config/model.ts';
import { resumeRepair, suspendRepair } from '../commands/repair.ts';
import { searchTags } from '../commands/tag.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { addSubmitOptions, childJobs, type SubmitOptions, submitJobs } from '../runtime/submit.ts';
import { ctime } from './ctime.ts';
import { addEpo } from './epo.ts';

/** The name of the node that leads, as the cluster agrees now. */
async function leaderOf(session: Session): Promise<string> {
  const [row] = await session.query('cluster', [], false, ['master']);
  if (typeof row?.master === 'string') return row.master;
  throw new CliError('no node leads at this moment', 'the same again in a second, or skein raft status');
}

interface FailoverOptions {
  readonly voting: boolean;
}

/** Ganeti's way to make this node the master. Here it is only a wish: nothing waits for it. */
async function masterFailover(session: Session, { voting }: FailoverOptions): Promise<ExitStatus> {
  if (!voting)
    throw new CliError(
      'without votes nobody leads here: two halves of a cluster would',
      'skein cluster recover, if a majority of the nodes is gone for good',
    );
  session.terminal.err(
    'If the node that leads is lost, the others elect another by themselves: this command is only needed to choose.\n',
  );
  const { name } = await session.call('status', {});
  await session.call('raft.transfer', { to: name });
  session.print(`${name} leads.`);
  return exit_status.ok;
}

/** Unix seconds; null: it is not paused. */
async function pausedUntil(session: Session): Promise<number | null> {
  const [row] = await session.query('cluster', [], false, ['watcher_pause']);
  return (row?.watcher_pause ?? null) as number | null;
}

async function watcher(session: Session, word: string, duration: string | undefined): Promise<ExitStatus> {
  if (word === 'pause') {
    if (duration === undefined) throw usageError('watcher pause: for how long?', 'watcher pause 1h');
    const status = await suspendRepair(session, [], { for: duration, pause_watcher: true });
    if (status !== exit_status.ok) return status;
  } else if (word === 'continue') {
    if ((await pausedUntil(session)) !== null) {
      const status = await resumeRepair(session, [], {});
      if (status !== exit_status.ok) return status;
    }
    session.print('The watcher is no longer paused.');
    return exit_status.ok;
  } else if (word !== 'info') {
    throw usageError(`watcher "${word}" is not known`, 'pause TIME, continue or info');
  }
  const until_s = await pausedUntil(session);
  if (until_s === null) session.print('The watcher is not paused.');
  else session.print(`The watcher is paused until ${ctime(until_s)}.`);
  return exit_status.ok;
}

async function version(session: Session): Promise<void> {
  const info = await session.call('cluster.info', {});
  session.printLines([
    `Software version: ${info.software_version}`,
    `Internode protocol: ${info.protocol_version}`,
    `Configuration format: ${info.config_version}`,
    `OS api version: ${info.os_api_version}`,
    `Export interface: ${info.export_version}`,
    `VCS version: ${info.vcs_version}`,
  ]);
}

type Missing = readonly [
  silent: Readonly<Record<string, string>>,
  inactive: readonly string[],
  missing: Readonly<Record<string, readonly (readonly [node: string, disk: string])[]>>,
];

/** Copies that are behind are brought up to date by themselves: this only tells. */
async function verifyDisks(
  session: Session,
  options: SubmitOptions & { readonly nodeGroup?: string },
): Promise<ExitStatus> {
  let found: ExitStatus = exit_status.ok;
  const print = ({ ops }: Job): void => {
    if (!Array.isArray(ops[0]?.result)) return;
    const [silent, , missing] = ops[0].result as unknown as Missing;
    const lines = [
      ...Object.entries(silent).map(([node, why]) => `Node ${node} could not be asked: ${why}`),
      ...Object.entries(missing).flatMap(([instance, disks]) =>
        disks.map(([node, disk]) => `Instance ${instance}: disk ${disk} is missing on ${node}`),
      ),
    ];
    if (lines.length > 0) found = exit_status.failure;
    session.printLines(lines.length === 0 ? ['No disks need to be activated.'] : lines);
  };
  const { nodeGroup } = options;
  const op = {
    OP_ID: 'OP_CLUSTER_VERIFY_DISKS',
    ...(nodeGroup === undefined ? {} : { group_name: nodeGroup }),
  };
  const status = await submitJobs(session, [[op]], options, { left: childJobs, onSuccess: print });
  return status === exit_status.ok ? found : status;
}

export function addClusterCommands(cluster: Command, wrap: Wrap): void {
  cluster
    .command('getmaster')
    .description('name of the node that leads')
    .action(wrap(async (session) => session.print(await leaderOf(session))));
  cluster
    .command('master-ping')
    .description('whether the cluster takes commands: by the exit status')
    .action(wrap(async (session) => void (await leaderOf(session))));
  cluster
    .command('master-failover')
    .alias('masterfailover')
    .description('have this node lead; when the leader is lost, another is elected without this')
    .option('--no-voting', 'refused: see skein cluster recover')
    .option('--yes-do-it', 'accepted for Ganeti’s sake')
    .action(wrap((session, options: FailoverOptions) => masterFailover(session, options)));
  cluster
    .command('watcher')
    .description('what the cluster repairs by itself: pause it, let it go on, see which')
    .argument('<pause|continue|info>')
    .argument('[time]', 'such as 1h')
    .action(wrap((session, word: string, time: string | undefined) => watcher(session, word, time)));
  addEpo(cluster, wrap);
  cluster
    .command('version')
    .description('of the Ganeti whose commands these are, and of this software')
    .action(wrap((session) => version(session)));
  cluster
    .command('search-tags')
    .description('all tags that match a regular expression, with what they are on')
    .argument('<pattern>')
    .action(wrap((session, pattern: string) => searchTags(session, pattern)));
  addSubmitOptions(cluster.command('repair-disk-sizes'))
    .description('record the sizes of disks whose files were made larger by hand')
    .argument('[instances...]')
    .action(
      wrap((session, instances: string[], options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_CLUSTER_REPAIR_DISK_SIZES', instances }]], options),
      ),
    );
  addSubmitOptions(cluster.command('verify-disks'))
    .description('which disks are not where they should be')
    .option('-g, --node-group <group>', 'only of its nodes')
    .action(
      wrap((session, options: SubmitOptions & { readonly nodeGroup?: string }) =>
        verifyDisks(session, options),
      ),
    );
}
