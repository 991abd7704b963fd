/**
 * Runs a simulator's command line in a separate process with a time limit, and returns the end of its output.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';

/**
 * Returns how many seconds each of the two halves of the swarm test runs. `SKEIN_SWARM_S` overrides the
 * default.
 */
export function swarmSeconds(): number {
  const text = process.env['SKEIN_SWARM_S'] ?? '480';
  const seconds = Number(text);
  if (!(seconds > 0)) throw new RangeError(`SKEIN_SWARM_S=${text}: expected seconds above 0`);
  return seconds;
}

export function swarmBase(): string {
  const wanted = process.env['SKEIN_SWARM_BASE'] ?? process.env['SKEIN_TEST_SEED'] ?? '1';
  return String((wanted === 'new' ? Date.now() : Number(wanted)) >>> 0);
}

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /**
   * The last lines of standard output and standard error. After a failure, they contain the command that
   * replays the seed, and its trace.
   */
  readonly tail: readonly string[];
}

const kept_lines = 200;

/** @param limit_s After this time the process is assumed to hang, and is killed. */
export function runSimulator(args: readonly string[], limit_s: number): Promise<Ended> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const tail: string[] = [];
    for (const stream of [child.stdout, child.stderr])
      createInterface({ input: stream }).on('line', (line) => {
        tail.push(line);
        if (tail.length > kept_lines) tail.shift();
      });
    const timer = setTimeout(() => child.kill('SIGKILL'), limit_s * 1000);
    child.on('error', reject);
    child.on('close', (code, signal) => {
      clearTimeout(timer);
      resolve({ code, signal, tail });
    });
  });
}

/** Asserts that the simulator succeeded, and returns its summary line. */
export function assertWell({ code, signal, tail }: Ended, summed: RegExp): string {
  assert.equal(code, 0, `ended with ${signal ?? code}\n${tail.join('\n')}`);
  const line = tail.findLast((one) => summed.test(one));
  assert.ok(line !== undefined, `no line like ${summed}\n${tail.slice(-5).join('\n')}`);
  return line;
}
