/** The commands that `gnt-cluster` has in addition to those of `skein cluster`. */
import type { Command } from 'commander';
import type { Job } from '../../src/config/model.ts';
import { searchTags } from '../commands/cluster/tag.ts';
import { resumeRepair, suspendRepair } from '../commands/ha/repair.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Wrap } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { addSubmitOptions, childJobs, type SubmitOptions, submitJobs } from '../runtime/submit.ts';
import { ctime } from './ctime.ts';
import { addEpo } from './epo.ts';

/** Returns the name of the current leader, and throws if there is none. */
async function leaderOf(session: Session): Promise<string> {
  const [row] = await session.query('cluster', [], false, ['master']);
  if (typeof row?.master === 'string') return row.master;
  throw new CliError(
    'the cluster has no leader at the moment',
    'again in a few seconds, or skein raft status',
  );
}

interface FailoverOptions {
  readonly voting: boolean;
}

/**
 * Runs `gnt-cluster master-failover`, which transfers leadership to this node. Unlike in Ganeti, recovery
 * from a failed leader never depends on this command.
 */
async function masterFailover(session: Session, { voting }: FailoverOptions): Promise<ExitStatus> {
  if (!voting)
    throw new CliError(
      '--no-voting is not supported: it could give the cluster two leaders',
      'skein cluster recover, if a majority of the nodes is permanently lost',
    );
  session.terminal.err(
    'Note: a new leader is elected automatically when the leader fails. This command is only needed to choose a specific node.\n',
  );
  const { name } = await session.call('status', {});
  await session.call('raft.transfer', { to: name });
  session.print(`${name} is the leader.`);
  return exit_status.ok;
}

/**
 * Returns the time until which automatic repair (Ganeti's watcher) is paused, in Unix seconds, or null if it
 * is not paused.
 */
async function pausedUntil(session: Session): Promise<number | null> {
  const [row] = await session.query('cluster', [], false, ['watcher_pause']);
  return (row?.watcher_pause ?? null) as number | null;
}

async function watcher(session: Session, word: string, duration: string | undefined): Promise<ExitStatus> {
  if (word === 'pause') {
    if (duration === undefined) throw usageError('watcher pause: no duration was given', 'watcher pause 1h');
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
    throw usageError(`unknown watcher command "${word}"`, 'pause TIME, continue or info');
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

/**
 * Runs `gnt-cluster verify-disks`. It only reports problems, because replicas that are out of sync are
 * resynced automatically.
 */
async function verifyDisks(
  session: Session,
  options: SubmitOptions & { readonly nodeGroup?: string },
): Promise<ExitStatus> {
  let found: ExitStatus = exit_status.ok;
  const print = ({ ops }: Job): void => {
    if (!Array.isArray(ops[0]?.result)) return;
    const [silent, , missing] = ops[0].result as unknown as Missing;
    const lines = [
      ...Object.entries(silent).map(([node, why]) => `Node ${node} could not be queried: ${why}`),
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
    .description('print the name of the leader')
    .action(wrap(async (session) => session.print(await leaderOf(session))));
  cluster
    .command('master-ping')
    .description('check whether the cluster accepts commands; the exit status is the answer')
    .action(wrap(async (session) => void (await leaderOf(session))));
  cluster
    .command('master-failover')
    .alias('masterfailover')
    .description('make this node the leader; a failed leader is replaced automatically')
    .option('--no-voting', 'not supported; see `skein cluster recover`')
    .option('--yes-do-it', 'accepted for compatibility with Ganeti; has no effect')
    .action(wrap((session, options: FailoverOptions) => masterFailover(session, options)));
  cluster
    .command('watcher')
    .description('pause or resume automatic repair, or show whether it is paused')
    .argument('<pause|continue|info>')
    .argument('[time]', 'how long to pause, such as 1h')
    .action(wrap((session, word: string, time: string | undefined) => watcher(session, word, time)));
  addEpo(cluster, wrap);
  cluster
    .command('version')
    .description('print the version of Skein and of the Ganeti that it is compatible with')
    .action(wrap((session) => version(session)));
  cluster
    .command('search-tags')
    .description('find tags that match a regular expression, and the objects that have them')
    .argument('<pattern>')
    .action(wrap((session, pattern: string) => searchTags(session, pattern)));
  addSubmitOptions(cluster.command('repair-disk-sizes'))
    .description('update the recorded sizes of disks that were enlarged manually')
    .argument('[instances...]')
    .action(
      wrap((session, instances: string[], options: SubmitOptions) =>
        submitJobs(session, [[{ OP_ID: 'OP_CLUSTER_REPAIR_DISK_SIZES', instances }]], options),
      ),
    );
  addSubmitOptions(cluster.command('verify-disks'))
    .description('check for missing disks')
    .option('-g, --node-group <group>', 'only nodes of this group')
    .action(
      wrap((session, options: SubmitOptions & { readonly nodeGroup?: string }) =>
        verifyDisks(session, options),
      ),
    );
}
