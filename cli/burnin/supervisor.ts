/**
 * Submits, watches and ends the job that supervises a burn-in (a test of the cluster with small temporary
 * guests) and cleans up after it. The job itself is in src/ops/opcodes/burnin/cluster-burnin.ts.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { burnin_ready } from '../../src/config/burnin/names.ts';
import type { Job } from '../../src/config/model.ts';
import { JobView } from '../output/job-view.ts';
import { jobReason } from '../runtime/submit.ts';
import { jobFailure, type Run, withoutStatusLine } from './run.ts';

const check_every_ms = 5_000;
/**
 * How often the command submits a dummy job. The supervising job ends the burn-in if the command has
 * submitted no job for two minutes.
 */
const keepalive_every_ms = 40_000;
const clean_up_timeout_ms = 10 * 60_000;

/** Passes each state of a job to a function, and prints only what the job is waiting for. */
class JobReader extends JobView {
  private readonly onJob: (job: Job) => void;

  constructor({ session }: Run, onJob: JobReader['onJob']) {
    super(withoutStatusLine(session), true);
    this.onJob = onJob;
  }

  override job(job: Job): void {
    this.onJob(job);
  }
}

export async function submitSupervisor({ session, settings, uuid }: Run): Promise<number> {
  const op = { OP_ID: 'OP_CLUSTER_BURNIN', run: uuid, keep_instances: settings.keepInstances === true };
  const request = { request_id: randomUUID(), jobs: [{ ops: [op], reason: jobReason(session, settings) }] };
  return (await session.callAgain('submit', request)).jobs[0]!;
}

async function repeat(
  run: Run,
  step: string,
  interval_ms: number,
  work: () => Promise<unknown>,
): Promise<void> {
  try {
    for (;;) {
      await sleep(interval_ms, null, { signal: run.signal });
      await work();
    }
  } catch (error) {
    run.fail(step, (error as Error).message);
  }
}

/**
 * Rejects if the `condition` field of a node matches `bad`. Offline nodes and the node that the test has
 * disconnected are ignored.
 */
async function refuseCondition(run: Run, bad: RegExp): Promise<void> {
  const nodes = await run.query('node', [], ['name', 'offline', 'condition']);
  const down = nodes.find(
    ({ name, offline, condition }) => !offline && bad.test(String(condition)) && name !== run.disconnected,
  );
  if (down) throw new Error(`node ${down['name']} is unreachable`);
}

export const needAllHosts = (run: Run): Promise<void> => refuseCondition(run, /^(suspect|lost)/);

/**
 * Resolves when guests may be created. From then on, the run fails if the job is canceled or a host is lost.
 */
export function awaitSupervisor(run: Run, id: number): Promise<void> {
  const ready = Promise.withResolvers<void>();
  const view = new JobReader(run, ({ cancel_requested, ops }) => {
    if (cancel_requested) run.fail('interrupted', `job ${id} was canceled`);
    else if (ops[0]!.log.some(([, , , text]) => text === burnin_ready)) ready.resolve();
  });
  run.follow(id, view, run.signal).then(
    (job) => run.fail('prepare', jobFailure(job).message),
    (error: Error) => run.fail('hosts', error.message),
  );
  return ready.promise.then(() => {
    // A real host failure ends the run at once, so that the test guests free their capacity for the repair.
    void repeat(run, 'hosts', check_every_ms, () => refuseCondition(run, /^lost/));
    void repeat(run, 'jobs', keepalive_every_ms, () =>
      run.job({ OP_ID: 'OP_TEST_DELAY', duration: 0.1, no_locks: true }),
    );
  });
}

/**
 * Cancels the supervising job, which then cleans up, and waits for it. Rejects if the job fails or has to
 * wait for a host.
 */
export async function endSupervisor(run: Run, id: number): Promise<void> {
  const waiting = new AbortController();
  const leave = (why: unknown): void => waiting.abort(new Error(`${why}; job ${id} finishes the clean-up`));
  const timer = setTimeout(() => leave('the clean-up is slow'), clean_up_timeout_ms);
  const undo = run.session.terminal.onInterrupt(() => leave('the command was interrupted'), 'SIGTERM');
  const view = new JobReader(run, ({ ops }) => {
    for (const [, , kind, text] of ops[0]!.log) if (kind === 'warning') leave(text);
  });
  try {
    // The job may have ended already. If the request is lost, the job ends when it notices that the command
    // is idle.
    await run
      .withSession((session) => session.callAgain('job.cancel', { job: id }), waiting.signal)
      .catch(() => null);
    const job = await run.follow(id, view, waiting.signal);
    if (job.status === 'error' && job.cancel_requested) throw jobFailure(job);
  } finally {
    clearTimeout(timer);
    undo();
  }
}
