/**
 * Hashes passwords on a dedicated thread. The four threads of Node's pool must stay free, because they also
 * write the Raft log.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { HashTask } from './password-thread.ts';

/** The thread ends when it has not been used for this long, which frees its memory. */
const idle_ms = 10_000;
const timeout_ms = 60_000;

/** The bundle of the thread is beside that of the agent (scripts/build.mjs). */
const entry = new URL(
  import.meta.url.endsWith('.ts') ? './password-thread.ts' : './password-thread.mjs',
  import.meta.url,
);

let thread: Worker | null = null;
let idle_timer: NodeJS.Timeout | undefined;

function endThread(): void {
  void thread?.terminate();
  thread = null;
}

/**
 * Hashes a password on the thread, and starts the thread if necessary. Only one call may be in progress at a
 * time.
 */
export async function hashOnThread(task: HashTask): Promise<Buffer> {
  clearTimeout(idle_timer);
  // Without an error handler, an error of the idle thread would crash the agent.
  thread ??= new Worker(entry, { execArgv: [] }).on('error', () => undefined);
  thread.ref();
  thread.postMessage(task);
  try {
    const [hash] = (await once(thread, 'message', { signal: AbortSignal.timeout(timeout_ms) })) as [
      Uint8Array,
    ];
    thread.unref();
    idle_timer = setTimeout(endThread, idle_ms).unref();
    return Buffer.from(hash);
  } catch (error) {
    endThread();
    throw new Error(`cannot hash the password: ${(error as Error).message}`);
  }
}
