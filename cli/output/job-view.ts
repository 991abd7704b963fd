/**
 * The live view of a job: its log lines as they come, and on a terminal one status line below them with the
 * step, a bar and the time left. Ctrl-C detaches: the job keeps running.
 */

import { withNames } from '../../src/config/jobs/reason-trail.ts';
import type { Job } from '../../src/config/model.ts';
import { opErrorInfo } from '../../src/errors/received.ts';
import type { JobEvent } from '../../src/node/base/api/api-data.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { printable } from '../../src/text/escape.ts';
import { failedOp } from '../../src/text/runbooks.ts';
import { failureText } from '../../src/text/terms.ts';
import { ctime } from '../ganeti/ctime.ts';
import { CliError, type ExitStatus, errorText, exit_status } from '../runtime/exit-status.ts';
import { retry_pauses_ms, type Session } from '../runtime/session.ts';
import type { Terminal } from '../runtime/terminal.ts';
import { successLine } from './job-outcome.ts';
import { isFinal, logText, opAdvice, opError, opFailure } from './job-text.ts';
import { log_interval_ms } from './transfer-progress.ts';

type Progress = Extract<JobEvent, { type: 'progress' }>;

const isWait = ({ text }: Progress): boolean => text.startsWith('waiting ');

/**
 * Formats the status line, such as `[#####.....]  50 %, 12 s left`. If the total is unknown, there is no bar.
 */
export function progressText(progress: Progress, columns: number): string {
  const { step, text, done, total, eta_s } = progress;
  let line = [...new Set([isWait(progress) ? '' : step, text])].filter((part) => part !== '').join(': ');
  if (done !== null && total !== null && total > 0) {
    const share = Math.min(1, Math.max(0, done / total));
    const filled = Math.round(share * 20);
    line += ` [${'#'.repeat(filled)}${'.'.repeat(20 - filled)}] ${String(Math.floor(share * 100)).padStart(3)} %`;
  }
  if (eta_s !== null) line += `, ${Math.ceil(eta_s)} s left`;
  const clean = line.replaceAll(/[\u0000-\u001f\u007f]/g, ' ');
  return clean.length < columns ? clean : `${clean.slice(0, columns - 2)}…`;
}

/** Prints what is new in each event; keeps one status line at the bottom of a terminal. */
export class JobView {
  private readonly terminal: Terminal;
  private readonly live: boolean;
  private readonly show_log: boolean;
  private readonly as_ganeti: boolean;
  private readonly seen = new Map<number, number>();
  private readonly waits = new Set<string>();
  private status: string | null = null;
  private shown = '';
  private logged_ms: number | undefined;

  /** @param as_ganeti whether to print the job's log to standard output, in Ganeti's format */
  constructor(terminal: Terminal, show_log = true, as_ganeti = false) {
    this.as_ganeti = as_ganeti;
    this.terminal = terminal;
    this.show_log = show_log;
    this.live = terminal.err_is_tty;
  }

  event(event: JobEvent): void {
    if (event.type === 'progress') {
      if (this.live) this.setShown(progressText(event, this.terminal.columns));
      else if (this.show_log && isWait(event) && !this.waits.has(event.text)) {
        // Without a terminal there is no status line, so print each reason for waiting once, as a normal
        // line.
        this.waits.add(event.text);
        this.line(logText(event.text));
      } else if (this.show_log && !this.as_ganeti && event.total) this.logProgress(event);
      return;
    }
    this.job(event.job);
  }

  private logProgress(event: Progress): void {
    const now_ms = this.terminal.now_ms();
    this.logged_ms ??= now_ms;
    if (now_ms - this.logged_ms < log_interval_ms) return;
    this.logged_ms = now_ms;
    this.line(progressText(event, this.terminal.columns));
  }

  /** Prints the job's new log lines, and updates the status line if the job's status has changed. */
  job(job: Job): void {
    for (const [at, op] of this.show_log ? job.ops.entries() : []) {
      const last = this.seen.get(at) ?? 0;
      for (const [serial, [seconds], kind, text] of op.log) {
        if (serial <= last) continue;
        this.seen.set(at, serial);
        if (this.as_ganeti) {
          this.line(`${ctime(seconds)} ${kind === 'warning' ? ' - WARNING: ' : ''}${logText(text)}`, 'out');
          continue;
        }
        const time = new Date(seconds * 1000).toISOString().slice(11, 19);
        this.line(`${time} ${kind === 'warning' ? 'WARNING: ' : ''}${logText(text)}`);
      }
    }
    if (job.status === this.status) return;
    this.status = job.status;
    if (this.live && !isFinal(job.status)) this.setShown(`job ${job.id} is ${job.status}`);
  }

  /** Prints a line above the status line. */
  line(text: string, stream: 'out' | 'err' = 'err'): void {
    const shown = this.shown;
    this.setShown('');
    this.terminal[stream](`${text}\n`);
    this.setShown(shown);
  }

  /** Removes the status line. */
  end(): void {
    this.setShown('');
  }

  private setShown(text: string): void {
    if (!this.live || text === this.shown) return;
    this.terminal.err(Buffer.from(`\r\u001b[K${printable(text)}`));
    this.shown = text;
  }
}

export type Watched = { readonly type: 'ended'; readonly job: Job } | { readonly type: 'detached' };

/**
 * Follows a job until it ends or the user presses Ctrl-C. It reconnects a limited number of times if the
 * connection breaks.
 * @param show_log whether to print the job's log lines
 * @param prints_data whether the command prints data on standard output. The log then never goes there.
 */
export async function watchJob(
  session: Session,
  id: number,
  show_log = true,
  prints_data = false,
): Promise<Watched> {
  const { ganeti = false, json = false } = session.globals;
  const view = new JobView(session.terminal, show_log, ganeti && !json && !prints_data);
  const detached = Promise.withResolvers<Watched>();
  const state = { detached: false };
  const undo = session.terminal.onInterrupt(() => {
    state.detached = true;
    detached.resolve({ type: 'detached' });
  });
  try {
    return await Promise.race([followJob(session, id, view, state), detached.promise]);
  } finally {
    view.end();
    undo();
  }
}

/** Like {@link watchJob}, but the first Ctrl-C cancels the job, and its rollback is waited for. */
export async function watchOrCancel(session: Session, id: number, show_log: boolean): Promise<Watched> {
  const watched = await watchJob(session, id, show_log, true);
  if (watched.type === 'ended') return watched;
  await session.callAgain('job.cancel', { job: id });
  return watchJob(session, id, false, true);
}

/**
 * Follows a job until it ends or the caller sets `state.detached`. It reconnects a limited number of times if
 * the connection breaks.
 */
export async function followJob(
  session: Session,
  id: number,
  view: JobView,
  state: { detached: boolean },
): Promise<Watched> {
  for (let attempt = 0; ; attempt++) {
    try {
      const onEvent = (event: unknown): void => {
        if (state.detached) return;
        attempt = 0;
        view.event(event as JobEvent);
      };
      const job = await session.call('job.watch', { job: id }, { timeout_ms: null, onEvent });
      view.job(job);
      return { type: 'ended', job };
    } catch (error) {
      // After Ctrl-C, this side has closed the connection, so do not reconnect.
      if (state.detached) return { type: 'detached' };
      const pause_ms = retry_pauses_ms[attempt];
      const lost =
        error instanceof ApiCallError &&
        (error.code === 'unknown-outcome' ||
          error.code === 'no-quorum' ||
          (error.code === 'unavailable' && attempt > 0));
      if (!lost) throw error;
      if (pause_ms === undefined) {
        throw new CliError(
          `cannot follow job ${id}, which may still be running: ${error.message}`,
          `skein job watch ${id}`,
        );
      }
      view.line(`cannot follow job ${id} (${error.message}); retrying in ${pause_ms / 1000} s`);
      await session.disconnect();
      await new Promise((resolve) => setTimeout(resolve, pause_ms));
      if (state.detached) return { type: 'detached' };
    }
  }
}

/** Prints how a job ended, and returns the exit status. `quiet` suppresses the success message. */
export function reportEnd(session: Session, stored: Job, quiet: boolean): ExitStatus {
  const job = withNames(stored);
  if (job.status === 'success') {
    const why = job.ops.flatMap(({ result }) => (result as { restarted?: string } | null)?.restarted ?? []);
    if (why.length > 0) {
      const text = `job ${job.id} restarted the guest instead of migrating it: ${why.join('; ')}`;
      session.terminal.err(`WARNING: ${logText(text)}\n`);
      return exit_status.ok;
    }
    if (!quiet) session.terminal.err(`${successLine(job)}\n`);
    return exit_status.ok;
  }
  if (job.status === 'canceled') {
    session.terminal.err(errorText(`job ${job.id} was canceled`, `skein job info ${job.id}`));
    return exit_status.failure;
  }
  const failed = job.ops.find((op) => op.status === 'error');
  const why = failed && (session.globals.ganeti ? opError(failed) : failureText(opFailure(failed).message));
  if (failed)
    session.troubles.push(failedOp(failed.input.OP_ID, opFailure(failed).code, opErrorInfo(failed)));
  const advice = failed ? opAdvice(failed, job.id) : `skein job info ${job.id}`;
  session.terminal.err(errorText(`job ${job.id} failed: ${why ?? 'no reason given'}`, advice));
  return exit_status.failure;
}
