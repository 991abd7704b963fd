/**
 * Starts child processes for a benchmark, optionally in a network namespace. They end with the benchmark,
 * even if it fails. Signals go to the child's own process, and never to processes found by name.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { namespaceFile } from '../cli/lab/layout.ts';
import { sleep } from './clock.ts';

export interface Child {
  readonly pid: number;
  readonly process: ChildProcess;
  readonly exited: Promise<void>;
  running(): boolean;
  /** Sends SIGTERM, and SIGKILL after `grace_ms`. Resolves when the process has ended. */
  end(grace_ms?: number): Promise<void>;
}

export interface ChildOptions {
  /** The network namespace to run in, or null for that of this process. */
  readonly namespace: string | null;
  /** The file that receives standard error. It also receives standard output unless `pipe` is set. */
  readonly log: string;
  /** If true, standard output is a pipe that the caller reads. */
  readonly pipe?: boolean;
}

const alive = new Set<ChildProcess>();
// As a last resort, kill all remaining children when the benchmark fails or is stopped.
process.on('exit', () => {
  for (const child of alive) child.kill('SIGKILL');
});

export async function startChild(argv: readonly string[], options: ChildOptions): Promise<Child> {
  const { namespace, log, pipe = false } = options;
  // nsenter executes the program without forking, so the child's PID is that of the program.
  const whole = namespace === null ? argv : ['nsenter', `--net=${namespaceFile(namespace)}`, '--', ...argv];
  const [program = '', ...args] = whole;
  const file = openSync(log, 'a', 0o600);
  const child = spawn(program, args, { stdio: ['ignore', pipe ? 'pipe' : file, file] });
  closeSync(file);
  await new Promise<void>((resolve, reject) => {
    child.once('spawn', resolve);
    child.once('error', reject);
  });
  alive.add(child);
  const exited = new Promise<void>((resolve) =>
    child.once('exit', () => {
      alive.delete(child);
      resolve();
    }),
  );
  return {
    pid: child.pid ?? 0,
    process: child,
    exited,
    running: () => alive.has(child),
    async end(grace_ms = 3_000) {
      if (!alive.has(child)) return;
      child.kill('SIGTERM');
      await Promise.race([exited, sleep(grace_ms)]);
      if (alive.has(child)) child.kill('SIGKILL');
      await exited;
    },
  };
}

/** Returns the command line that runs a script of this folder with Node.js. */
export function scriptArgv(file: string, ...args: readonly string[]): readonly string[] {
  return [process.execPath, fileURLToPath(new URL(`./${file}`, import.meta.url)), ...args];
}
