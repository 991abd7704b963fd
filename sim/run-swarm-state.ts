/**
 * Saves the progress of a long simulation with many seeds in one small file, so that it can be resumed. The
 * file is replaced atomically after every seed. At most the seeds in progress are lost, and those are run
 * again.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { SwarmState } from './swarm/state.ts';

/**
 * Returns the saved state, or null if the file does not exist yet.
 * @throws Error if the file is not a state file, or has another version.
 */
export function readState(path: string): SwarmState | null {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  const state = JSON.parse(text) as SwarmState;
  if (state.version !== 1) throw new Error(`${path} is no state of a swarm run, or of another version`);
  return state;
}

export function writeState(path: string, state: SwarmState): void {
  const temporary = `${path}.${process.pid}.tmp`;
  writeFileSync(temporary, `${JSON.stringify(state, null, 1)}\n`);
  renameSync(temporary, path);
}

/**
 * Returns the commit of this checkout, with a `+` if files differ from it. Returns `unknown` outside of a Git
 * checkout.
 */
export function checkoutCommit(): string {
  const git = (...args: string[]) =>
    spawnSync('git', args, { cwd: fileURLToPath(new URL('..', import.meta.url)), encoding: 'utf8' });
  const head = git('rev-parse', '--short=12', 'HEAD');
  if (head.status !== 0) return 'unknown';
  const changed = git('status', '--porcelain', '--untracked-files=no').stdout.trim() !== '';
  return `${head.stdout.trim()}${changed ? '+' : ''}`;
}
