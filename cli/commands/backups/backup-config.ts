/** `skein backup config`: saves the cluster's configuration, and rebuilds it on a new cluster. */

import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { oneLine } from '../../../src/text/escape.ts';
import { formatTime } from '../../output/fields.ts';
import { type Column, formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

type Report = ApiMethods['config-backup.restore']['result'];

const slow = { timeout_ms: 600_000 };
const columns = ['Backup', 'Time', 'Cluster'].map((title): Column => ({ title, align: 'left' }));
const notScheduled = (target: string): string => `No schedule saves the configuration to ${target}.`;

function print(session: Session, json: unknown, lines: readonly string[]): ExitStatus {
  if (session.globals.json) session.printJson(json);
  else session.printLines(lines);
  return exit_status.ok;
}

function reportLines(
  { id, time, cluster_name, objects, remaining }: Report,
  dry_run: boolean,
): readonly string[] {
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : ['', title, ...lines.map((line) => `  ${oneLine(line)}`)];
  const having = (wanted: string): string[] =>
    objects
      .filter(({ result }) => result === wanted)
      .map(({ kind, name, note }) => `${kind} ${name}${note && `: ${note}`}`);
  const [restored, skipped, present] = [having('restored'), having('skipped'), having('present')];
  return [
    `Backup ${id} has the configuration of ${cluster_name} from ${formatTime(time).slice(0, 16)} UTC.`,
    ...section(dry_run ? 'Would restore:' : 'Restored:', restored),
    ...section(dry_run ? 'Would skip:' : 'Skipped:', skipped),
    ...section('What remains to do:', remaining),
    '',
    dry_run
      ? 'This was a dry run, and nothing was changed.'
      : `${restored.length} restored, ${skipped.length} skipped, ${present.length} already present.`,
  ];
}

async function restore(
  session: Session,
  target: string,
  id: string | undefined,
  options: { readonly dryRun?: true },
): Promise<ExitStatus> {
  const dry_run = options.dryRun ?? false;
  const report = await session.call(
    'config-backup.restore',
    { target, dry_run, ...(id !== undefined && { id }) },
    slow,
  );
  return print(session, report, reportLines(report, dry_run));
}

async function list(session: Session, target: string): Promise<ExitStatus> {
  const { backups, enabled } = await session.call('config-backup.list', { target }, slow);
  const rows = backups.map(({ id, time, cluster_uuid, this_cluster }) => [
    id,
    formatTime(time).slice(0, 16),
    this_cluster ? 'this cluster' : cluster_uuid,
  ]);
  if (!enabled) session.terminal.err(`${notScheduled(target)}\n`);
  return print(session, backups, formatTable(columns, rows, { headers: true, separator: null }));
}

async function setEnabled(session: Session, target: string, enabled: boolean): Promise<ExitStatus> {
  const { schedules } = await session.call('config-backup.set', { target, enabled });
  const effect =
    schedules.length > 0
      ? `These schedules now save the configuration to ${target}: ${schedules.join(', ')}`
      : `Enabled, but ${target} has no active schedule yet; see skein backup schedule add --help`;
  return print(session, { enabled, schedules }, [enabled ? effect : notScheduled(target)]);
}

export function addConfigCommands(backup: Command, wrap: Wrap): void {
  const parent = backup.command('config').description("save and restore the cluster's configuration");
  const add = (verb: string, description: string): Command =>
    addExamples(parent.command(verb), `skein backup config ${verb} vault`)
      .description(description)
      .argument('<backup-target>');
  addSubmitOptions(add('create', 'save the configuration to an encrypted target now').alias('add')).action(
    wrap((session, target: string, options: SubmitOptions) =>
      submitJobs(session, [[{ OP_ID: 'OP_BACKUP_CONFIG', target }]], options),
    ),
  );
  add('enable', "save the configuration with each run of the target's schedules").action(
    wrap((session, target: string) => setEnabled(session, target, true)),
  );
  add('disable', 'stop saving the configuration by schedule; its backups are kept').action(
    wrap((session, target: string) => setEnabled(session, target, false)),
  );
  add('list', 'list the configuration backups in a target').action(wrap(list));
  add('restore', 'add the saved networks, users, projects and more to this cluster')
    .argument('[backup-id]', "the backup to use (default: the lost cluster's newest)")
    .option('--dry-run', 'only show what would be restored and skipped')
    .action(wrap(restore));
}
