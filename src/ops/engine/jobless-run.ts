/**
 * Makes dry runs without a job: the job runner runs each opcode in a job that exists only in memory. Nothing
 * is proposed to the Raft log, no lock is taken and no hook runs, so a form can ask at every change. Another
 * job may be changing the same objects, and therefore only the real job's answer is binding.
 */

import type { StateView } from '../../config/api.ts';
import type { Command } from '../../config/commands.ts';
import { runsWithoutJob } from '../../config/jobs/jobless-opcodes.ts';
import { jobKey, meta_key } from '../../config/keys.ts';
import type { Job, LockRequest, OpInput } from '../../config/model.ts';
import { because } from '../../errors/error-info.ts';
import { NodeCallError, type Opcode, OpError, type OpsPorts } from '../types.ts';
import type { DryRunAnswer } from './dry-run-answer.ts';
import { runJob } from './job-runner.ts';
import { mergeLocks } from './locks.ts';
import type { RunContext } from './op-context.ts';
import { EngineStopped, type ErrorResult } from './op-result.ts';
import { createSession } from './session.ts';

export interface JoblessRequest {
  readonly op: OpInput;
  /** The UUID of the project to whose objects the opcode is restricted. */
  readonly project?: string | undefined;
}

/** Makes the dry run of each opcode on its own. It always resolves within `request_timeout_ms`. */
export type JoblessRunner = (requests: readonly JoblessRequest[]) => Promise<readonly DryRunAnswer[]>;

type Opcodes = ReadonlyMap<string, Opcode<unknown>>;

export const request_timeout_ms = 12_000;
const op_timeout_ms = 6_000;
const poll_ms = 250;
/** These two limits keep the queue for placement free for real jobs. */
const max_requests = 8;
const ops_at_once = 3;
/** No real job gets this ID. */
const job_id = 999_999_999_999;

const unknown: DryRunAnswer = {
  verdict: 'unknown',
  refusal: null,
  plan: [],
  warnings: [],
  waiting: null,
  target: null,
};

function locksOf(opcode: Opcode<unknown>, input: OpInput, state: StateView): readonly LockRequest[] {
  try {
    return mergeLocks(opcode.locks(opcode.parse(input), state));
  } catch (error) {
    // The run meets the same mistake, and reports it.
    if (error instanceof OpError) return [];
    throw error;
  }
}

/** Logs an internal error. The dry run then has no verdict, whatever it had found before. */
function failed(ports: OpsPorts, { op }: JoblessRequest, error: unknown): DryRunAnswer {
  const text = error instanceof Error ? error.stack : String(error);
  ports.log('error', `the dry run of ${op.OP_ID} has failed: ${text}`);
  return unknown;
}

function jobOf({ op, project }: JoblessRequest, locks: readonly LockRequest[], time: number): Job {
  const times = { start_timestamp: time, end_timestamp: null };
  const input = { ...op, dry_run: true };
  return {
    id: job_id,
    request_id: 'dry-run',
    ops: [
      {
        input,
        version: 0,
        status: 'running',
        result: null,
        log: [],
        priority: 0,
        exec_timestamp: time,
        ...times,
      },
    ],
    status: 'running',
    depends: [],
    locks,
    cancel_requested: false,
    received_timestamp: time,
    reason: [],
    ...times,
    ...(project !== undefined && { project }),
  };
}

/** Returns a view of the state in which the job can be looked up, and in which commands may name it. */
function stateWithJob(state: StateView, job: Job): StateView {
  function foresee(command: Command): ReturnType<StateView['foresee']> {
    const given = command.type === 'batch' ? command.commands : [command];
    const namesJob = (each: Command): boolean => 'job' in each && each.job === job.id;
    if (!given.some(namesJob)) return state.foresee(command);
    const id = state.get('meta', meta_key)?.next_job ?? 1;
    const { received_timestamp: time, project } = job;
    const wanted = { ops: [job.ops[0]!.input], priority: 0, depends: [], reason: [] };
    const commands: readonly Command[] = [
      {
        type: 'job-submit',
        time,
        request_id: `dry-run-${id}`,
        jobs: [{ ...wanted, ...(project && { project }) }],
      },
      { type: 'job-start', time, job: id, locks: [] },
      { type: 'op-start', time, job: id, op: 0, version: 1 },
      ...given.map((each) => (namesJob(each) ? ({ ...each, job: id } as Command) : each)),
    ];
    return state.foresee({ type: 'batch', time, commands });
  }
  return {
    get index() {
      return state.index;
    },
    get: (table, key) =>
      table === 'jobs' && key === jobKey(job.id) ? (job as never) : state.get(table, key),
    list: (table) => state.list(table),
    find: (table, term) => state.find(table, term),
    count: (table) => state.count(table),
    foresee,
  };
}

const linesOf = (written: readonly Command[], kind: string): readonly string[] =>
  written.flatMap((each) => (each.type === 'op-log' && each.kind === kind ? String(each.text) : []));

/** Reads the outcome from what the job runner would have written to the Raft log. */
function outcomeOf(written: readonly Command[]): Pick<DryRunAnswer, 'verdict' | 'refusal' | 'warnings'> {
  const warnings = linesOf(written, 'warning');
  const end = written.find((each) => each.type === 'op-end');
  if (end?.status === 'success') return { verdict: 'accepted', refusal: null, warnings };
  const [message = '', ecode] = end?.status === 'error' ? (end.result as ErrorResult)[1] : [];
  if (end === undefined || ecode === 'internal_error' || ecode === 'temp_insufficient_resources')
    return { verdict: 'unknown', refusal: null, warnings };
  const info = (end.error ?? because('other')) as ReturnType<typeof because>;
  return { verdict: 'refused', refusal: { message, ...info }, warnings };
}

async function runOp(
  ports: OpsPorts,
  opcodes: Opcodes,
  { hooks: _hooks, ...opcode }: Opcode<unknown>,
  request: JoblessRequest,
  timeout_ms: number,
): Promise<DryRunAnswer> {
  const job = jobOf(request, locksOf(opcode, request.op, ports.state), ports.wall_s());
  const written: Command[] = [];
  const halted = Promise.withResolvers<void>();
  let waiting: string | null = null;
  let target: string | null = null;
  const session = createSession(
    {
      ...ports,
      state: stateWithJob(ports.state, job),
      async propose(command) {
        written.push(...(command.type === 'batch' ? command.commands : [command]));
        return { index: ports.state.index, value: null };
      },
      async call(node, _key, _index, verb, args) {
        const lost = ports.evidence(node);
        if (lost) throw new NodeCallError('node-lost', lost.text);
        const answer = await ports.askNode(node, verb, args).catch((error: Error) => {
          waiting = error.message;
          return null;
        });
        if (answer !== null) return answer.result;
        // A job would ask again, and it can also ask a node of an earlier release.
        session.halt(false, 'the node has not answered');
        throw new EngineStopped();
      },
      barLease: () => () => undefined,
    },
    {
      onHalt: () => halted.resolve(),
      onProgress({ progress }) {
        waiting = progress.text;
      },
    },
  );
  const foretell: RunContext['foretell'] = (told) => {
    if (request.project === undefined) target = ports.state.get('nodes', told.target ?? '')?.name ?? target;
  };
  /** What the runner logs after the opcode has ended is the plan. */
  let checks_end = 0;
  async function run(ctx: RunContext, params: unknown): Promise<unknown> {
    try {
      return await opcode.run({ ...ctx, foretell } as RunContext, params);
    } finally {
      checks_end = written.length;
    }
  }
  const { ended } = runJob(session, new Map([...opcodes, [opcode.id, { ...opcode, run }]]), {
    job,
    locks: job.locks,
    borrowLocks: () => [],
    reject: null,
  });
  async function watch(): Promise<void> {
    const end_ms = ports.now_ms() + timeout_ms;
    while (ports.now_ms() < end_ms && (await session.pause(poll_ms))) session.changed();
  }
  // Each has its own handler, so that an error is also logged if it comes after the other has ended.
  const ends = [ended, watch()].map((work) =>
    work.catch((error: unknown) => (error instanceof EngineStopped ? null : failed(ports, request, error))),
  );
  const failure = await Promise.race([...ends, halted.promise]);
  session.halt(false, 'the dry run is over');
  if (failure) return failure;
  const outcome = outcomeOf(written);
  const plan = outcome.verdict === 'accepted' ? linesOf(written.slice(checks_end), 'message') : [];
  return { ...outcome, waiting: outcome.verdict === 'unknown' ? waiting : null, target, plan };
}

export function createJoblessRunner(ports: OpsPorts, opcodes: Opcodes): JoblessRunner {
  let running = 0;
  return async (requests) => {
    const answers = requests.map(() => unknown);
    if (running >= max_requests) return answers;
    const end_ms = ports.now_ms() + request_timeout_ms;
    const pending = requests.entries();
    async function work(): Promise<void> {
      for (const [at, request] of pending) {
        const opcode = opcodes.get(request.op.OP_ID);
        const left_ms = Math.min(op_timeout_ms, end_ms - ports.now_ms() - poll_ms);
        if (opcode && runsWithoutJob(request.op) && left_ms > 0)
          answers[at] = await runOp(ports, opcodes, opcode, request, left_ms).catch((error: unknown) =>
            failed(ports, request, error),
          );
      }
    }
    running += 1;
    try {
      await Promise.all(Array.from({ length: ops_at_once }, work));
    } finally {
      running -= 1;
    }
    return answers;
  };
}
