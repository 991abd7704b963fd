/** `skein job`: what was asked for, how far it is, and what became of it. */
import type { Job } from '../../src/config/model.ts';
import { parseWhole } from '../options/key-values.ts';
import { parseDuration } from '../options/sizes.ts';
import { dumpLines } from '../output/dump.ts';
import type { Row } from '../output/fields.ts';
import { printInfo } from '../output/info.ts';
import { reportEnd, watchJob } from '../output/job-view.ts';
import { addListFields, addListOptions, type ListOptions, printList } from '../output/list.ts';
import { confirmAsGaneti } from '../runtime/confirm.ts';
import { CliError, type ExitStatus, exit_status, usageError } from '../runtime/exit-status.ts';
import type { Register } from '../runtime/register.ts';
import type { Session } from '../runtime/session.ts';
import { parsePriority } from '../runtime/submit.ts';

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
  /** Of gnt-job (ganeti/options.ts). */
  readonly params?: { readonly kill?: boolean; readonly confirmed?: boolean };
}

function jobId(text: string): number {
  return parseWhole(text, 'job', 1);
}

/** The jobs that the options are about; null: all. */
function statusFilter(options: JobListOptions): readonly unknown[] | null {
  const wanted = [
    ...(options.pending ? ['queued', 'waiting', 'canceling'] : []),
    ...(options.running ? ['running'] : []),
    ...(options.error ? ['error'] : []),
    ...(options.finished ? ['success', 'error', 'canceled'] : []),
  ];
  return wanted.length === 0 ? null : ['|', ...wanted.map((status) => ['==', 'status', status])];
}

/** Ids given, or those of all jobs in the states named. */
async function selectJobs(
  session: Session,
  args: readonly string[],
  options: SelectOptions,
  verb: string,
): Promise<readonly number[]> {
  const by_state = options.pending || options.queued || options.waiting;
  if (by_state && args.length > 0) throw usageError(`job ${args[0]} was named beside a state`, 'one of both');
  if (!by_state) {
    if (args.length === 0) throw usageError('no job was named', 'a job id, or --pending');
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

/** `skein` also undoes jobs that run; `gnt-job` only with Ganeti's words for ending those. */
async function cancel(
  session: Session,
  args: readonly string[],
  options: CancelOptions,
): Promise<ExitStatus> {
  const { kill, confirmed } = options.params ?? {};
  if (kill && !confirmed)
    throw new CliError('--kill stops and undoes jobs that run', 'the same with --yes-do-it');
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

/** @param announce false: it only waits, as `gnt-job wait` does */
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

export const register: Register = (program, wrap) => {
  const job = program.command('job').description('what was asked for and what became of it');
  addListOptions(job.command('list'))
    .description('table of jobs')
    .argument('[jobs...]')
    .option('--pending', 'only those that have not begun')
    .option('--running', 'only those that run')
    .option('--error', 'only those that failed')
    .option('--finished', 'only those that have ended')
    .option('--archived', 'also those in this node’s archive')
    .action(
      wrap((session, args: string[], options: JobListOptions) =>
        printList(session, 'job', args, options, statusFilter(options)),
      ),
    );
  addListFields(job, wrap, 'job');
  job
    .command('info')
    .alias('show')
    .description('everything about jobs')
    .argument('<jobs...>')
    .option('--stale', 'answer from this node’s own copy')
    .action(
      wrap(async (session, ids: string[], options: { readonly stale?: boolean }) => {
        const names = ids.map((id) => String(jobId(id)));
        // Loaded when needed: every command would pay for it.
        const { described } = await import('../ganeti/describe.ts');
        await printInfo(session, 'job', names, false, options.stale === true, (row) =>
          dumpLines(described.job(row)),
        );
      }),
    );
  job
    .command('watch')
    .alias('wait')
    .description('follow a job to its end; its exit status is the job’s')
    .argument('<job>')
    .action(
      wrap((session, id: string) =>
        watch(session, jobId(id), !(session.globals.ganeti && job.args[0] === 'wait')),
      ),
    );
  job
    .command('cancel')
    .description(
      'cancel jobs: a waiting one at once; a running one is undone (gnt-job: with --kill --yes-do-it)',
    )
    .argument('[jobs...]')
    .option('-f, --force', 'gnt-job does not ask about jobs chosen by their state')
    .option('--pending', 'all that have not begun')
    .option('--queued', 'all that are queued')
    .option('--waiting', 'all that wait for locks')
    .action(wrap((session, ids: string[], options: CancelOptions) => cancel(session, ids, options)));
  job
    .command('change-priority')
    .description('low, normal or high')
    .argument('[jobs...]')
    .requiredOption('--priority <priority>', 'low, normal or high')
    .option('-f, --force', 'gnt-job does not ask about jobs chosen by their state')
    .option('--pending', 'all that have not begun')
    .option('--queued', 'all that are queued')
    .option('--waiting', 'all that wait for locks')
    .action(
      wrap(async (session, ids: string[], options: SelectOptions & { readonly priority: string }) => {
        const priority = parsePriority(options.priority);
        for (const id of await selectJobs(session, ids, options, 'change the priority of'))
          await session.call('job.priority', { job: id, priority });
      }),
    );
  job
    .command('archive')
    .description('move jobs that have ended to the archive, which keeps them for 21 days')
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
  job
    .command('autoarchive')
    .description('archive jobs that ended so long ago; after 6 hours they go by themselves')
    .argument('<age>', '30m, 6h, 2d, or all')
    .action(
      wrap(async (session, age: string) => {
        const age_s = age === 'all' ? 0 : parseDuration(age, 'age');
        const { archived } = await session.call('job.autoarchive', { age_s });
        if (session.globals.json) session.printJson({ archived });
        else if (session.globals.ganeti) session.print(`Archived ${archived} jobs, 0 unchecked left`);
        else session.print(`${archived} archived`);
      }),
    );
  job
    .command('why')
    .description('what a job waits for, or what it is at')
    .argument('<job>')
    .action(
      wrap(async (session, id: string) => {
        const answer = await session.call('job.why', { job: jobId(id) });
        if (session.globals.json) session.printJson(answer);
        else session.print(answer.why ?? `job ${id} waits for nothing; more: skein job info ${id}`);
      }),
    );
};
