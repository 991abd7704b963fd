/** The leader checks the jobs that a client has submitted, and proposes them in one entry. */

import type { StateView } from '../../../config/api.ts';
import { isPauseOp } from '../../../config/ha/watcher-pause.ts';
import { meta_key } from '../../../config/keys.ts';
import type { OpInput } from '../../../config/model.ts';
import { because, fieldsOf, infoOf } from '../../../errors/error-info.ts';
import { withOpcodePrefix } from '../../../errors/released-messages.ts';
import { fullNames } from '../../../ops/engine/full-names.ts';
import { gatherJob, type SubmittedJob } from '../../../ops/engine/submission.ts';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import type { Env } from '../../../runtime/env.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { FairQueue } from '../../base/api/fair-queue.ts';
import { isSmall, mapPaced, sizeOf } from '../../base/api/paced.ts';
import { peerCaller, type RequestScheduler } from '../../base/api/request-scheduler.ts';
import type { PeerParams } from '../../base/peer-calls.ts';
import type { ClusterKey } from '../../base/secrets/cluster-key.ts';
import { large_entry_bytes } from '../../base/store/large-entries.ts';
import type { LeaderDuties } from '../../start/leader-duties.ts';
import { CommandRefused } from './command-refused.ts';
import { checkJobMemory, job_memory_limits } from './job-memory.ts';

export interface SubmitDeps {
  readonly env: Pick<Env, 'after' | 'now_ms' | 'wall_s'>;
  readonly state: StateView;
  readonly secrets: Pick<ClusterKey, 'sealJobs'>;
  readonly requests: Pick<RequestScheduler, 'run'>;
}

type Submission = PeerParams<'lead.submit'>;
type Jobs = Submission['jobs'];
type Propose = LeaderDuties['propose'];

/** Measuring stops at this size, which is also the limit for the text of a request. */
const largest_bytes = bytes_per_mib;
/** The least pause between two large submissions. It grows to the time that the last one took. */
const least_pause_ms = 20;
const longest_pause_ms = 500;

export function createSubmitter(
  deps: SubmitDeps,
  propose: Propose,
): (submission: Submission, from: number, signal: AbortSignal) => Promise<readonly number[]> {
  // Large submissions are proposed one at a time. The queue is bounded in bytes, and holds as much as the job
  // queue could then accept.
  const large = new FairQueue({
    total: job_memory_limits.unfinished_bytes,
    of_caller: job_memory_limits.unfinished_bytes,
    refusal: () => new CommandRefused('full', 'too many large jobs are being submitted; try again later'),
  });
  // A lease renewal takes several turns on several nodes, and should wait for at most one large entry.
  let next_large_ms = 0;
  return async (given, from, signal) => {
    const read = () => readJobs(deps, given.jobs, from, signal);
    if (sizeOf(given, large_entry_bytes) <= large_entry_bytes)
      return submit(deps, propose, given.request_id, await read());
    async function submitLarge(): Promise<readonly number[]> {
      const jobs = await read();
      const { now_ms } = deps.env;
      await sleep(deps.env, Math.max(least_pause_ms, next_large_ms - now_ms()));
      const begun_ms = now_ms();
      const ids = await submit(deps, propose, given.request_id, jobs);
      next_large_ms = now_ms() + Math.min(longest_pause_ms, now_ms() - begun_ms);
      return ids;
    }
    const weight = Math.min(sizeOf(given, largest_bytes), largest_bytes);
    return large.run(given.jobs[0]?.project ?? '', submitLarge, { weight, signal });
  };
}

async function readJobs(
  { state, secrets, requests }: SubmitDeps,
  jobs: Jobs,
  from: number,
  signal: AbortSignal,
): Promise<Jobs> {
  const inFull = fullNames(
    state,
    jobs.flatMap(({ ops }) => ops),
  );
  // A job with a `project` comes from a user of that project (a tenant), and its names were already resolved
  // within the project.
  const read = (job: SubmittedJob): SubmittedJob =>
    readJob(job.project === undefined ? { ...job, ops: job.ops.map(inFull) } : job);
  // Small submissions bypass the request scheduler, so the agents' own jobs, which are small, never wait
  // behind those of users.
  const checked = isSmall(jobs)
    ? jobs.map(read)
    : await requests.run(peerCaller(from), signal, (pace) => mapPaced(jobs, pace, read));
  // Encrypt before the checks in `submit`. Encryption may need a Raft entry, and the leader or the job queue
  // may change meanwhile.
  return secrets.sealJobs(checked);
}

async function submit(
  { env, state }: SubmitDeps,
  propose: Propose,
  request_id: string,
  jobs: Jobs,
): Promise<readonly number[]> {
  const is_known = state.get('requests', request_id) !== undefined;
  const is_pause = jobs.every(({ ops }) => ops.every(isPauseOp));
  if (state.get('meta', meta_key)?.queue_drained === true && !is_known && !is_pause)
    throw Object.assign(new Error('the job queue is drained and does not accept new jobs'), {
      code: 'denied',
    });
  if (!is_known) checkJobMemory(state, jobs);
  const { value } = await propose({ type: 'job-submit', time: env.wall_s(), request_id, jobs });
  return value as readonly number[];
}

/** @throws An error with the code `invalid` that names the parameter, its value and what was expected. */
function checkOpcode(op: OpInput): void {
  try {
    opcodes.get(op.OP_ID)?.parse(op);
  } catch (error) {
    const { message } = error as Error;
    const info = because('invalid-parameter', { ...fieldsOf(error, 'invalid-parameter'), opcode: op.OP_ID });
    throw Object.assign(new Error(withOpcodePrefix(op.OP_ID, message)), { code: 'invalid' }, info);
  }
}

/** @throws An error with the code `invalid` that says what is wrong. */
function readJob(job: SubmittedJob): SubmittedJob {
  for (const op of job.ops) checkOpcode(op);
  try {
    return gatherJob(job);
  } catch (error) {
    throw Object.assign(new Error((error as Error).message), { code: 'invalid' }, infoOf(error));
  }
}
