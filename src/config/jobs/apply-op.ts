/**
 * Commands on the opcodes of a running job. They run one after the other, in order.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { recordStart } from '../ha/apply-failovers.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Job, JobOp, OpLogLine } from '../model.ts';
import { canonical } from '../store/canonical.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { activeJob, putJob } from './apply-job.ts';
import * as schemas from './job-schemas.ts';
import { isActive, isFinal, isPending } from './job-status.ts';

export const op_commands = {
  'op-start': command({
    level: 1,
    fields: { ...schemas.opAt, version: is.ordinal },
    apply(draft, command): void {
      const job = activeJob(draft, command.job);
      const op = opOf(job, command.op);
      if (!isPending(op.status))
        refuse('stale', `op ${command.op} of job ${job.id} is ${op.status}: expected queued`);
      const before = job.ops.slice(0, command.op).findIndex((earlier) => earlier.status !== 'success');
      if (before >= 0) {
        refuse(
          'stale',
          `op ${command.op} of job ${job.id} cannot start: op ${before} is ${job.ops[before]!.status}`,
        );
      }
      const status = job.cancel_requested ? 'canceling' : 'running';
      const { version, time } = command;
      putOp(draft, job, command.op, { ...op, status, version, start_timestamp: time, exec_timestamp: time });
    },
  }),
  /**
   * Appends a line to an opcode's log. Returns the line's serial number, which increases across all opcodes
   * of the job, like Ganeti's log serial.
   */
  'op-log': command({
    level: 1,
    fields: { ...schemas.opAt, kind: is.name, text: schemas.anything },
    apply(draft, command): number {
      const job = activeJob(draft, command.job);
      const op = opOf(job, command.op);
      if (!isActive(op.status))
        refuse('stale', `op ${command.op} of job ${job.id} is ${op.status}: expected running`);
      const text = command.text ?? null;
      const length = canonical(text).length;
      if (length > limits.log_text_chars) {
        refuse(
          'invalid',
          `a log line of ${length} characters is too long: expected ${limits.log_text_chars} at most`,
        );
      }
      // The last line of an opcode's log is never dropped, so the highest serial is always that of one of the
      // last lines.
      const serial = Math.max(0, ...job.ops.map((one) => one.log.at(-1)?.[0] ?? 0)) + 1;
      const seconds = Math.floor(command.time);
      const micros = Math.min(999_999, Math.floor((command.time - seconds) * 1e6));
      const line: OpLogLine = [serial, [seconds, micros], command.kind, text];
      putOp(draft, job, command.op, { ...op, log: [...op.log, line].slice(-limits.log_lines_per_op) });
      return serial;
    },
  }),
  /** Ends an opcode. An opcode that never started may fail or be canceled, but cannot succeed. */
  'op-end': command({
    level: 1,
    fields: {
      ...schemas.opAt,
      status: z.enum(['success', 'error', 'canceled']),
      result: schemas.anything,
      error: schemas.errorInfo.optional(),
    },
    apply(draft, command): void {
      const job = activeJob(draft, command.job);
      const op = opOf(job, command.op);
      if (isFinal(op.status))
        refuse('stale', `op ${command.op} of job ${job.id} has already ended (${op.status})`);
      if (command.status === 'success' && !isActive(op.status)) {
        refuse(
          'stale',
          `op ${command.op} of job ${job.id} is ${op.status}: it must be running before it can succeed`,
        );
      }
      const { status, time, error } = command;
      if (error) checkLevel('the reason of a failed job', draft.cluster().feature_level);
      const ended = {
        ...op,
        status,
        result: command.result ?? null,
        end_timestamp: time,
        ...(error && { error }),
      };
      putOp(draft, job, command.op, ended);
      recordStart(draft, job.id, ended, time);
    },
  }),
};

/** Returns the job's opcode at this index, or refuses the command if there is none. */
export function opOf(job: Job, at: number): JobOp {
  return job.ops[at] ?? refuse('not-found', `job ${job.id} has no op ${at}: it has ${job.ops.length}`);
}

function putOp(draft: Draft, job: Job, at: number, op: JobOp): void {
  putJob(draft, { ...job, ops: job.ops.map((one, position) => (position === at ? op : one)) });
}
