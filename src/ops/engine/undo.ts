/**
 * Rolls back an op by running the undo action of each recorded step, newest first. Only the replicated
 * records are needed. Any leader can resume a rollback at any point, because each undone step is recorded
 * (`undone`) and each undo action is idempotent.
 *
 * The cause of the rollback is recorded first, as the step `rollback`, so that a new leader continues the
 * rollback instead of running the op again.
 *
 * Every job must end. A step that cannot be undone is therefore skipped with a warning in the op's log. This
 * happens if its undo keeps failing, or if its node is lost and no other node can do it.
 */

import type { Command } from '../../config/commands.ts';
import type { Step } from '../../config/model.ts';
import { memberText } from '../members/member-text.ts';
import { canUndoElsewhere, removeElsewhere } from '../opcodes/disk/remove-elsewhere.ts';
import type { VerbName } from '../verbs/node-verbs.ts';
import { argsHash, toPlain } from './args-hash.ts';
import { nodeName } from './node-step.ts';
import { CommandRefused, type Failure, storedEnding } from './op-result.ts';
import type { Session } from './session.ts';
import { callUndo } from './undo-call.ts';

/** Returns the failure for which an earlier leader began a rollback, or null if no rollback has begun. */
export function rollbackInLog(records: ReadonlyMap<number, Step>): Failure | null {
  const marker = [...records.values()].find((step) => step.verb === 'rollback');
  return marker ? (marker.result as Failure) : null;
}

/** Returns the steps that must be undone, newest first. */
export function stepsToUndo(records: ReadonlyMap<number, Step>): readonly Step[] {
  const steps = [...records.values()];
  if (steps.some((step) => step.undo?.verb === 'keep')) return [];
  return steps
    .filter((step) => step.undo !== null && step.status !== 'undone')
    .sort((a, b) => b.step - a.step);
}

/** Resolves when nothing is left to undo. Rejects only with `EngineStopped`. */
export async function rollBack(
  session: Session,
  job: number,
  op: number,
  records: ReadonlyMap<number, Step>,
  failure: Failure,
): Promise<void> {
  const steps = stepsToUndo(records);
  if (steps.length === 0) return;
  if (rollbackInLog(records) === null) await recordRollback(session, job, op, records, failure);
  for (const step of steps) {
    const problem =
      step.undo!.verb === 'commit' ? await undoCommit(session, step) : await undoCall(session, step);
    if (problem !== null) await giveUp(session, step, problem);
  }
}

async function giveUp(session: Session, step: Step, problem: string): Promise<void> {
  const { job, op } = step;
  const text = `step "${step.name}" was not rolled back: ${problem}`;
  session.ports.log('warn', text, { job, op, step: step.step });
  const time = session.ports.wall_s();
  await proposeAll(session, [
    { type: 'op-log', time, job, op, kind: 'warning', text: memberText(session.ports.state, job, text) },
    undoneCommand(session, step, { warning: problem }, []),
  ]);
}

async function recordRollback(
  session: Session,
  job: number,
  op: number,
  records: ReadonlyMap<number, Step>,
  failure: Failure,
): Promise<void> {
  const step = Math.max(-1, ...records.keys()) + 1;
  const time = session.ports.wall_s();
  await proposeAll(session, [
    {
      type: 'step-end',
      time,
      job,
      op,
      step,
      begin: {
        job,
        op,
        step,
        name: 'rollback',
        node: '',
        verb: 'rollback',
        args: null,
        args_hash: argsHash('rollback', '', null),
        undo: null,
      },
      status: 'done',
      result: toPlain(storedEnding(session.ports.state, failure)),
      commands: [],
    },
  ]);
}

/**
 * Returns null if the step needs no undo or has been undone and recorded. Otherwise returns why the undo
 * failed.
 */
async function undoCommit(session: Session, step: Step): Promise<string | null> {
  const { commands } = step.undo!.args as { commands: readonly Command[] };
  // A commit that was never recorded as done changed nothing.
  if (step.status !== 'done') return null;
  const time = session.ports.wall_s();
  try {
    await session.propose(
      undoneCommand(
        session,
        step,
        null,
        commands.map((command) => ({ ...command, time })),
      ),
    );
    return null;
  } catch (error) {
    if (!(error instanceof CommandRefused)) throw error;
    return error.message;
  }
}

/**
 * Returns null if the outcome of the undo has been recorded. Otherwise returns why the step was not undone.
 */
async function undoCall(session: Session, step: Step): Promise<string | null> {
  const { verb, args } = step.undo!;
  const key = { job: step.job, op: step.op, step: step.step, undo: true };
  const { state } = session.ports;
  const outcome = await callUndo(session, step.node, key, state.index, verb as VerbName, args);
  if (outcome.status === 'done') {
    await proposeAll(session, [undoneCommand(session, step, toPlain(outcome.result), [])]);
    return null;
  }
  const where = nodeName(state, step.node);
  if (outcome.status === 'failed') return `${verb} failed on ${where}: ${outcome.why}`;
  const text = `${where} is lost; ${verb} did not run there`;
  if (!canUndoElsewhere(step)) {
    // Block the renewal of the node's lease in the same event loop turn in which the proof of its loss
    // arrived. If the node got a lease before this Raft log entry is applied, it could accept a delayed call
    // and start a guest.
    const release = session.barLease(step.node);
    await giveUp(session, step, text).finally(release);
    return null;
  }
  // Another node removes what the step has created. The lost node's lease is not blocked meanwhile: a removal
  // needs no lease, and a delayed call on the lost node finds nothing to remove.
  const problem = await removeElsewhere(session, step);
  if (problem !== null) return `${text} or on another node: ${problem}`;
  await proposeAll(session, [undoneCommand(session, step, null, [])]);
  return null;
}

function undoneCommand(session: Session, step: Step, result: unknown, commands: readonly Command[]): Command {
  return {
    type: 'step-end',
    time: session.ports.wall_s(),
    job: step.job,
    op: step.op,
    step: step.step,
    begin: null,
    status: 'undone',
    result,
    commands,
  };
}

/**
 * Proposes the commands as one entry. A refusal means that the job is no longer running here, and is only
 * logged.
 */
async function proposeAll(session: Session, commands: readonly Command[]): Promise<void> {
  const time = session.ports.wall_s();
  try {
    await session.propose(commands.length === 1 ? commands[0]! : { type: 'batch', time, commands });
  } catch (error) {
    if (!(error instanceof CommandRefused)) throw error;
    session.ports.log('error', `cannot record the rollback: ${error.message}`, {
      commands: commands.map((c) => c.type),
    });
  }
}
