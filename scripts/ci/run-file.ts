/**
 * Runs one test file of the plan in its own process. It collects the output, so that the outputs of
 * concurrent files are not interleaved.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { quick_suite } from '../suites.ts';
import { newGroup } from './cgroup.ts';

export interface Outcome {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly seconds: number;
  /** Undefined if this machine cannot measure the CPU time. */
  readonly cpu_seconds: number | undefined;
  /** The output, without the line that has the counts. */
  readonly output: string;
}

export interface RunOptions {
  /** The checkout in which the file runs. */
  readonly root?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly signal?: AbortSignal;
  /** The time that a stopped file gets to take its lab down, before it is killed. */
  readonly clean_up_ms?: number;
}

const counts_line = /^(\d+) passed, (\d+) failed, (\d+) skipped\n/m;
/** These variables only say where things are. Others may narrow a test, whose result would then be untrue. */
const locations = /^SKEIN_(\w+_TESTDATA|TEST_(CACHE|LOGS|MINIO|NTFY|TOFU))$/;

export function narrowsTests(variable: string): boolean {
  return variable.startsWith('SKEIN_') && !locations.test(variable);
}

/** A file also fails if it skips a test unexpectedly, runs none, or has not ended after `limit_s`. */
export async function runFile(path: string, limit_s: number, options: RunOptions = {}): Promise<Outcome> {
  const { root = join(import.meta.dirname, '../..'), env, signal, clean_up_ms = 100_000 } = options;
  const inherited = Object.entries(process.env).filter(([name]) => !narrowsTests(name));
  const began_ms = performance.now();
  const child = spawn(process.execPath, ['scripts/test.ts', path === quick_suite.path ? 'unit' : path], {
    cwd: root,
    env: { ...Object.fromEntries(inherited), CI: 'true', ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
    // Ctrl-C must not reach the programs with which a test cleans up.
    detached: true,
  });
  const group = newGroup('cpuacct', child.pid ?? -1);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  let kill_timer: NodeJS.Timeout | undefined;
  function stop(): void {
    child.kill('SIGTERM');
    kill_timer ??= setTimeout(() => process.kill(-child.pid!, 'SIGKILL'), clean_up_ms);
  }
  const timer = setTimeout(() => {
    output += `\n${path} has not ended within ${limit_s} s, and is stopped.\n`;
    stop();
  }, limit_s * 1000);
  signal?.addEventListener('abort', stop);
  const [code] = await once(child, 'close').finally(() => {
    clearTimeout(timer);
    clearTimeout(kill_timer);
    signal?.removeEventListener('abort', stop);
  });
  const cpu_seconds = group?.cpuSeconds();
  // A test that was stopped may have started a daemon which its clean-up does not know yet.
  if (child.killed) group?.killAll();
  group?.remove();
  const [passed = 0, failed = 0, skipped = 0] = counts_line.exec(output)?.slice(1).map(Number) ?? [];
  if (code === 0 && passed === 0) output += `\n${path} has run no test.\n`;
  if (child.killed) output += `${passed} of its tests had passed by then.\n`;
  const succeeded = code === 0 && passed > 0 && !child.killed;
  return {
    passed,
    failed: succeeded ? 0 : Math.max(1, failed),
    skipped,
    seconds: (performance.now() - began_ms) / 1000,
    cpu_seconds,
    output: output.replace(counts_line, ''),
  };
}
