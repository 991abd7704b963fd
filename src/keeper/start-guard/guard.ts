/**
 * The start guard keeps a slow start of the node's agent from killing guests under an older keeper
 * (docs/internals/fencing.md, "Older keepers"). The keeper is the supervisor process, which keeps running
 * across upgrades. It kills running HA-managed guests when the agent does not renew the host's lease in time,
 * so the guard pauses them first. The guard is a small bundle that dist/agent.mjs runs before its own code,
 * and it uses only messages that the keepers of all Skein versions understand.
 */
import { once } from 'node:events';
import { Socket } from 'node:net';
import { Worker } from 'node:worker_threads';
import { encodeLine } from '../../runtime/json-lines.ts';
import { bootTimeMs } from '../boot-clock.ts';
import type { Welcome } from '../keeper-client.ts';
import { keeper_protocol_version } from '../keeper-protocol.ts';
import { notePauseTime, pauseTimeMs, readPauseTime } from './pause-time.ts';
import type { GuardOrder } from './thread.ts';

export interface StartGuard {
  /**
   * The pipe to the keeper, with all of the keeper's messages except the `welcome` that answered this guard.
   */
  readonly stream: Socket;
  /** Call it with each lease deadline that is sent to the keeper. The first call ends the guard. */
  leased(deadline_ms: number): void;
}

const keeper_fd = 3;
/**
 * Keepers of this revision and later freeze the guests themselves and wait for a slow start, so they need no
 * guard.
 */
const holding_revision = 4;

/**
 * Greets the keeper, and leaves all messages except its welcome in the stream. The agent greets it again
 * later, but the keeper sends its queued exits only once.
 */
function greet(stream: Socket): Promise<Welcome> {
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0);
    function read(): void {
      received = Buffer.concat([received, stream.read() ?? Buffer.alloc(0)]);
      for (let from = 0, end = received.indexOf('\n'); end >= 0; end = received.indexOf('\n', from)) {
        const line = JSON.parse(received.toString('utf8', from, end)) as Welcome;
        if (line.type === 'welcome') {
          stream.off('readable', read);
          stream.unshift(Buffer.concat([received.subarray(0, from), received.subarray(end + 1)]));
          resolve(line);
          return;
        }
        from = end + 1;
      }
    }
    stream.on('readable', read);
    stream.once('error', reject);
    stream.once('end', () => reject(new Error('the keeper is gone')));
    stream.write(encodeLine({ type: 'hello', v: keeper_protocol_version, pid: process.pid, thaws: true }));
  });
}

/**
 * The guard needs its own thread, because loading the agent blocks the main one. Resolves when the thread
 * runs, or has failed.
 */
async function startThread(order: GuardOrder): Promise<Worker> {
  const program = import.meta.url.endsWith('.ts') ? './thread.ts' : './start-guard-thread.mjs';
  const thread = new Worker(new URL(program, import.meta.url), { workerData: order });
  thread.on('error', (error: Error) =>
    process.stderr.write(`cannot protect the guests while the agent starts: ${error.message}\n`),
  );
  await once(thread, 'message').catch(() => undefined);
  thread.unref();
  return thread;
}

async function begin(): Promise<StartGuard> {
  const { SKEIN_DATA_DIR: data_dir = '', SKEIN_RUN_DIR: run_dir = '' } = process.env;
  const stream = new Socket({ fd: keeper_fd, readable: true, writable: true });
  const { armed, processes, revision = 1 } = await greet(stream);
  if (revision >= holding_revision) return { stream, leased: () => undefined };
  const pause_at_ms = readPauseTime(process.env, run_dir);
  const guests = armed
    ? processes.filter((guest) => guest.protected && guest.tag !== '' && !guest.frozen)
    : [];
  let thread: Worker | null = await startThread({
    keeper_fd,
    revision,
    data_dir,
    run_dir,
    pause_at_ms,
    guests,
  });
  return {
    stream,
    leased(deadline_ms) {
      thread?.postMessage('leased');
      thread = null;
      notePauseTime(run_dir, pauseTimeMs(bootTimeMs(), deadline_ms));
    },
  };
}

/** Null if no keeper has started this process. */
export const start_guard: StartGuard | null =
  process.env['SKEIN_KEEPER_FD'] === undefined ? null : await begin();
