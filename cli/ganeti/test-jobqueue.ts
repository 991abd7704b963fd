/**
 * `gnt-debug test-jobqueue`: tests that the job queue of a real cluster keeps its guarantees. It submits test
 * jobs and changes nothing else.
 */

import type { Job, OpInput, OpStatus } from '../../src/config/model.ts';
import { hasReason } from '../../src/errors/error-info.ts';
import type { ApiMethods } from '../../src/node/services/api/api-types.ts';
import { type ExitStatus, exit_status } from '../runtime/exit-status.ts';
import type { Session } from '../runtime/session.ts';

type Wanted = ApiMethods['submit']['params']['jobs'][number];

const says = (log_messages: readonly string[], fail = false): OpInput => ({
  OP_ID: 'OP_TEST_JQUEUE',
  log_messages,
  fail,
});

const statuses = ({ status, ops }: Job): string => [status, ...ops.map((op) => op.status)].join(' ');

/**
 * The checks, keyed by the guarantee that they test. Each resolves with null if it passes. Otherwise it
 * resolves with a description of what it found, or rejects.
 */
const checks: Readonly<Record<string, (queue: Queue) => Promise<string | null>>> = {
  async 'opcodes run one after the other, and their messages are kept'({ run }) {
    const [job] = await run([{ ops: [says(['one', 'two']), says([]), says(['three'])] }]);
    const messages = job!.ops.map(({ log }) => log.map(([, , , text]) => text).join(','));
    return differs(
      `${statuses(job!)}: ${messages.join(' ')}`,
      'success success success success: one,two  three',
    );
  },
  async 'a failed opcode fails the later ones'({ run }) {
    const [job] = await run([{ ops: [says([]), says([], true), says(['never'])] }]);
    return differs(`${statuses(job!)} ${job!.ops[2]!.log.length}`, 'error success error error 0');
  },
  async 'a job waits for another job and checks its status'({ run }) {
    const after = (back: number, states: readonly OpStatus[]): Wanted => ({
      ops: [says([])],
      depends: [{ job: -back, states }],
    });
    const ended = await run([{ ops: [says([], true)] }, after(1, ['success']), after(2, ['error'])]);
    return differs(ended.map(({ status }) => status).join(' '), 'error error success');
  },
  async 'a waiting job can be canceled before it starts'({ submit, watch, cancel }) {
    const waits: Wanted = { ops: [says(['never'])], depends: [{ job: -1, states: [] }] };
    const [first = 0, second = 0] = await submit([
      { ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 600 }] },
      waits,
    ]);
    await cancel(second);
    const job = await watch(second);
    await cancel(first);
    const found = `${statuses(job)} ${job.start_timestamp} ${(await watch(first)).status}`;
    return differs(found, 'canceled canceled null canceled');
  },
  async 'jobs are accepted together or not at all'({ submit }) {
    const wrong = { OP_ID: 'OP_TEST_JQUEUE', fail: 'perhaps' };
    return submit([{ ops: [says([])] }, { ops: [wrong] }]).then(
      (ids) => `jobs ${ids.join(', ')} were accepted`,
      (error: Error) => (hasReason(error, 'invalid-parameter') ? null : error.message),
    );
  },
};

const differs = (found: string, expected: string): string | null =>
  found === expected ? null : `found "${found}", expected "${expected}"`;

interface Queue {
  submit(jobs: readonly Wanted[]): Promise<readonly number[]>;
  watch(job: number): Promise<Job>;
  cancel(job: number): Promise<unknown>;
  /** Submits the jobs, waits for them, and resolves with their final states. */
  run(jobs: readonly Wanted[]): Promise<readonly Job[]>;
}

export async function testJobQueue(session: Session): Promise<ExitStatus> {
  const queue: Queue = {
    async submit(jobs) {
      const request_id = process.getBuiltinModule('node:crypto').randomUUID();
      return (await session.callAgain('submit', { request_id, jobs })).jobs;
    },
    watch: (job) => session.callAgain('job.watch', { job }, { timeout_ms: null, onEvent: () => undefined }),
    cancel: (job) => session.call('job.cancel', { job }),
    async run(jobs) {
      const ended: Job[] = [];
      for (const id of await queue.submit(jobs)) ended.push(await queue.watch(id));
      return ended;
    },
  };
  let status: ExitStatus = exit_status.ok;
  for (const [promise, check] of Object.entries(checks)) {
    const problem = await check(queue);
    session.print(`${problem === null ? 'yes' : 'NO '}  ${promise}${problem === null ? '' : `: ${problem}`}`);
    if (problem !== null) status = exit_status.failure;
  }
  return status;
}
