/**
 * Sends file system calls to the storage helper process (storage-helper.ts), and keeps a directory that hangs
 * from blocking the calls on other directories.
 *
 * A call on a hard NFS mount neither fails nor can be canceled, so each directory may occupy only a few of
 * the helper's threads. A call that has timed out may still take effect later. Until it has returned, every
 * other call on its directory fails at once, so that no later call overtakes it.
 *
 * The helper uses 10 MiB of memory, so it runs only while it is needed. Lookups on the root file system are
 * made without it.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { createQueue } from '../../runtime/turns.ts';
import { DriverError } from '../types.ts';
import { isOnRootFileSystem } from './root-file-system.ts';
import type { Answer, Calls, Request } from './storage-helper.ts';
import { lookups } from './storage-lookups.ts';

/**
 * The helper's program is beside this file. It is TypeScript when Skein runs from source, and a bundle in a
 * build (scripts/build.mjs).
 */
const entry = new URL(
  import.meta.url.endsWith('.ts') ? './storage-helper.ts' : './storage-helper.mjs',
  import.meta.url,
);

const helper_threads = 128;
const max_running = 8;
const max_waiting = 4096;
/**
 * Extra time after a timeout has expired. If this process or its host was frozen, the timer fires before an
 * answer that has already arrived is read.
 */
const grace_ms = 1_000;
/**
 * The helper exits after being idle this long. It is longer than the interval at which the node tests its
 * network shares, so that a node with a share keeps its helper.
 */
const helper_idle_ms = 20_000;
/**
 * For this long after a call that needed the helper, lookups go to it too, which is faster than examining
 * their paths.
 */
const helper_busy_ms = 5_000;

interface Call extends Request {
  readonly lane: Lane;
  readonly made_ms: number;
  /** Resolves or rejects the caller's promise. Only the first call has an effect. */
  settle(error: Error | null, value?: unknown): void;
}

/** The calls on one directory. */
interface Lane {
  readonly directory: string;
  readonly waiting: Set<Call>;
  readonly running: Set<Call>;
  /** The running calls that have timed out. */
  readonly overdue: Set<Call>;
}

const lanes = new Map<string, Lane>();
const sent = new Map<number, Call>();
/** The handles of the files that are open in the helper. */
const open_files = new Set<unknown>();
let helper: ChildProcess | null = null;
let needed_at_ms = Number.NEGATIVE_INFINITY;
let idle_timer: NodeJS.Timeout | undefined;
/** Lookups in this process run one after the other, so that they occupy at most one thread of Node's pool. */
const own_lookups = createQueue();
let last_id = 0;

function startHelper(): ChildProcess {
  const child = fork(entry, [], {
    cwd: '/',
    env: { UV_THREADPOOL_SIZE: String(helper_threads), MALLOC_ARENA_MAX: '2' },
    execArgv: ['--max-semi-space-size=1', '--v8-pool-size=1'],
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  const ended = (why: string): void => {
    if (helper !== child) return;
    helper = null;
    open_files.clear();
    for (const id of [...sent.keys()])
      answered({ id, error: { message: `the storage helper exited (${why})`, code: undefined } });
  };
  child.on('message', answered);
  child.on('exit', (code, signal) => ended(signal ?? `status ${code}`));
  child.on('error', (error) => ended(error.message));
  // The helper must not keep this process alive. While a call is pending, its timer does that.
  child.unref();
  child.channel?.unref();
  return child;
}

function endIdleHelper(): void {
  if (sent.size > 0 || open_files.size > 0) return;
  const idle = helper;
  helper = null;
  if (idle?.connected) idle.disconnect();
}

function answered({ id, value, error }: Answer): void {
  const call = sent.get(id);
  if (call === undefined) return;
  sent.delete(id);
  if (call.name === 'open' && !error) open_files.add(call.args[0]);
  if (call.name === 'close') open_files.delete(call.args[0]);
  idle_timer ??= setTimeout(endIdleHelper, helper_idle_ms).unref();
  idle_timer.refresh();
  finish(call, error ? Object.assign(new Error(error.message), { code: error.code }) : null, value);
}

function finish(call: Call, error: Error | null, value?: unknown): void {
  call.lane.running.delete(call);
  call.lane.overdue.delete(call);
  call.settle(error, value);
  advance(call.lane);
}

function sendToHelper(call: Call): void {
  try {
    helper ??= startHelper();
    // Ignore a failure to send. It means that the helper has ended, and the handler for its exit fails the
    // call.
    helper.send({ id: call.id, name: call.name, args: call.args } satisfies Request, () => undefined);
    sent.set(call.id, call);
  } catch (error) {
    const failure = new DriverError('failed', `cannot start the storage helper: ${(error as Error).message}`);
    queueMicrotask(() => finish(call, failure));
  }
}

function needHelper(call: Call): void {
  needed_at_ms = performance.now();
  sendToHelper(call);
}

async function lookUp(call: Call): Promise<void> {
  if (!(await isOnRootFileSystem(call.args[0] as string))) return needHelper(call);
  const lookup = lookups[call.name as keyof typeof lookups] as (
    ...args: readonly unknown[]
  ) => Promise<unknown>;
  await lookup(...call.args).then(
    (value) => finish(call, null, value),
    (error: Error) => finish(call, error),
  );
}

function advance(lane: Lane): void {
  for (const call of lane.waiting) {
    if (lane.running.size >= max_running || lane.overdue.size > 0) break;
    lane.waiting.delete(call);
    lane.running.add(call);
    if (!(call.name in lookups)) needHelper(call);
    else if (helper !== null && performance.now() - needed_at_ms < helper_busy_ms) sendToHelper(call);
    else void own_lookups.take(() => lookUp(call));
  }
  if (lane.running.size === 0) lanes.delete(lane.directory);
}

function hangs({ lane, made_ms }: Call): DriverError {
  const seconds = Math.round((performance.now() - made_ms) / 1000);
  return new DriverError(
    'timeout',
    `the storage at "${lane.directory}" has not answered for ${seconds} s`,
    'check its file server or disk',
  );
}

/**
 * Fails a call that has not been sent yet. A `close` stays queued, so that the file is still closed once its
 * directory answers again.
 */
function refuse(call: Call, error: Error): void {
  if (call.name !== 'close') call.lane.waiting.delete(call);
  call.settle(error);
}

function timeOut(call: Call): void {
  const { lane } = call;
  if (lane.running.has(call)) {
    lane.overdue.add(call);
    call.settle(hangs(call));
    for (const other of lane.waiting) refuse(other, hangs(call));
  } else refuse(call, hangs(call));
}

/**
 * Makes one call in the helper. Rejects as `node:fs` does, or with a DriverError `timeout`, after which a
 * change may still take place.
 */
export function callStorage<N extends keyof Calls>(
  directory: string,
  timeout_ms: number,
  name: N,
  ...args: Parameters<Calls[N]>
): Promise<Awaited<ReturnType<Calls[N]>>> {
  const lane = lanes.get(directory) ?? {
    directory,
    waiting: new Set(),
    running: new Set(),
    overdue: new Set(),
  };
  lanes.set(directory, lane);
  return new Promise((resolve, reject) => {
    let timer = setTimeout(() => {
      timer = setTimeout(() => timeOut(call), grace_ms);
    }, timeout_ms);
    const call: Call = {
      id: ++last_id,
      name,
      args,
      lane,
      made_ms: performance.now(),
      settle(error, value) {
        clearTimeout(timer);
        if (error === null) resolve(value as Awaited<ReturnType<Calls[N]>>);
        else reject(error);
      },
    };
    lane.waiting.add(call);
    const [overdue] = lane.overdue;
    if (overdue !== undefined) refuse(call, hangs(overdue));
    else if (lane.waiting.size > max_waiting)
      refuse(
        call,
        new DriverError('failed', `more than ${max_waiting} requests are waiting for "${directory}"`),
      );
    else advance(lane);
  });
}
