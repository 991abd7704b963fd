/** Declares the tables of the replicated state that hold jobs, steps, job filters and accepted requests. */

import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './job-schemas.ts';
import type { ReasonTrail } from './reason-trail.ts';

export const job_tables = {
  jobs: table<Job>({ level: 1 }),
  steps: table<Step>({ level: 1 }),
  filters: table<JobFilter>({ level: 1, added_later: true }),
  requests: table<AcceptedRequest>({ level: 1 }),
};

export type OpStatus = Infer<typeof schemas.opStatus>;
export interface OpInput extends Infer<typeof schemas.opInput> {}

/** A line of an opcode's log, as in Ganeti: [serial, [seconds, microseconds], type, text]. */
export type OpLogLine = readonly [number, readonly [number, number], string, unknown];

export interface JobOp {
  readonly input: OpInput;
  /**
   * The version of the opcode's implementation that started it, or 0 before it starts. An implementation with
   * another version refuses to replay it.
   */
  readonly version: number;
  readonly status: OpStatus;
  readonly result: unknown;
  /**
   * The reason and the fields of its error, or of the problems that a verification has found, from feature
   * level 6. Read them with `opErrorInfo`.
   */
  readonly error?: Infer<typeof schemas.errorInfo>;
  /** At most 1,000 lines; the oldest are dropped first. */
  readonly log: readonly OpLogLine[];
  readonly priority: number;
  readonly start_timestamp: number | null;
  readonly exec_timestamp: number | null;
  readonly end_timestamp: number | null;
}

export interface LockRequest extends Infer<typeof schemas.lockRequest> {}

export interface Job {
  readonly id: number;
  readonly request_id: string;
  /**
   * The UUID of a project, if the submitter was only allowed to submit the job because of a role in that
   * project.
   */
  readonly project?: string;
  readonly ops: readonly JobOp[];
  readonly status: OpStatus;
  readonly depends: readonly Infer<typeof schemas.dependency>[];
  /** The locks that it holds while it runs. A new leader takes them again before it grants any others. */
  readonly locks: readonly LockRequest[];
  readonly cancel_requested: boolean;
  /**
   * If set, the job pauses at the next point at which its opcode allows that, until this field is cleared.
   * The text is the reason.
   */
  readonly hold?: string;
  readonly received_timestamp: number;
  readonly start_timestamp: number | null;
  readonly end_timestamp: number | null;
  readonly reason: ReasonTrail;
}

export interface JobFilter extends Infer<typeof schemas.newFilter> {
  /** The highest job id at the time when it was created or replaced. */
  readonly watermark: number;
}

/**
 * A step is one action of a running job, recorded so that a new leader can resume the job after it. The
 * record is removed when the job ends. Its key is `JOB/OP/STEP`, padded so that keys sort.
 */
export interface Step extends Infer<typeof schemas.newStep> {
  readonly status: 'open' | 'done' | 'failed' | 'node-lost' | 'undone';
  readonly result: unknown;
}

/**
 * A request id that was accepted, so that a retry does not create its jobs twice. `limits.requests` of them
 * are kept.
 */
export interface AcceptedRequest {
  readonly request_id: string;
  readonly jobs: readonly number[];
  readonly index: number;
}
