/**
 * The schemas of jobs, steps and job filters, as they appear in commands. A step is one recorded action of a
 * running opcode. Its `verb` names the operation that it calls.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { compileJobFilter } from './job-filter.ts';

export const opStatus = z.enum(['queued', 'waiting', 'canceling', 'running', 'canceled', 'success', 'error']);

/** An opcode as it was submitted, in Ganeti's wire form. The opcode checks its own parameters. */
export const opInput = z.looseObject({
  OP_ID: z.string().regex(/^OP_[A-Z0-9_]{1,60}$/, 'expected an opcode like OP_INSTANCE_CREATE'),
});

/**
 * A dependency on another job. That job must have ended in one of `states`, or in any final state if the list
 * is empty.
 */
export const dependency = z.strictObject({ job: z.int(), states: z.array(opStatus).max(7) });

export const lockRequest = z.strictObject({
  /** `cluster`, `group/UUID`, `node/UUID`, `instance/NAME` or `network/UUID`. NAME may not exist yet. */
  name: z.string().min(1).max(300),
  exclusive: z.boolean(),
});

export const reasonTrail = z.array(z.tuple([is.text, is.text, z.number()])).max(100);

/** A job filter (Ganeti's gnt-filter), as it appears in the command `filter-set`. */
export const newFilter = z
  .strictObject({
    uuid: is.id,
    /**
     * The filter with the lowest priority is checked first. Ties are broken by the lower watermark (the
     * highest job ID when the filter was set), and then by the lower UUID.
     */
    priority: z.int().min(0).max(1_000_000),
    /**
     * A job matches if all predicates are true. Each has a subject (`jobid`, `opcode` or `reason`) and an
     * expression (see job-filter.ts).
     */
    predicates: z.array(z.tuple([is.text, z.unknown()])).max(limits.filter_predicates),
    action: z.union([
      z.enum(['ACCEPT', 'PAUSE', 'REJECT', 'CONTINUE']),
      z.tuple([z.literal('RATE_LIMIT'), z.int().min(1).max(limits.pending_jobs)]),
    ]),
    reason_trail: reasonTrail,
  })
  .check(({ value }) => {
    // This throws `Refused` for an invalid predicate, so no zod issue is needed.
    compileJobFilter({ predicates: value.predicates, watermark: 0 });
  });

/** Plain data of any shape, which `plainData` has already checked. If it is absent, null is stored. */
export const anything = z.unknown().default(null);

export const opAt = {
  job: is.jobId,
  op: z
    .int()
    .min(0)
    .max(limits.ops_per_job - 1),
};

export const newStep = z.strictObject({
  ...opAt,
  step: z
    .int()
    .min(0)
    .max(limits.steps_per_op - 1),
  name: z.string().min(1).max(limits.text_chars),
  /** The UUID of the node that executes the step, or '' for the leader itself. */
  node: z.union([z.literal(''), is.id]),
  verb: z.string().max(limits.id_chars),
  /**
   * The hash of `verb` and `args`. When a new leader resumes a job by running its code again, the job fails
   * if it requests a step with a different hash.
   */
  args_hash: z.string().max(limits.id_chars),
  args: anything,
  /** What to call on the same node to roll the step back; null if there is nothing to do. */
  undo: z.nullable(z.strictObject({ verb: z.string().min(1).max(limits.id_chars), args: anything })),
});

/**
 * The machine-readable cause of an opcode's error. `reason` is not an enum, so that a later release can add a
 * reason without a new feature level.
 */
export const errorInfo = z.strictObject({
  reason: z.string().max(64),
  fields: z.record(z.string(), z.union([z.string(), z.number(), z.array(z.string()).readonly()])),
});
