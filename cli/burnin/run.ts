/**
 * The shared state of one burn-in (a test of the cluster with small temporary guests), with the methods that
 * its steps use to submit jobs, wait for conditions and record results.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { burnin_source } from '../../src/config/burnin/names.ts';
import type { Job, OpInput } from '../../src/config/model.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import { unlessAborted } from '../../src/runtime/unless-aborted.ts';
import { seconds } from '../../src/text/quantities.ts';
import { failureText } from '../../src/text/terms.ts';
import type { Row } from '../output/fields.ts';
import { opFailure } from '../output/job-text.ts';
import { followJob, JobView } from '../output/job-view.ts';
import { Session } from '../runtime/session.ts';
import { jobReason } from '../runtime/submit.ts';
import type { Terminal } from '../runtime/terminal.ts';
import { type Figures, type Place, type Result, resultLine } from './report.ts';
import { withoutSecrets } from './secrets.ts';
import type { Settings } from './settings.ts';

const poll_ms = 200;
/** The base timeout of a job. One second is added for each MiB of the guest's disk and memory. */
const job_timeout_ms = 10 * 60_000;
const longest_timer_ms = 2 ** 31 - 1;
const agent_timeout_ms = 60_000;

/** Returns whether the error is final, so that a retry would fail in the same way. */
const isFinalError = (error: unknown): boolean =>
  !(
    error instanceof ApiCallError &&
    ['unavailable', 'unknown-outcome', 'no-quorum', 'timeout'].includes(error.code)
  );

export function jobFailure({ id, ops }: Job): Error {
  const failed = ops.find(({ status }) => status === 'error');
  return new Error(
    failed ? `${failureText(opFailure(failed).message)} (job ${id})` : `job ${id} was canceled`,
  );
}

export class Run {
  readonly uuid: string = randomUUID();
  readonly session: Session;
  readonly settings: Settings;
  readonly results: Result[] = [];
  readonly skipped: string[] = [];
  readonly warnings: string[] = [];
  /** The node that the failover test has disconnected on purpose, or null. */
  disconnected: string | null = null;
  guest_count = 0;
  private readonly stopper = new AbortController();
  readonly signal: AbortSignal = this.stopper.signal;

  constructor(session: Session, settings: Settings) {
    this.session = session;
    this.settings = settings;
  }

  record({ error, ...rest }: Result): void {
    const result = { ...rest, error: error && withoutSecrets(error, this.settings) };
    this.results.push(result);
    this.session.terminal.err(`${resultLine(result)}\n`);
  }

  private warn(text: string): void {
    if (this.warnings.includes(text)) return;
    this.warnings.push(text);
    this.session.terminal.err(`WARNING: ${text}\n`);
  }

  /** Ends all steps that are in progress. */
  stop(): void {
    this.stopper.abort(new Error('the burn-in has ended'));
  }

  /** Fails the whole run, unless it has already ended. */
  fail(step: string, error: string): void {
    if (!this.signal.aborted)
      this.record({ subject: 'cluster', step, nodes: [], duration_ms: 0, figures: {}, error });
    this.stop();
  }

  /** Resolves with whether the step has passed. A step that the end of the run interrupts has no result. */
  async step(place: Place, work: () => Promise<Figures> | Promise<void>): Promise<boolean> {
    if (this.signal.aborted) return false;
    const begun_ms = performance.now();
    const outcome = await unlessAborted(Promise.resolve(work()), AbortSignal.any([this.signal])).then(
      (figures) => ({ figures: figures ?? {}, error: null }),
      (error: Error) => ({ figures: {}, error: error.message }),
    );
    if (this.signal.aborted) return false;
    this.record({ ...place, duration_ms: Math.round(performance.now() - begun_ms), ...outcome });
    return outcome.error === null;
  }

  /**
   * Runs `use` with a new session. Each use gets its own connection, because a retry closes the connection,
   * which would break all other calls on it.
   */
  async withSession<T>(use: (session: Session) => Promise<T>, signal: AbortSignal = this.signal): Promise<T> {
    signal.throwIfAborted();
    const { terminal, globals, called } = this.session;
    const session = new Session(terminal, globals, called);
    try {
      return await unlessAborted(use(session), AbortSignal.any([signal]));
    } finally {
      await session.end();
    }
  }

  /** Repeats an attempt until it succeeds. After the timeout, it rejects with the last error. */
  async retry<T>(
    timeout_ms: number,
    attempt: () => Promise<T>,
    isFinal?: (error: unknown) => boolean,
  ): Promise<T> {
    const deadline_ms = performance.now() + timeout_ms;
    for (;;) {
      this.signal.throwIfAborted();
      try {
        return await attempt();
      } catch (error) {
        if (isFinal?.(error)) throw error;
        if (performance.now() > deadline_ms)
          throw new Error(`${(error as Error).message} (waited ${seconds(timeout_ms)})`);
      }
      await sleep(poll_ms);
    }
  }

  /**
   * Makes an API call that is safe to repeat. It retries long enough to survive an election or a restart of
   * the local agent.
   */
  ask<T>(call: (session: Session) => Promise<T>): Promise<T> {
    return this.retry(agent_timeout_ms, () => this.withSession(call), isFinalError);
  }

  query(
    resource: 'node' | 'instance',
    names: readonly string[],
    fields: readonly string[],
  ): Promise<readonly Row[]> {
    return this.ask((session) => session.query(resource, names, false, fields));
  }

  /** Follows a job to its end, or until the signal is aborted. */
  async follow(id: number, view: JobView, signal: AbortSignal): Promise<Job> {
    const state = {
      get detached(): boolean {
        return signal.aborted;
      },
    };
    const watched = await this.withSession((session) => followJob(session, id, view, state), signal);
    if (watched.type === 'detached') throw signal.reason;
    return watched.job;
  }

  /** Runs the opcodes as one job. It rejects unless the job succeeds. */
  async job(...ops: readonly OpInput[]): Promise<Job> {
    const { session, settings } = this;
    const reason: [string, string, number][] = [
      ...jobReason(session, settings),
      [burnin_source, this.uuid, 0],
    ];
    const request = { request_id: randomUUID(), jobs: [{ ops: [...ops], reason }] };
    const { jobs } = await this.ask((own) => own.call('submit', request));
    const id = jobs[0]!;
    const timeout_ms =
      job_timeout_ms + 1000 * (settings.disk_mib + settings.growth_mib + settings.memory_mib);
    const timer = setTimeout(
      () =>
        this.fail('jobs', `job ${id} did not end within ${seconds(timeout_ms)}; see skein job info ${id}`),
      Math.min(timeout_ms, longest_timer_ms),
    );
    const view = new JobView(withoutStatusLine(session), settings.verbose === true);
    const job = await this.retry(
      agent_timeout_ms,
      () => this.follow(id, view, this.signal),
      isFinalError,
    ).finally(() => clearTimeout(timer));
    // A guest with devices may borrow a spare, which the administrator must know.
    for (const [, , type, text] of job.ops.flatMap(({ input, log }) => (input['skein_devices'] ? log : [])))
      if (type === 'warning') this.warn(String(text));
    if (job.status !== 'success') throw jobFailure(job);
    return job;
  }
}

/** Several jobs are followed at once, so none of them gets the terminal's status line. */
export const withoutStatusLine = ({ terminal }: Session): Terminal =>
  Object.create(terminal, { err_is_tty: { value: false } }) as Terminal;
