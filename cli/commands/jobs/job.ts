/** `skein job`: lists, follows, cancels and archives jobs. */
import type { Job } from '../../../src/config/model.ts';
import { parseWhole } from '../../options/key-values.ts';
import { parseDuration } from '../../options/sizes.ts';
import { dumpLines } from '../../output/dump.ts';
import type { Row } from '../../output/fields.ts';
import { printInfo } from '../../output/info.ts';
import { reportEnd, watchJob } from '../../output/job-view.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../../output/list.ts';
import { confirmAsGaneti } from '../../runtime/confirm.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { parsePriority } from '../../runtime/submit.ts';

interface JobListOptions extends ListOptions {
  readonly pending?: boolean;
  readonly running?: boolean;
  readonly error?: boolean;
  readonly finished?: boolean;
}

interface SelectOptions {
  readonly force?: boolean;
  readonly pending?: boolean;
  readonly queued?: boolean;
  readonly waiting?: boolean;
}

interface CancelOptions extends SelectOptions {
  /**
   * The values of the options that only the Ganeti-compatible `gnt-job` has (see ganeti/options.ts): `--kill`
   * and `--yes-do-it`.
   */
  readonly params?: { readonly kill?: boolean; readonly confirmed?: boolean };
}

function jobId(text: string): number {
  return parseWhole(text, 'job', 1);
}

/** Returns the query filter for the status options, or null if none was given. */
function statusFilter(options: JobListOptions): readonly unknown[] | null {
  const wanted = [
    ...(options.pending ? ['queued', 'waiting', 'canceling'] : []),
    ...(options.running ? ['running'] : []),
    ...(options.error ? ['error'] : []),
    ...(options.finished ? ['success', 'error', 'canceled'] : []),
  ];
  return wanted.length === 0 ? null : ['|', ...wanted.map((status) => ['==', 'status', status])];
}

/**
 * Returns the job IDs that were given as arguments, or the IDs of all jobs in the states that the options
 * select.
 */
async function selectJobs(
  session: Session,
  args: readonly string[],
  options: SelectOptions,
  verb: string,
): Promise<readonly number[]> {
  const by_state = options.pending || options.queued || options.waiting;
  if (by_state && args.length > 0)
    throw usageError(
      `a job ID (${args[0]}) cannot be combined with --pending, --queued or --waiting`,
      'only one of them',
    );
  if (!by_state) {
    if (args.length === 0) throw usageError('no job was given', 'a job ID, or --pending');
    return args.map(jobId);
  }
  const rows = await session.query('job', [], false);
  const match = (row: Row): boolean =>
    (row.status === 'queued' && (options.pending || options.queued) === true) ||
    (row.status === 'waiting' && (options.pending || options.waiting) === true);
  const found = rows.filter(match);
  const named = found.map(({ id, summary }) => `${id} ${summary}`).join('; ');
  await confirmAsGaneti(
    session,
    `This will ${verb} these jobs: ${named}.`,
    options.force || found.length === 0,
  );
  return found.map((row) => Number(row.id));
}

/**
 * Cancels jobs. `skein` also rolls back running jobs. `gnt-job` does that only with Ganeti's options
 * `--kill --yes-do-it`.
 */
async function cancel(
  session: Session,
  args: readonly string[],
  options: CancelOptions,
): Promise<ExitStatus> {
  const { kill, confirmed } = options.params ?? {};
  if (kill && !confirmed)
    throw new CliError('--kill stops running jobs and rolls them back', 'the same command with --yes-do-it');
  const only = session.globals.ganeti && !kill ? { unless_begun: true } : {};
  const answers = [];
  for (const job of await selectJobs(session, args, options, 'cancel'))
    answers.push({ job, ...(await session.call('job.cancel', { job, ...only })) });
  if (session.globals.json) session.printJson(answers);
  else
    for (const { job, canceled, message } of answers)
      session.print(message || `job ${job} ${canceled ? 'canceled' : 'not canceled'}`);
  return answers.every(({ canceled }) => canceled) ? exit_status.ok : exit_status.failure;
}

/**
 * Waits for a job to end, and returns an exit status that says whether it succeeded.
 * @param announce if false, it waits without printing the job's progress, as `gnt-job wait` does
 */
async function watch(session: Session, id: number, announce: boolean): Promise<ExitStatus> {
  if (session.globals.ganeti && !session.globals.json && announce) {
    const head = `Output from job ${id} follows`;
    session.printLines([head, '-'.repeat(head.length)]);
  }
  const watched = await watchJob(session, id, announce);
  if (watched.type === 'detached') {
    session.terminal.err(`\nThe job keeps running. To follow it again: skein job watch ${id}\n`);
    return exit_status.failure;
  }
  const job: Job = watched.job;
  if (session.globals.json) session.printJson(job);
  return reportEnd(session, job, session.globals.json === true);
}

/** Returns the fields of a job for display, with the submitter inserted after the job's ID and status. */
function withSubmitter(lines: Row, { submitter }: Row): Row {
  return {
    'Job ID': lines['Job ID'],
    Status: lines['Status'],
    'Submitted by': submitter || '-',
    ...lines,
  };
}

export const register: Register = (program, wrap) => {
  const job = program.command('job').description('list, inspect and cancel jobs');
  addListOptions(
    addExamples(job.command('list'), 'skein job list', {
      note: 'List failed jobs',
      line: 'skein job list --error',
    }),
  )
    .description('list jobs')
    .argument('[jobs...]')
    .option('--pending', 'only jobs that have not started')
    .option('--running', 'only running jobs')
    .option('--error', 'only failed jobs')
    .option('--finished', 'only finished jobs')
    .option('--archived', 'include the jobs in this node’s archive')
    .action(
      wrap((session, args: string[], options: JobListOptions) =>
        printList(session, 'job', args, options, statusFilter(options)),
      ),
    );
  addListFields(job, wrap, 'job');
  addExamples(job.command('info'), 'skein job info 42')
    .alias('show')
    .description('show the details and logs of jobs')
    .argument('<jobs...>')
    .option('--stale', 'use this node’s local data, which may be out of date')
    .action(
      wrap(async (session, ids: string[], options: { readonly stale?: boolean }) => {
        const names = ids.map((id) => String(jobId(id)));
        // This module is imported only here, so that it does not slow down the start of the other commands.
        const { described } = await import('../../ganeti/describe.ts');
        await printInfo(session, 'job', names, false, options.stale === true, (row) =>
          dumpLines(session.globals.ganeti ? described.job(row) : withSubmitter(described.job(row), row)),
        );
      }),
    );
  addExamples(job.command('watch'), 'skein job watch 42')
    .alias('wait')
    .description('follow a job until it finishes; the exit status shows whether it succeeded')
    .argument('<job>')
    .action(
      wrap((session, id: string) =>
        watch(session, jobId(id), !(session.globals.ganeti && job.args[0] === 'wait')),
      ),
    );
  addExamples(job.command('cancel'), 'skein job cancel 42')
    .description('cancel jobs; a running job is rolled back (gnt-job needs --kill --yes-do-it for that)')
    .argument('[jobs...]')
    .option('-f, --force', 'gnt-job only: do not ask for confirmation when selecting jobs by state')
    .option('--pending', 'select all jobs that have not started')
    .option('--queued', 'select all queued jobs')
    .option('--waiting', 'select all jobs that are waiting for locks')
    .action(wrap((session, ids: string[], options: CancelOptions) => cancel(session, ids, options)));
  addExamples(job.command('change-priority'), 'skein job change-priority --priority high 42')
    .description('change the priority of jobs')
    .argument('[jobs...]')
    .requiredOption('--priority <priority>', 'low, normal or high')
    .option('-f, --force', 'gnt-job only: do not ask for confirmation when selecting jobs by state')
    .option('--pending', 'select all jobs that have not started')
    .option('--queued', 'select all queued jobs')
    .option('--waiting', 'select all jobs that are waiting for locks')
    .action(
      wrap(async (session, ids: string[], options: SelectOptions & { readonly priority: string }) => {
        const priority = parsePriority(options.priority);
        for (const id of await selectJobs(session, ids, options, 'change the priority of'))
          await session.call('job.priority', { job: id, priority });
      }),
    );
  addExamples(job.command('archive'), 'skein job archive 41 42')
    .description('move finished jobs to the archive, which keeps them for 21 days')
    .argument('<jobs...>')
    .action(
      wrap(async (session, ids: string[]) => {
        const { archived } = await session.call('job.archive', { jobs: ids.map(jobId) });
        if (session.globals.json) session.printJson({ archived });
        else if (!session.globals.ganeti) session.print(`${archived} of ${ids.length} archived`);
        else if (archived < ids.length) session.terminal.err(`${archived} of ${ids.length} archived\n`);
        return archived === ids.length ? exit_status.ok : exit_status.failure;
      }),
    );
  addExamples(job.command('autoarchive'), 'skein job autoarchive 1h')
    .description('archive finished jobs older than the given age; this happens automatically after 6 hours')
    .argument('<age>', 'a duration such as 30m, 6h or 2d, or `all`')
    .action(
      wrap(async (session, age: string) => {
        const age_s = age === 'all' ? 0 : parseDuration(age, 'age');
        const { archived } = await session.call('job.autoarchive', { age_s });
        if (session.globals.json) session.printJson({ archived });
        else if (session.globals.ganeti) session.print(`Archived ${archived} jobs, 0 unchecked left`);
        else session.print(`${archived} archived`);
      }),
    );
  addExamples(job.command('why'), 'skein job why 42')
    .description('show what a job is waiting for or working on')
    .argument('<job>')
    .action(
      wrap(async (session, id: string) => {
        const answer = await session.call('job.why', { job: jobId(id) });
        if (session.globals.json) session.printJson(answer);
        else
          session.print(
            answer.why ?? `job ${id} is not waiting for anything. For details: skein job info ${id}`,
          );
      }),
    );
};
