/**
 * Runs placement (the choice of nodes for instances) on worker threads, so that a search never delays leases,
 * the Raft log or calls between agents. One thread answers the requests to choose nodes, one at a time. It
 * keeps a copy of the cluster and receives only the changes. Each report runs on a thread of its own, which
 * ends with it, unless starting that thread would take longer than the report.
 *
 * Every request ends with an answer or an error. After {@link answer_timeout_ms}, the thread is terminated
 * and its pending requests are rejected. A thread that has died is restarted for the next request, with a
 * delay that grows each time it dies without having answered.
 */
import { Worker } from 'node:worker_threads';
import type { PlacementAnswer, PlacementView } from '../../../placement/placement-ask.ts';
import type { Report, ReportOf } from '../../../placement/reports.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import type { Env } from '../../../runtime/env.ts';
import { createQueue } from '../../../runtime/turns.ts';
import {
  createMirrorSender,
  type MirrorSender,
  type WorkerAnswer,
  type WorkerQuestion,
  type WorkerRequest,
  type WorkerResponse,
} from './placement-mirror.ts';
import type { PlacementService } from './placement-service.ts';

/** For comparison, a search among 200 nodes and 4,000 instances takes about 10 ms. */
export const answer_timeout_ms = 20_000;
const report_timeout_ms = 10 * 60_000;
const max_waiting = 64;
const max_reports = 8;
const first_pause_ms = 100;
const max_pause_ms = 30_000;
/** The heap limit of one thread. */
const heap_mib = 256;

/**
 * The thread's program is next to this file: a `.ts` file when run from source, and an `.mjs` file in the
 * bundle (scripts/build.mjs).
 */
const entry = new URL(
  import.meta.url.endsWith('.ts') ? './placement-thread.ts' : './placement-thread.mjs',
  import.meta.url,
);

/** Whether a report takes about as long as a few searches, so that a failover may wait behind it. */
const isQuick = ({ cluster }: PlacementView, { type }: Report): boolean =>
  type === 'failovers' && cluster.nodes.length <= 20 && cluster.instances.length <= 100;

export interface PlacementWorkerOptions {
  readonly env: Pick<Env, 'after' | 'log' | 'now_ms'>;
  /** Replaces the thread's program. Only tests use this. */
  readonly entry?: URL;
  readonly timeout_ms?: number;
}

interface Waiting {
  readonly resolve: (answer: WorkerAnswer) => void;
  readonly reject: (error: Error) => void;
  readonly cancel: () => void;
}

interface Thread {
  readonly worker: Worker;
  readonly mirror: MirrorSender;
  readonly waiting: Map<number, Waiting>;
}

export function createPlacementWorker(options: PlacementWorkerOptions): PlacementService {
  const { env } = options;
  const threads = new Set<Thread>();
  let choosing: Thread | null = null;
  let next_id = 1;
  let deaths = 0;
  let not_before_ms = 0;
  let closed = false;
  /** Serializes the reports, so that only one runs at a time. */
  const reports = createQueue();

  function start(): Thread {
    const worker = new Worker(options.entry ?? entry, {
      resourceLimits: { maxOldGenerationSizeMb: heap_mib },
      // Do not inherit the agent's Node.js options, which may name files or enable an inspector.
      execArgv: [],
    });
    const thread: Thread = { worker, mirror: createMirrorSender(), waiting: new Map() };
    threads.add(thread);
    // The thread must not keep the agent's process alive.
    worker.unref();
    worker.on('message', (response: WorkerResponse) => {
      const waiting = thread.waiting.get(response.id);
      if (waiting === undefined) return;
      thread.waiting.delete(response.id);
      waiting.cancel();
      if (thread === choosing) deaths = 0;
      if ('answer' in response) waiting.resolve(response.answer);
      else waiting.reject(new Error(response.error));
    });
    worker.on('error', (error: Error) => end(thread, `the placement thread died: ${error.message}`));
    worker.on('messageerror', (error) =>
      end(thread, `the placement thread sent an unreadable message: ${error.message}`),
    );
    worker.on('exit', (code) => end(thread, `the placement thread exited with status ${code}`));
    return thread;
  }

  /** Terminates a thread and rejects its pending requests. Further calls for the same thread do nothing. */
  function end(thread: Thread, why: string): void {
    if (!threads.delete(thread)) return;
    for (const { reject, cancel } of thread.waiting.values()) {
      cancel();
      reject(new Error(why));
    }
    thread.waiting.clear();
    void thread.worker.terminate();
    if (thread !== choosing) return;
    choosing = null;
    if (closed) return;
    deaths += 1;
    const pause_ms = backoffDelay(first_pause_ms, max_pause_ms, deaths - 1);
    not_before_ms = env.now_ms() + pause_ms;
    env.log('error', 'placement', { error: why, pause_ms });
  }

  function send(thread: Thread, request: WorkerQuestion, timeout_ms: number): Promise<WorkerAnswer> {
    return new Promise((resolve, reject) => {
      const id = next_id++;
      const cancel = env.after(timeout_ms, () => end(thread, `no answer within ${timeout_ms / 1000} s`));
      thread.waiting.set(id, { resolve, reject, cancel });
      try {
        thread.worker.postMessage({ ...request, id } satisfies WorkerRequest);
      } catch (error) {
        // The diff was not sent, but the sender already counts it as sent. The thread's copy is thus out of
        // sync, and the thread is useless.
        end(thread, `cannot send the request: ${(error as Error).message}`);
      }
    });
  }

  function chooser(): Thread {
    if (closed) throw new Error('the agent is stopping');
    if (choosing !== null) {
      if (choosing.waiting.size >= max_waiting)
        throw new Error(`${max_waiting} requests are already waiting`);
      return choosing;
    }
    const left_ms = not_before_ms - env.now_ms();
    if (left_ms > 0) {
      throw new Error(
        `the placement thread died ${deaths} times; it restarts in ${Math.ceil(left_ms / 100) / 10} s`,
      );
    }
    choosing = start();
    return choosing;
  }

  async function reportOnNewThread<R extends Report>(
    view: PlacementView,
    report: R,
    signal?: AbortSignal,
  ): Promise<ReportOf<R>> {
    if (closed) throw new Error('the agent is stopping');
    signal?.throwIfAborted();
    const thread = start();
    const stop = (): void => end(thread, 'nobody waits for the report');
    signal?.addEventListener('abort', stop);
    try {
      return (await send(thread, { view, report }, report_timeout_ms)) as ReportOf<R>;
    } finally {
      signal?.removeEventListener('abort', stop);
      stop();
    }
  }

  return {
    reportApart: reportOnNewThread,
    async answer(view, ask) {
      const thread = chooser();
      const request = { diff: thread.mirror.diff(view), ask };
      return (await send(thread, request, options.timeout_ms ?? answer_timeout_ms)) as PlacementAnswer;
    },
    report(view, ask) {
      if (choosing?.waiting.size === 0 && isQuick(view, ask))
        return send(choosing, { view, report: ask }, answer_timeout_ms) as Promise<ReportOf<typeof ask>>;
      if (reports.size() >= max_reports)
        return Promise.reject(
          new Error(`${max_reports} reports are already being computed; try again later`),
        );
      return reports.take(() => reportOnNewThread(view, ask));
    },
    async close() {
      closed = true;
      await Promise.all(
        [...threads].map((thread) => {
          end(thread, 'the agent is stopping');
          return thread.worker.terminate();
        }),
      );
    },
  };
}
