import type { Command } from '../../config/commands.ts';
import type { Step } from '../../config/model.ts';
import { OpError } from '../types.ts';
import { argsHash, toPlain } from './args-hash.ts';
import { CommandRefused, EngineStopped, OpCanceled, opErrorOfRefusal, ReplayMismatch } from './op-result.ts';
import type { Session } from './session.ts';

export type StepBegin = Omit<Step, 'status' | 'result'>;

export interface StepJournal {
  /**
   * The steps (recorded actions) of this opcode so far, by step number. A new leader resumes the opcode by
   * replaying it against these records.
   */
  readonly records: ReadonlyMap<number, Step>;
  readonly past_no_return: boolean;
  /** Ends the op's waits and long steps: on a cancellation, or past the point of no return on `cutShort`. */
  readonly interrupted: AbortSignal;
  cancel(): void;
  /** Ends the time that the op gets after its point of no return. Its short steps still run. */
  cutShort(): void;
  /** Like `checkCanceled`, for an op that waits. It also throws once the op has been cut short. */
  checkMayWait(): void;
  /** @throws EngineStopped, or OpCanceled before the point of no return */
  checkCanceled(): void;
  pointOfNoReturn(): void;
  /** Takes the next step number. Nothing is recorded yet. */
  begin(name: string, node: string, verb: string, args: unknown, undo: Step['undo']): StepBegin;
  /**
   * Returns the recorded step with the same number, if there is one.
   * @throws ReplayMismatch if it differs from the requested step.
   */
  recall(asked: StepBegin): Step | undefined;
  /** Notes that the step's `step-begin` entry was applied. */
  opened(step: StepBegin): void;
  /**
   * Records the end of a step. If `whole` is true, the same entry also records its beginning. Resolves with
   * the results of the commands.
   */
  end(
    step: StepBegin,
    whole: boolean,
    status: Exclude<Step['status'], 'open'>,
    result: unknown,
    commands: readonly Command[],
  ): Promise<unknown>;
  /**
   * Records a step that begins and ends in one entry. If `make` returns null, nothing is recorded and the
   * next step reuses the number.
   */
  record(asked: StepBegin, make: () => Promise<StepOutput | null>): Promise<Recorded | null>;
  /** Returns the next recorded step to replay, or undefined once the replay has caught up. */
  upcoming(): Step | undefined;
  /** Returns whether the replay has reached every recorded step. */
  replayedAll(): boolean;
}

interface StepOutput {
  readonly result: unknown;
  readonly commands: readonly Command[];
}

interface Recorded {
  readonly result: unknown;
  readonly value: unknown;
}

export function createStepJournal(
  session: Session,
  job: number,
  op: number,
  recorded: readonly Step[],
): StepJournal {
  const { ports } = session;
  const records = new Map(recorded.map((step) => [step.step, step]));
  const resumed = records.size;
  const cancellation = new AbortController();
  const overdue = new AbortController();
  let next_step = 0;
  let no_return = [...records.values()].some((step) => step.undo?.verb === 'keep');

  const checkCanceled = (): void => {
    if (!session.live) throw new EngineStopped();
    if (cancellation.signal.aborted && !no_return) throw new OpCanceled();
  };

  function begin(name: string, node: string, verb: string, args: unknown, undo: Step['undo']): StepBegin {
    const step = next_step++;
    return {
      job,
      op,
      step,
      name,
      node,
      verb,
      args: toPlain(args),
      args_hash: argsHash(verb, node, toPlain(args)),
      undo: no_return ? { verb: 'keep', args: null } : toPlain(undo),
    };
  }

  function recall(asked: StepBegin): Step | undefined {
    const found = records.get(asked.step);
    if (!found) return undefined;
    if (found.name !== asked.name || found.verb !== asked.verb || found.args_hash !== asked.args_hash) {
      throw new ReplayMismatch(
        `replay of job ${job} op ${op} step ${asked.step} asks for ${asked.verb} "${asked.name}" (${asked.args_hash}), ` +
          `but the recorded step is ${found.verb} "${found.name}" (${found.args_hash})`,
      );
    }
    return found;
  }

  async function end(
    step: StepBegin,
    whole: boolean,
    status: Exclude<Step['status'], 'open'>,
    result: unknown,
    commands: readonly Command[],
  ): Promise<unknown> {
    const applied = await session.propose({
      type: 'step-end',
      time: ports.wall_s(),
      job,
      op,
      step: step.step,
      begin: whole ? step : null,
      status,
      result,
      commands,
    });
    records.set(step.step, { ...step, status, result });
    return applied.value;
  }

  async function record(asked: StepBegin, make: () => Promise<StepOutput | null>): Promise<Recorded | null> {
    const found = recall(asked);
    if (found) {
      if (found.status !== 'done')
        throw new ReplayMismatch(
          `job ${job} op ${op} step ${asked.step} "${asked.name}" is ${found.status} where it must be done`,
        );
      return { result: found.result, value: found.result };
    }
    checkCanceled();
    const made = await make();
    if (!made) {
      if (next_step !== asked.step + 1)
        throw new ReplayMismatch(`step "${asked.name}" was given up while others were asked for`);
      next_step = asked.step;
      return null;
    }
    const value = await refusable(end(asked, true, 'done', made.result, made.commands));
    return { result: made.result, value };
  }

  return {
    records,
    get past_no_return() {
      return no_return;
    },
    get interrupted() {
      return no_return ? overdue.signal : cancellation.signal;
    },
    cutShort: () => overdue.abort(),
    checkMayWait() {
      checkCanceled();
      if (!overdue.signal.aborted) return;
      const text =
        'the job has stopped waiting, because the guest needs a repair; its changes so far are kept';
      throw new OpError('OpExecError', text, 'wrong_state');
    },
    cancel: () => cancellation.abort(),
    checkCanceled,
    pointOfNoReturn() {
      no_return = true;
    },
    begin,
    recall,
    opened: (step) => void records.set(step.step, { ...step, status: 'open', result: null }),
    end,
    record,
    upcoming: () => records.get(next_step),
    replayedAll: () => next_step >= resumed,
  };
}

/** Turns a refusal by the state machine into the op's error. */
export async function refusable<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw error instanceof CommandRefused ? opErrorOfRefusal(error) : error;
  }
}
