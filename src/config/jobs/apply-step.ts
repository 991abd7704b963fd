/**
 * The commands that record the start and the result of each step of a running opcode. A step is one recorded
 * action, such as a call to a node, so that a new leader can resume the opcode after it. A step's result and
 * its configuration changes are in a single command, so no leader ever sees one without the other.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { jobKey, stepKey } from '../keys.ts';
import type { Step } from '../model.ts';
import { sameData } from '../store/canonical.ts';
import { type CommandWith, command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import type { Infer } from '../table-schema.ts';
import { activeJob } from './apply-job.ts';
import { opOf } from './apply-op.ts';
import * as schemas from './job-schemas.ts';
import { isActive } from './job-status.ts';

type NewStep = Infer<typeof schemas.newStep>;

const step_end_fields = {
  ...schemas.opAt,
  step: schemas.newStep.shape.step,
  begin: z.nullable(schemas.newStep),
  status: z.enum(['done', 'failed', 'node-lost', 'undone']),
  result: schemas.anything,
  commands: is.innerCommands,
};

export const step_commands = {
  /**
   * Records the start of a step. Repeating the command for an open step with the same content is accepted,
   * because the sender may not know whether its first attempt succeeded.
   */
  'step-begin': command({
    level: 1,
    fields: { step: schemas.newStep },
    apply(draft, command): void {
      const { step } = command;
      const key = stepKey(step.job, step.op, step.step);
      const opened = openedStep(step);
      const present = draft.get('steps', key);
      if (present !== undefined) {
        if (sameData(present, opened)) return;
        refuse('stale', `step ${key} has already started, as ${present.name} (${present.status})`);
      }
      checkStepMayStart(draft, step);
      draft.put('steps', key, opened);
    },
  }),
  /**
   * Records the step's result together with its changes: either all `commands` are applied and the step has
   * its result, or nothing changes. A step that only changes the configuration or records a value begins and
   * ends in one entry, and is then given in `begin`. An ended step may still become `undone`, and a repeated
   * end changes nothing. Returns the results of `commands`. If `result` is null, they are stored in its
   * place, so that a later leader can return them.
   */
  'step-end': command({
    level: 1,
    fields: step_end_fields,
    apply(draft, command, { applyAll }): unknown {
      const key = stepKey(command.job, command.op, command.step);
      const { begin } = command;
      if (begin !== null && stepKey(begin.job, begin.op, begin.step) !== key) {
        refuse(
          'invalid',
          `step-end of ${key} begins another step, ${stepKey(begin.job, begin.op, begin.step)}`,
        );
      }
      const present = draft.get('steps', key);
      const repeated = present === undefined ? null : repeatedEnd(present, command);
      if (repeated !== null) return repeated.values;
      const step = stepToEnd(draft, key, command, present);

      const values = applyAll(command.commands);
      const given = command.result ?? null;
      const result = given === null && command.commands.length > 0 ? values : given;
      // `cluster-destroy` also deletes the job that requested it, so the result cannot be recorded.
      if (draft.get('jobs', jobKey(command.job)) === undefined) return values;
      draft.put('steps', key, { ...step, status: command.status, result });
      return values;
    },
  }),
};

function stepToEnd(
  draft: Draft,
  key: string,
  command: CommandWith<typeof step_end_fields>,
  present: Step | undefined,
): Step {
  if (command.begin !== null) {
    if (present !== undefined)
      refuse('stale', `step ${key} has already started, as ${present.name} (${present.status})`);
    checkStepMayStart(draft, command.begin);
    return openedStep(command.begin);
  }
  if (present === undefined)
    return refuse('stale', `step ${key} is not open: it never started, or its job has ended`);
  activeJob(draft, command.job);
  const mayBeUndone = command.status === 'undone' && present.status !== 'undone';
  if (present.status !== 'open' && !mayBeUndone)
    refuse('stale', `step ${key} is not open: it is ${present.status}`);
  return present;
}

/**
 * Detects a repeated `step-end`. If the same command was applied before, returns the values that it returned
 * then, as far as they were recorded. Otherwise returns null.
 */
function repeatedEnd(
  present: Step,
  command: CommandWith<typeof step_end_fields>,
): { readonly values: unknown } | null {
  if (present.status !== command.status) return null;
  if (command.begin !== null && !sameData(withoutEnd(present), withoutEnd(openedStep(command.begin))))
    return null;
  const given = command.result ?? null;
  const recorded = given === null && command.commands.length > 0;
  if (!recorded && !sameData(present.result, given)) return null;
  return { values: recorded ? present.result : [] };
}

function withoutEnd(step: Step): NewStep {
  const { status: _status, result: _result, ...rest } = step;
  return rest;
}

function openedStep(step: NewStep): Step {
  const undo = step.undo === null ? null : { verb: step.undo.verb, args: step.undo.args ?? null };
  return { ...step, args: step.args ?? null, undo, status: 'open', result: null };
}

function checkStepMayStart(draft: Draft, step: NewStep): void {
  const job = activeJob(draft, step.job);
  const op = opOf(job, step.op);
  if (!isActive(op.status))
    refuse('stale', `op ${step.op} of job ${job.id} is ${op.status}: expected running`);
  if (step.node !== '') draft.node(step.node);
}
