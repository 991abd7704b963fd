/**
 * `skein site switch`, `promote` and `release`: the commands that change which of two paired clusters (sites)
 * runs an instance. The other site keeps a stopped copy of the instance, called a standby.
 */

import type { Command } from 'commander';
import type { OpInput } from '../../../src/config/model.ts';
import { uncomparedWarning } from '../../../src/text/site-warnings.ts';
import { parseDuration } from '../../options/sizes.ts';
import { confirm } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { addSubmitOptions, type SubmitOptions, submitJobs } from '../../runtime/submit.ts';

export interface ChoiceOptions extends SubmitOptions {
  readonly tags?: string;
}

interface Options extends ChoiceOptions {
  readonly force?: true;
  readonly shutdownTimeout?: string;
  readonly acceptDifferences?: true;
  readonly point?: string;
  readonly before?: string;
  readonly start?: boolean;
  readonly ignorePeer?: true;
}

export function addChoice(command: Command): Command {
  return addSubmitOptions(command)
    .argument('[instances...]', 'without instances and --tags, all are chosen')
    .option('--tags <tags>', 'choose the instances that have one of these tags (comma-separated)');
}

export function choiceOf(instances: readonly string[], { tags }: ChoiceOptions): Record<string, unknown> {
  return { ...(instances.length > 0 && { instances }), ...(tags !== undefined && { tags: tags.split(',') }) };
}

function roleCommand(site: Command, verb: string, ...examples: string[]): Command {
  const command = addExamples(site.command(verb), ...examples).argument('<site>', 'the other site');
  return addChoice(command).option('-f, --force', 'do not ask for confirmation');
}

const showsDryRun = ({ terminal, globals }: Session): boolean => terminal.stdin_is_tty && !globals.json;

/**
 * Asks for confirmation and submits the opcode. On a terminal, it first shows a dry run, which names the
 * affected instances.
 */
async function confirmAndSubmit(
  session: Session,
  op: OpInput,
  options: Options,
  effect: string,
): Promise<ExitStatus> {
  const asks = !options.force && !options.dryRun;
  if (asks && showsDryRun(session)) {
    const status = await submitJobs(session, [[{ ...op, dry_run: true }]], {});
    if (status !== exit_status.ok) return status;
  }
  await confirm(session, effect, !asks);
  return submitJobs(session, [[op]], options);
}

/**
 * Parses `--before`, an age or a date, into seconds since 1970. A date without a time zone is in this host's
 * local time.
 */
export function parseBefore(text: string, now_ms: number): number {
  if (/^\d+[smhdw]$/.test(text)) return now_ms / 1000 - parseDuration(text, '--before');
  const time_ms = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d/.test(text)
    ? Date.parse(text.replace(' ', 'T'))
    : Number.NaN;
  if (Number.isNaN(time_ms))
    throw usageError(
      `--before: invalid time "${text}"`,
      'a time such as "2026-03-01 14:30", or an age such as 2h',
    );
  return time_ms / 1000;
}

function addSwitch(site: Command, wrap: Wrap): void {
  roleCommand(site, 'switch', 'skein site switch dr', 'skein site switch dr web1 --dry-run')
    .description('move instances to the other site without losing data; run it where they are running')
    .option(
      '--shutdown-timeout <duration>',
      'how long a guest may take to shut down before it is killed (default: 2m)',
    )
    .option(
      '--accept-differences',
      'also move guests whose standbys lack some of their settings, which --dry-run names',
    )
    .action(
      wrap((session, site_name: string, instances: string[], options: Options) => {
        const timeout = options.shutdownTimeout;
        const op = {
          OP_ID: 'OP_SITE_SWITCH',
          site_name,
          ...choiceOf(instances, options),
          ...(timeout !== undefined && { shutdown_timeout: parseDuration(timeout, '--shutdown-timeout') }),
          ...(options.acceptDifferences && { accept_differences: true }),
        };
        return confirmAndSubmit(
          session,
          op,
          options,
          `The guests will be shut down here and started at site ${site_name}.`,
        );
      }),
    );
}

function addPromote(site: Command, wrap: Wrap): void {
  roleCommand(site, 'promote', 'skein site promote prod', 'skein site promote prod db1 --before 2h')
    .description('run the instances of a lost site here; writes after their recovery points are lost')
    .option('--point <id>', 'the recovery point of one instance (default: the newest)')
    .option(
      '--before <time>',
      'use the newest points before a time ("2026-03-01 14:30") or of at least an age (2h)',
    )
    .option('--no-start', 'do not start the guests')
    .option('--ignore-peer', 'promote even if the other site answers; its guests are then killed')
    .action(
      wrap((session, site_name: string, instances: string[], options: Options) => {
        const { point, before, start, ignorePeer } = options;
        const op = {
          OP_ID: 'OP_SITE_PROMOTE',
          site_name,
          ...choiceOf(instances, options),
          ...(point !== undefined && { point }),
          ...(before !== undefined && { before: parseBefore(before, session.terminal.now_ms()) }),
          ...(start === false && { start }),
          ...(ignorePeer && { ignore_peer: true }),
        };
        const effect = `Writes after the recovery points will be missing. If site ${site_name} is only cut off, the guests will run at both sites until the link returns.`;
        return confirmAndSubmit(session, op, options, effect);
      }),
    );
}

/**
 * Returns a warning if the other site has put standbys into service (promoted them) without comparing their
 * disks with their checksums. The job gives the same warning, so it is needed only if the confirmation prompt
 * is not preceded by a dry run.
 */
async function releaseWarnings(
  session: Session,
  site: string,
  instances: readonly string[],
  options: Options,
): Promise<readonly string[]> {
  if (options.force || options.dryRun || showsDryRun(session)) return [];
  const replicas = (await session.call('site.status', {})).find(({ name }) => name === site)?.replicas ?? [];
  const is_named = instances.length > 0 && options.tags === undefined;
  const names = replicas
    .filter(({ name, uuid }) => !is_named || instances.includes(name) || instances.includes(uuid))
    .flatMap(({ name, promoted_uncompared }) => (promoted_uncompared ? name : []));
  return names.length === 0 ? [] : [uncomparedWarning(site, names.join(', '))];
}

function addRelease(site: Command, wrap: Wrap): void {
  roleCommand(site, 'release', 'skein site release dr')
    .description('give up the disks of diverged instances, so that they become standbys')
    .action(
      wrap(async (session, site_name: string, instances: string[], options: Options) => {
        const op = { OP_ID: 'OP_SITE_RELEASE', site_name, ...choiceOf(instances, options) };
        const effect = `The diverged disks will be overwritten with the data of site ${site_name}.`;
        const warnings = await releaseWarnings(session, site_name, instances, options);
        return confirmAndSubmit(session, op, options, [effect, ...warnings].join(' '));
      }),
    );
}

export function addRoleCommands(site: Command, wrap: Wrap): void {
  for (const add of [addSwitch, addPromote, addRelease]) add(site, wrap);
}
