/** Builds the jobs and attempts of repairs for tests of the planner. */
import { attemptKey } from '../../../../config/ha/repair-attempts.ts';
import type { Job } from '../../../../config/model.ts';
import type { GuestEffect } from '../../../../ops/types.ts';
import type { InstanceJobs } from '../job-watch.ts';
import type { Attempt, Attempts } from '../world.ts';

export function anAttempt(instance: string, cause: string, changes: Partial<Attempt> = {}): Attempts {
  const usual = { job: 7, opcode: '', count: 1, successes: 0, state: 'failed', at_ms: 0 } as const;
  return new Map([[attemptKey(instance, cause), { instance, cause, ...usual, ...changes }]]);
}

/** Returns a running job. With a cause, it is a repair. */
export function aJob(verb: string, cause?: string, changes: Partial<Job> = {}): Job {
  const input = { OP_ID: `OP_INSTANCE_${verb}`, skein_repair: cause !== undefined };
  const times = { start_timestamp: 1, end_timestamp: null };
  const job = { id: 7, request_id: `test:for-${cause}`, status: 'running', ops: [{ input }], reason: [] };
  return { ...job, ...times, cancel_requested: false, ...changes } as Job;
}

/** Returns the jobs of a cluster that has only this one. Without an effect, it does not hold the instance. */
export function onlyJob(instance: string, job: Job, effect?: GuestEffect): InstanceJobs {
  return {
    holders: new Map(effect ? [[instance, { job, effect }]] : []),
    pending: new Map(job.ops[0]!.input['skein_repair'] ? [[instance, job]] : []),
    repairs: new Map(),
  };
}
