import { Backoff } from '../../runtime/backoff.ts';
import { startTask, type Task } from '../../runtime/task.ts';
import type { JobEngine, JobProgress, Opcode, OpsPorts } from '../types.ts';
import { createScheduler, type Scheduler } from './scheduler.ts';
import { createSession, isRefusal, messageOf, type Session } from './session.ts';

const settle_first_ms = 250;
const settle_max_ms = 30_000;

export function createJobEngine(ports: OpsPorts, opcodes: ReadonlyMap<string, Opcode<unknown>>): JobEngine {
  const handlers = new Set<(progress: JobProgress) => void>();
  let term = 0;
  let scheduler: Scheduler | null = null;
  /**
   * The previous session, which is the engine's handle for proposing Raft log entries. It is kept until the
   * outcome of all its proposals is known.
   */
  let unsettled: Session | null = null;
  let wake_pending = false;
  let settling: Task | null = null;

  function open(): void {
    const session = createSession(ports, {
      onProgress: (progress) => {
        if (progress.step === '') mine.doing.set(progress.job, progress.progress.text);
        for (const handler of handlers) handler(progress);
      },
      onHalt: (unknown, reason) => onHalt(session, unknown, reason),
    });
    const mine = createScheduler(session, opcodes, () => {
      if (scheduler === mine) wake();
    });
    scheduler = mine;
    mine.resume();
  }

  function onHalt(session: Session, outcome_unknown: boolean, reason: string): void {
    if (scheduler?.session !== session) return;
    ports.log('warn', `job engine of term ${term} stopped: ${reason}`);
    scheduler = null;
    unsettled = session;
    if (outcome_unknown) settle(settle_first_ms);
    else settle(settle_max_ms / 10);
  }

  /**
   * Commits an empty entry, which proves that all earlier proposals have been decided, and then opens a new
   * session.
   */
  function settle(first_ms: number): void {
    const backoff = new Backoff(2 * first_ms, settle_max_ms);
    async function run(signal: AbortSignal): Promise<number | null> {
      try {
        await ports.propose({ type: 'batch', time: ports.wall_s(), commands: [] });
      } catch (error) {
        if (!signal.aborted && !isRefusal(error)) {
          ports.log(
            'warn',
            `job engine of term ${term} is still waiting for the Raft log: ${messageOf(error)}`,
          );
          return backoff.next();
        }
      }
      if (!signal.aborted) reopen();
      return null;
    }
    settling = startTask(ports, null, { first_ms, run });
  }

  function reopen(): void {
    unsettled?.releaseBars();
    unsettled = null;
    open();
  }

  function wake(): void {
    if (wake_pending || scheduler === null) return;
    wake_pending = true;
    // The microtask merges all wake-ups of one event loop turn. It also keeps proposals out of the stack of
    // the caller, which may be applying Raft log entries.
    queueMicrotask(() => {
      wake_pending = false;
      scheduler?.update();
    });
  }

  function stop(): void {
    term = 0;
    settling?.stop();
    const ending = scheduler;
    scheduler = null;
    if (!ending) return;
    // The session's proposals may still commit. If it has blocked the renewal of a node's lease, the block
    // therefore stays until a later term has committed an entry of its own.
    unsettled = ending.session;
    ending.session.halt(true, 'stopped');
  }

  return {
    start(new_term) {
      if (!Number.isSafeInteger(new_term) || new_term < 1)
        throw new RangeError(`term ${new_term}: expected a positive integer`);
      if (new_term === term) return;
      stop();
      term = new_term;
      reopen();
    },
    stop,
    wake,
    nodesChanged: () => scheduler?.session.changed(),
    onProgress(handler) {
      handlers.add(handler);
      return () => handlers.delete(handler);
    },
    doing: (id) => scheduler?.doing.get(id) ?? null,
    why: (id) => scheduler?.why(id) ?? null,
    wait: (id) => scheduler?.wait(id) ?? { blockers: [], is_queued: false },
  };
}
