/**
 * Runs one job to its end, starting from the progress that is recorded in the replicated state. It serves
 * both new jobs and jobs that an earlier leader began. The ops (opcodes) run in order, and record their
 * actions as steps. An op is rolled back if it fails or is canceled before its point of no return.
 *
 * A job whose op records no steps costs two Raft log entries: one starts the job and the op, and one ends
 * both.
 */

import type { Command } from '../../config/commands.ts';
import { packLocks } from '../../config/jobs/packed-locks.ts';
import { cluster_key, jobKey } from '../../config/keys.ts';
import { levelHas } from '../../config/levels.ts';
import type { Job, LockRequest, Step } from '../../config/model.ts';
import type { ErrorInfo } from '../../errors/error-info.ts';
import { runHooked } from '../hooks/run-hooked.ts';
import { confine } from '../members/member-ops.ts';
import { memberFailure } from '../members/member-text.ts';
import { projectOfJob } from '../members/scope.ts';
import { guardStandby } from '../opcodes/site/standby/guard.ts';
import { type Opcode, OpError } from '../types.ts';
import { toPlain } from './args-hash.ts';
import { DryRunEnds, dryContext } from './dry-run.ts';
import { reportIntention } from './dry-run-report.ts';
import { createOpRun, type OpRun, type RunContext } from './op-context.ts';
import {
  CommandRefused,
  EngineStopped,
  type Failure,
  failureOf,
  OpCanceled,
  ReplayMismatch,
  storedEnding,
} from './op-result.ts';
import type { Session } from './session.ts';
import { rollBack, rollbackInLog } from './undo.ts';

export interface JobRunner {
  /** Resolves when the job has ended, or is no longer there. Rejects with {@link EngineStopped} only. */
  readonly ended: Promise<void>;
  /** Checks whether cancellation was requested, and cancels the current op if so. */
  wake(): void;
  /** Ends the waits and long steps of an op that is past its point of no return. */
  cutShort(): void;
}

export interface JobPlan {
  readonly job: Job;
  readonly locks: readonly LockRequest[];
  readonly borrowLocks: RunContext['borrowLocks'];
  /** If set, the job must not run (bad parameters or an unmet dependency) and fails with this error. */
  readonly reject: OpError | null;
}

type Ending = Failure | { readonly status: 'success'; readonly result: unknown; readonly error?: ErrorInfo };

export function isFinal(status: Job['status']): boolean {
  return status === 'success' || status === 'error' || status === 'canceled';
}

export function hasStarted(job: Job): boolean {
  return job.status === 'running' || job.status === 'canceling' || job.start_timestamp !== null;
}

export function runJob(
  session: Session,
  opcodes: ReadonlyMap<string, Opcode<unknown>>,
  plan: JobPlan,
): JobRunner {
  const { ports } = session;
  const id = plan.job.id;
  let current: OpRun | null = null;

  const job = (): Job | undefined => ports.state.get('jobs', jobKey(id));
  const cancelRequested = (): boolean => job()?.cancel_requested ?? false;
  const wake = (): void => {
    if (cancelRequested()) current?.cancel();
  };

  const startOp = (op: number): Command => {
    const code = opcodes.get(plan.job.ops[op]!.input.OP_ID);
    return { type: 'op-start', time: ports.wall_s(), job: id, op, version: code?.version ?? 1 };
  };

  async function batch(commands: readonly Command[]): Promise<void> {
    await session.propose(
      commands.length === 1 ? commands[0]! : { type: 'batch', time: ports.wall_s(), commands },
    );
  }

  async function runOp(op: number, recorded: readonly Step[], version: number): Promise<Ending> {
    const run = createOpRun(session, id, op, recorded, plan.borrowLocks);
    const begun = rollbackInLog(run.records);
    let failure: Failure;
    if (begun) failure = begun;
    else {
      current = run;
      wake();
      try {
        if (plan.reject) throw plan.reject;
        const result = await runOpcode(run, op, version).catch((error) => endDryRun(run, error));
        await run.settle();
        return { status: 'success', result, ...(run.problems && { error: run.problems }) };
      } catch (error) {
        if (error instanceof EngineStopped || !session.live) throw new EngineStopped();
        if (!(error instanceof OpError || error instanceof OpCanceled)) {
          ports.log('error', `job ${id} op ${op}: ${error instanceof Error ? error.stack : String(error)}`);
        }
        const whole = failureOf(error);
        failure = memberFailure(ports.state, id, whole);
        if (failure.result !== whole.result)
          ports.log('info', `job ${id} of a project failed: ${String(error)}`);
        await session.wait(run.settle());
      } finally {
        current = null;
      }
    }
    if (!run.past_no_return) await rollBack(session, id, op, run.records, failure);
    return failure;
  }

  /** Returns the result of a dry run that has reached its first change. Throws any other error again. */
  async function endDryRun(run: OpRun, error: unknown): Promise<unknown> {
    if (!(error instanceof DryRunEnds && session.live)) throw error;
    await session.wait(run.settle());
    if (error.intention !== null) await reportIntention(session, opcodes, run.context, error.intention);
    return error.result;
  }

  async function runOpcode(run: OpRun, op: number, version: number): Promise<unknown> {
    const { input } = plan.job.ops[op]!;
    const opcode = opcodes.get(input.OP_ID);
    if (!opcode) throw new OpError('OpPrereqError', `unknown opcode ${input.OP_ID}`, 'wrong_input');
    if (version !== 0 && version !== opcode.version) {
      throw new ReplayMismatch(
        `${input.OP_ID} cannot resume: it was started by version ${version} of the operation, and this node has version ${opcode.version}`,
      );
    }
    // A job of a project (a tenant) may only touch that project's objects. Check this again, because the
    // objects may have moved to another project while the job waited. An opcode that has recorded a step has
    // already passed this check.
    const project = run.upcoming() === null ? projectOfJob(run.context) : undefined;
    if (project) confine(opcode, { state: ports.state, project, op: input });
    if (run.upcoming() === null) guardStandby(ports.state, input);
    const context = input['dry_run'] === true ? dryContext(run.context) : run.context;
    const result = toPlain(
      await runHooked(opcode.hooks, run, context, input, (ctx) => opcode.run(ctx, opcode.parse(input))),
    );
    if (!run.replayedAll())
      throw new ReplayMismatch(`replay of job ${id} op ${op} ended before its last recorded step`);
    return result;
  }

  async function run(): Promise<void> {
    const found = job();
    if (!found || isFinal(found.status)) return;
    const started = hasStarted(found);
    let op = found.ops.findIndex((each) => !isFinal(each.status));
    if (op < 0) {
      await batch([{ type: 'job-end', time: ports.wall_s(), job: id, status: statusOfEnded(found) }]);
      return;
    }
    let version = 0;
    if (started && found.ops[op]!.status !== 'queued' && found.ops[op]!.status !== 'waiting')
      version = found.ops[op]!.version;
    else {
      const level = ports.state.get('cluster', cluster_key)?.feature_level ?? 1;
      const locks = levelHas(level, 'a packed list of locks') ? packLocks(plan.locks) : { locks: plan.locks };
      const begin: Command[] = started
        ? []
        : [{ type: 'job-start', time: ports.wall_s(), job: id, ...locks }];
      await batch([...begin, startOp(op)]);
    }
    let recorded = started
      ? ports.state.list('steps').filter((step) => step.job === id && step.op === op)
      : [];
    for (;;) {
      const ending = await runOp(op, recorded, version);
      const time = ports.wall_s();
      const end_op: Command = {
        type: 'op-end',
        time,
        job: id,
        op,
        ...storedEnding(ports.state, ending),
      };
      const last = op + 1 >= found.ops.length;
      if (ending.status !== 'success' || last || cancelRequested()) {
        const status = ending.status === 'success' && !last ? 'canceled' : ending.status;
        await batch([end_op, { type: 'job-end', time, job: id, status }]);
        return;
      }
      op++;
      version = 0;
      recorded = [];
      await batch([end_op, startOp(op)]);
    }
  }

  async function runToEnd(): Promise<void> {
    try {
      await run();
    } catch (error) {
      if (error instanceof EngineStopped) throw error;
      const now = job();
      // The job has already ended: it was canceled before it began, or its cluster no longer exists.
      if (error instanceof CommandRefused && (!now || isFinal(now.status))) return;
      // The state machine must never refuse the bookkeeping of a running job. A retry would fail forever, so
      // the job is marked as failed.
      ports.log(
        'error',
        `job ${id} cannot continue: ${error instanceof Error ? error.stack : String(error)}`,
      );
      await giveUp(session, id, error);
    }
  }

  return { ended: runToEnd(), wake, cutShort: () => current?.cutShort() };
}

function statusOfEnded(job: Job): 'success' | 'error' | 'canceled' {
  if (job.ops.some((op) => op.status === 'error')) return 'error';
  return job.ops.some((op) => op.status === 'canceled') ? 'canceled' : 'success';
}

async function giveUp(session: Session, job: number, error: unknown): Promise<void> {
  try {
    await session.propose({ type: 'job-end', time: session.ports.wall_s(), job, status: 'error' });
  } catch (refused) {
    if (!(refused instanceof CommandRefused)) throw refused;
    session.ports.log('error', `job ${job} cannot be marked as failed either: ${refused.message}`, {
      because: String(error),
    });
  }
}
