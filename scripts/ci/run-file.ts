/**
 * Runs one test file of the plan in its own process. It collects the output, so that the outputs of
 * concurrent files are not interleaved.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { suiteOf } from '../suites.ts';
import { startCpuMeter } from './cpu-meter.ts';
import { quick_suite } from './full-run.ts';

export interface Outcome {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** Undefined if this machine cannot measure the CPU time. */
  readonly cpu_seconds: number | undefined;
  /** The output, without the line that has the counts. */
  readonly output: string;
}

const counts_line = /^(\d+) passed, (\d+) failed, (\d+) skipped\n/m;

/** The arguments of `npm test` for this file. */
export function testArguments(path: string): readonly string[] {
  return path === quick_suite.path ? ['unit'] : [suiteOf(path) ?? 'unit', path];
}

/** A file also fails if it skips a test unexpectedly, runs none, or has not ended after `limit_s`. */
export async function runFile(path: string, limit_s: number, env: NodeJS.ProcessEnv = {}): Promise<Outcome> {
  const root = join(import.meta.dirname, '../..');
  const child = spawn(process.execPath, ['scripts/test.ts', '--no-skips', ...testArguments(path)], {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const stopCpuMeter = startCpuMeter(child.pid ?? -1);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  const timer = setTimeout(() => {
    output += `\n${path} has not ended within ${limit_s} s, and is stopped.\n`;
    child.kill('SIGTERM');
  }, limit_s * 1000);
  const [code] = await once(child, 'close').finally(() => clearTimeout(timer));
  const cpu_seconds = stopCpuMeter();
  const [passed = 0, failed = 0, skipped = 0] = counts_line.exec(output)?.slice(1).map(Number) ?? [];
  const succeeded = code === 0 && passed > 0 && !child.killed;
  return {
    passed,
    failed: succeeded ? 0 : Math.max(1, failed),
    skipped,
    cpu_seconds,
    output: output.replace(counts_line, ''),
  };
}
