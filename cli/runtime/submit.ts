/**
 * Submits jobs and follows them. A submission keeps the same request ID across all its retries, so that a
 * broken connection never creates a job twice.
 */

import type { Command } from 'commander';
import { user_data_params } from '../../src/config/instances/os-parameters.ts';
import type { Job, OpInput } from '../../src/config/model.ts';
import type { JobLines } from '../ganeti/job-lines.ts';
import { jobsWithOwnTemplates } from '../options/own-templates.ts';
import { reportEnd, watchJob, watchOrCancel } from '../output/job-view.ts';
import { type ExitStatus, exit_status, usageError } from './exit-status.ts';
import { localUserReason } from './local-user.ts';
import type { Session } from './session.ts';

export interface SubmitOptions {
  readonly submit?: boolean;
  readonly printJobid?: boolean;
  readonly priority?: string;
  readonly reason?: string;
  readonly dryRun?: boolean;
  /**
   * If true, nothing is printed for jobs that succeed. This is for jobs that only prepare or clean up for
   * another job.
   */
  readonly quiet?: boolean;
  /** With `quiet`: Ctrl-C cancels the job, because nobody would use or remove its result. */
  readonly is_temporary?: boolean;
  /**
   * Whether to print `JobID: 17` on standard error with `--submit`. Ganeti does that, and scripts search for
   * it.
   */
  readonly sayJobId?: boolean;
  /** Further opcode parameters, from the options that only the `gnt-*` programs have. */
  readonly params?: Readonly<Record<string, unknown>>;
}

const priorities: Readonly<Record<string, number>> = { low: 10, normal: 0, high: -10 };

/**
 * Adds Ganeti's options for a command that submits jobs.
 * @param dry_run the help text of `--dry-run`
 */
export function addSubmitOptions(
  command: Command,
  dry_run = 'check the request, but change nothing',
): Command {
  return command
    .option('--submit', 'print the job ID and do not wait for the job')
    .option('--print-jobid', 'print the job ID, then wait for the job')
    .option('--priority <priority>', 'job priority: low, normal or high')
    .option('--reason <text>', 'a note to record with the job')
    .option('--dry-run', dry_run);
}

export function parsePriority(text: string): number {
  const value = priorities[text];
  if (value !== undefined) return value;
  throw usageError(`--priority: invalid value "${text}"`, `one of ${Object.keys(priorities).join(', ')}`);
}

/** Callbacks and settings for waiting for the submitted jobs. */
export interface Following {
  /** Prints the result of a successful job. It is not called with `--json`, which prints the whole jobs. */
  readonly onSuccess?: (job: Job) => void;
  /** Gets each job that has succeeded, also with --json. */
  readonly onResult?: (job: Job) => void;
  /** If false, the job's log is not printed. */
  readonly show_log?: boolean;
  /** If false, `--json` prints the jobs only after a failure, because the command has its own result. */
  readonly print_json?: boolean;
  /** Returns the IDs of the child jobs that a successful job has submitted. They are waited for too. */
  readonly left?: (job: Job) => readonly number[];
}

/**
 * Returns the IDs of the jobs that this job has submitted, if any. Its result lists them in Ganeti's format,
 * `{jobs: [[true, id], …]}`.
 */
export function childJobs({ ops }: Job): readonly number[] {
  const result = ops[0]?.result as { readonly jobs?: readonly (readonly [boolean, number])[] } | null;
  return result?.jobs?.map(([, id]) => id) ?? [];
}

/**
 * Returns the reason trail for a job that this command submits. That is Ganeti's record of who asked for a
 * job and why, as a list of [source, text, time in nanoseconds].
 */
export function jobReason(session: Session, options: SubmitOptions): [string, string, number][] {
  const { terminal } = session;
  const [program, ...command] = session.called;
  const time_ns = terminal.now_ms() * 1_000_000;
  const reason: [string, string, number][] = [
    [`gnt:client:${program}`, command.join(' '), time_ns],
    localUserReason(terminal),
  ];
  if (options.reason !== undefined) reason.unshift(['gnt:user', options.reason, time_ns]);
  return reason;
}

/**
 * Returns a random UUID. On a host it is read from the kernel, which saves the 8 ms that node:crypto takes to
 * load.
 */
function newRequestId({ remote }: Session): string {
  if (remote !== null || process.platform !== 'linux') return crypto.randomUUID();
  return process.getBuiltinModule('node:fs').readFileSync('/proc/sys/kernel/random/uuid', 'latin1').trim();
}

/** Submits one job for each list of opcodes, and returns their IDs. */
export async function sendJobs(
  session: Session,
  jobs: readonly (readonly OpInput[])[],
  options: SubmitOptions,
): Promise<readonly number[]> {
  const priority = options.priority === undefined ? null : parsePriority(options.priority);
  const reason = jobReason(session, options);
  if (!options.quiet) await warnOfUserData(session, jobs.flat());
  const own_jobs = await jobsWithOwnTemplates(session, jobs);
  const answer = await session.callAgain('submit', {
    request_id: newRequestId(session),
    jobs: own_jobs.map((ops) => ({
      ops: ops.map((op) => ({ ...op, ...options.params, ...(options.dryRun ? { dry_run: true } : {}) })),
      ...(priority === null ? {} : { priority }),
      reason,
    })),
  });
  return answer.jobs;
}

/** Submits one job for each list of opcodes and, unless --submit, waits for all. */
export async function submitJobs(
  session: Session,
  jobs: readonly (readonly OpInput[])[],
  options: SubmitOptions,
  following: Following = {},
): Promise<ExitStatus> {
  const { terminal } = session;
  const ids = await sendJobs(session, jobs, options);
  const { ganeti, json } = session.globals;
  const lines =
    ganeti && !json ? (await import('../ganeti/job-lines.ts')).jobLines(session.called, jobs) : {};
  if (options.submit || options.printJobid) {
    const { submitted = String } = options.printJobid ? {} : lines;
    if (options.submit && json) session.printJson({ jobs: ids });
    else session.printLines(ids.map((id, at) => submitted(id, at)));
  }
  if (options.submit) {
    if (options.sayJobId) for (const id of ids) terminal.err(`JobID: ${id}\n`);
    return exit_status.ok;
  }
  if (options.quiet) return waitQuietly(session, ids, options);
  const status = await (options.dryRun
    ? waitForJobs(session, ids, {}, {})
    : waitForJobs(session, ids, following, lines));
  if (options.dryRun && status === exit_status.ok) terminal.err('This was a dry run: nothing was changed.\n');
  return status;
}

async function waitQuietly(
  session: Session,
  ids: readonly number[],
  { is_temporary }: SubmitOptions,
): Promise<ExitStatus> {
  for (const id of ids) {
    const watched = await (is_temporary
      ? watchOrCancel(session, id, false)
      : watchJob(session, id, false, true));
    if (watched.type === 'detached') return exit_status.failure;
    if (watched.job.status !== 'success') return reportEnd(session, watched.job, true);
  }
  return exit_status.ok;
}

async function waitForJobs(
  session: Session,
  submitted: readonly number[],
  { onSuccess, onResult, show_log = true, print_json = true, left }: Following,
  lines: JobLines,
): Promise<ExitStatus> {
  const say = (said: readonly string[] = []): void => {
    for (const line of said) session.print(line);
  };
  // If the command prints a table or a document on standard output, the job's log must not be mixed into it.
  const prints_data = onSuccess !== undefined && lines.result === undefined;
  say(lines.begun?.(submitted, false));
  const ids = [...submitted];
  const ended: Job[] = [];
  let status: ExitStatus = exit_status.ok;
  for (const [at, id] of ids.entries()) {
    say(lines.waiting?.(id, at));
    const watched = await watchJob(session, id, show_log, prints_data);
    if (watched.type === 'detached') {
      const rest = ids.slice(at);
      session.terminal.err(
        `\nThe job keeps running. To follow it again:\n${rest.map((job) => `  skein job watch ${job}\n`).join('')}`,
      );
      return exit_status.failure;
    }
    ended.push(watched.job);
    const own = reportEnd(session, watched.job, session.globals.json === true || onSuccess !== undefined);
    if (own !== exit_status.ok) {
      status = own;
      continue;
    }
    onResult?.(watched.job);
    if (lines.result) say(lines.result(watched.job));
    else if (!session.globals.json) onSuccess?.(watched.job);
    const more = left?.(watched.job) ?? [];
    say(lines.begun?.(more, true));
    ids.push(...more);
  }
  say(lines.closing?.(ended));
  if (session.globals.json && (print_json || status !== exit_status.ok))
    session.printJson(ids.length === 1 ? ended[0] : ended);
  return status;
}

/**
 * Warns about mistakes in cloud-init user data. The job cannot check it, because the job sees only the
 * encrypted data.
 */
async function warnOfUserData({ terminal }: Session, ops: readonly OpInput[]): Promise<void> {
  for (const op of ops) {
    const params = { ...(op['osparams'] as object), ...(op['osparams_private'] as object) };
    if (!user_data_params.some((name) => name in params)) continue;
    const problem = (await import('../options/user-data-check.ts')).userDataProblem(params);
    if (problem !== null) terminal.err(`WARNING: user data: ${problem}\n`);
  }
}
