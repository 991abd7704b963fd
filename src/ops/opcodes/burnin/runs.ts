/** Finds the burn-ins (tests of the cluster with temporary guests) that are in progress, and their jobs. */

import type { StateView } from '../../../config/api.ts';
import { burnin_source, run_pattern } from '../../../config/burnin/names.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Job } from '../../../config/model.ts';
import { type Param, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { clusterOf } from '../common/lookup.ts';

export const run_uuid: Param<string> = {
  expected: 'the UUID of a burn-in',
  required: true,
  read: (value) => (typeof value === 'string' && run_pattern.test(value) ? value : undefined),
  schema: { type: 'string', pattern: run_pattern.source },
};

export const wrongState = (message: string): OpError => new OpError('OpPrereqError', message, 'wrong_state');

export function needBurninLevel(state: StateView): void {
  if (!levelHas(clusterOf(state).feature_level, 'a burn-in'))
    throw wrongInput('a burn-in needs feature level 5; run skein cluster upgrade');
}

export const supervisors = (state: StateView): readonly Job[] =>
  state
    .find('jobs', 'open')
    .filter(({ ops }) => ops.some(({ input }) => input.OP_ID === 'OP_CLUSTER_BURNIN'));

/** Returns the unfinished jobs that `skein cluster burnin` has submitted for this run. */
export const jobsOfRun = (state: StateView, run: string): readonly Job[] =>
  state
    .find('jobs', 'open')
    .filter(({ reason }) => reason.some(([source, text]) => source === burnin_source && text === run));

/**
 * Refuses to create a test guest after the clean-up has begun, because nothing would remove it.
 * @throws OpError if the run has ended or is being canceled.
 */
export function needRunInProgress(state: StateView, run: string): void {
  const job = supervisors(state).find(({ ops }) => ops.some(({ input }) => input['run'] === run));
  if (job === undefined || job.cancel_requested) throw wrongState(`burn-in ${run} is not in progress`);
}
