/**
 * The stored form of the last attempt to repair one symptom of an instance. It has no time of day, so a wrong
 * wall clock cannot change when the next attempt is due.
 */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
import type { Infer } from '../table-schema.ts';

/** The cause of the symptom that a guest does not run. */
export const down_cause = 'down';

export const repairAttempt = z.strictObject({
  instance: is.id,
  cause: is.name,
  job: is.jobId,
  opcode: is.name,
  /** Attempts in a row, this one included, of which none has helped yet. */
  count: is.ordinal,
  /** How often this symptom was repaired recently. */
  successes: is.count,
  /** In `done`, the job has succeeded, but the symptom may return. */
  state: z.enum(['running', 'done', 'failed']),
  /** The time that leaders have counted since it entered its state. */
  age_ms: is.count,
  /** A hash of the nodes' states. If they change, the delay after a failure ends. */
  nodes: z.exactOptional(is.name),
  /**
   * The node from which an attempt in this series last tried to move the guest, because the guest did not
   * start there. Null if the states of the nodes have changed since.
   */
  left: z.exactOptional(z.nullable(is.id)),
  /** The instance's node seems unable to run the guest. */
  try_elsewhere: z.exactOptional(z.literal(true)),
});

export interface RepairAttempt extends Infer<typeof repairAttempt> {}

export const attemptKey = (instance: string, cause: string): string => `${instance}/${cause}`;

/** One entry of the Raft log stores or drops at most this many attempts. */
export const max_attempts_per_entry = 256;
