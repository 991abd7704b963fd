/**
 * `skein backup list`: lists the backups in the backup targets (directories and S3 buckets), and then the
 * exports, which are Ganeti-style copies of instances stored on nodes.
 */

import type { Command } from 'commander';
import type { Doubt } from '../../../src/config/copies/doubt-marks.ts';
import { doubtText } from '../../../src/config/copies/doubt-text.ts';
import { hasReason } from '../../../src/errors/error-info.ts';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { oneLine } from '../../../src/text/escape.ts';
import { formatSize, type SizeUnit } from '../../options/sizes.ts';
import { formatTime } from '../../output/fields.ts';
import { addListOptions, type ListOptions, parseUnit, printList } from '../../output/list.ts';
import { type Column, formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import { forbidden, readableRows } from '../../runtime/readable-rows.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

type Listing = ApiMethods['backup.list']['result'];
export type ListedBackup = Listing['backups'][number];

interface BackupListOptions extends ListOptions {
  readonly node?: string;
  readonly target?: string;
  readonly exports?: boolean;
}

const columns = ['Instance', 'Backup', 'Target', 'Time', 'Kind', 'Size', 'Verified'].map(
  (title): Column => ({ title, align: title === 'Size' ? 'right' : 'left' }),
);

function verification({ problem, verified }: ListedBackup): string {
  if (problem !== null) return 'BROKEN';
  if (verified === null) return '-';
  const day = formatTime(verified.time).slice(0, 10);
  if (verified.error !== null) return `FAILED ${day}`;
  return verified.booted ? `${day}, booted` : day;
}

function verdict(backup: ListedBackup): string {
  const text = verification(backup);
  if (!backup.doubt) return text;
  return text === '-' ? 'DOUBTFUL' : `${text}, DOUBTFUL`;
}

/** Describes the other instance that owns a backup. The text follows the words "belongs to". */
export const otherOwner = ({ instance, renamed_to }: ListedBackup): string =>
  `another instance that had the name ${instance} (${renamed_to ? `now ${renamed_to}` : 'since removed'})`;

function rowOf(backup: ListedBackup, unit: SizeUnit): readonly string[] {
  const { instance, id, target, time, kind, size_bytes } = backup;
  const size = formatSize(Math.ceil(size_bytes / (1 << 20)), unit);
  // Nothing is known about a backup whose manifest is invalid.
  const contents = backup.instance_uuid === '' ? ['-', '-'] : [kind, size];
  return [instance, id, target, formatTime(time).slice(0, 16), ...contents, verdict(backup)];
}

function warn(session: Session, { backups, targets }: Listing): ExitStatus {
  const unread = targets.flatMap(({ name, error }) =>
    error === null ? [] : [`cannot read target ${name}: ${error}`],
  );
  const damaged = backups.flatMap(({ id, problem, verified }) => {
    const why = problem ?? verified?.error ?? null;
    return why === null ? [] : [`backup ${id}: ${why}`];
  });
  const doubtful = backups.flatMap(({ id, doubt }) => (doubt ? doubtText(`backup ${id}`, doubt) : []));
  const by_owner = Map.groupBy(
    backups.filter((each) => each.other_instance),
    otherOwner,
  );
  const foreign = [...by_owner].map(([owner, all]) =>
    all.length === 1
      ? `backup ${all[0]!.id} belongs to ${owner}`
      : `${all.length} backups from ${all[0]!.id} to ${all.at(-1)!.id} belong to ${owner}`,
  );
  const warnings = targets.flatMap(({ warning }) => warning ?? []);
  for (const line of [...foreign, ...warnings, ...damaged, ...doubtful, ...unread])
    session.terminal.err(`skein: ${oneLine(line)}\n`);
  return unread.length > 0 ? exit_status.failure : exit_status.ok;
}

/**
 * Handles an error of `backup.list`. It returns an empty listing if the agent is from an earlier release that
 * lacks this method, and rethrows any other error.
 */
const withoutTargets = (error: unknown): Listing => {
  if (hasReason(error, 'unknown-method')) return { backups: [], targets: [] };
  throw error;
};

async function list(
  session: Session,
  instance: string | undefined,
  options: BackupListOptions,
): Promise<ExitStatus> {
  const { node, target, headers, separator = null, stale = false } = options;
  async function listExports(): Promise<ExitStatus> {
    const rows = await readableRows(session.query('export', [], stale));
    const doubtful = rows.filter((row) => row.doubt && (node ?? row.node) === row.node);
    // Scripts for Ganeti rely on its columns.
    const beside = doubtful.length > 0 && !session.globals.ganeti ? ['doubt'] : [];
    const only = node === undefined ? null : ['==', 'node', node];
    const status = await printList(session, 'export', [], options, only, beside);
    for (const row of doubtful) {
      const text = doubtText(`the export of ${row.export} on node ${row.node}`, row.doubt as Doubt);
      session.terminal.err(`skein: ${oneLine(text)}\n`);
    }
    return status;
  }
  const is_narrowed = (instance ?? target) !== undefined;
  if (session.globals.ganeti || options.exports || (node ?? options.output) !== undefined) {
    if (is_narrowed)
      throw usageError('exports cannot be listed by instance or target', 'skein backup list INSTANCE');
    return listExports();
  }
  const params = {
    stale,
    ...(instance !== undefined && { instance }),
    ...(target !== undefined && { target }),
  };
  const listing = await session.call('backup.list', params, { timeout_ms: 600_000 }).catch(withoutTargets);
  const only_exports = listing.targets.length === 0 && !is_narrowed;
  if (only_exports && !session.remote) return listExports();
  const exports = is_narrowed ? [] : await readableRows(session.query('export', [], stale));
  if (only_exports && exports !== forbidden) return listExports();
  if (session.globals.json) {
    session.printJson([...listing.backups, ...exports]);
    return warn(session, listing);
  }
  const unit = parseUnit(options.units, separator !== null);
  session.printLines(
    formatTable(
      columns,
      listing.backups.map((backup) => rowOf(backup, unit)),
      { headers, separator },
    ),
  );
  if (exports.some((row) => row.export)) {
    if (headers) session.printLines(['']);
    await listExports();
  }
  return warn(session, listing);
}

export function addListCommand(backup: Command, wrap: Wrap): void {
  addListOptions(addExamples(backup.command('list'), 'skein backup list', 'skein backup list web1'))
    .description('list the backups in the targets, and the exports on the nodes')
    .argument('[instance]', 'only the backups of this instance, which may have been removed')
    .option('--target <backup-target>', 'only the backups in this target')
    .option('--exports', 'only exports; -o and -n imply this')
    .option('-n, --node <node>', 'only the exports on this node')
    .action(wrap(list));
}
