/**
 * Tests this node's storage directories regularly, and reports those that hang or fail. Such a problem does
 * not mark the node as degraded, because a network share fails on all nodes at once and moving guests would
 * not help.
 */

import type { StorageDir } from '../../../config/cluster/storage-dirs.ts';
import type { StorageProbe } from '../../../drivers/health/types.ts';
import type { StorageVerdict } from '../../../drivers/storage/types.ts';
import { because, type ErrorInfo } from '../../../errors/error-info.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';

export type StorageProblem = ErrorInfo & { readonly text: string };

export interface StorageWatch {
  /** Returns a problem, with a one-sentence description, for each directory that does not work. */
  problems(): readonly StorageProblem[];
  problemOf(directory: string): string | undefined;
  stop(): void;
}

export interface StorageWatchDeps {
  readonly env: Pick<Env, 'after' | 'log'>;
  /** Undefined if there is nothing to monitor, as in simulations. */
  readonly probe: Pick<StorageProbe, 'problemOf' | 'keepMounted'> | undefined;
  directories(): readonly StorageDir[];
  onChange(text: string): void;
  /** Gets each test of a shared directory that works or hangs, and null if it returns an error. */
  onShare?(path: string, verdict: StorageVerdict | null): void;
}

/**
 * The interval between tests. A test times out after 30 s, so a directory that hangs is reported within a
 * minute.
 */
const every_ms = 15_000;

export function createStorageWatch({
  env,
  probe,
  directories,
  onChange,
  onShare,
}: StorageWatchDeps): StorageWatch {
  const problems = new Map<string, StorageProblem>();
  let kept_mounted = '';

  async function test({ path, label, needed, shared }: StorageDir): Promise<void> {
    const problem = await probe?.problemOf(path);
    const text = problem && (needed || problem.kind === 'hangs') ? `${label} ${problem.text}` : undefined;
    const verdict = text ? { problem: text } : {};
    if (shared && needed) onShare?.(path, !problem || problem.kind === 'hangs' ? verdict : null);
    if (task.signal.aborted || text === problems.get(path)?.text) return;
    if (text === undefined) problems.delete(path);
    else
      problems.set(path, { text, ...because(shared && problem?.kind === 'hangs' ? 'share-hangs' : 'other') });
    const change = text ?? `${label} works again`;
    env.log(text === undefined ? 'info' : 'warn', change);
    onChange(change);
  }

  // Starts the tests without waiting for them, because a directory that hangs must not delay the report about
  // another.
  function tick(): void {
    const now = directories();
    for (const path of problems.keys()) if (!now.some((each) => each.path === path)) problems.delete(path);
    for (const directory of now) void test(directory);
    const paths = now.map(({ path }) => path);
    if (paths.join() === kept_mounted) return;
    kept_mounted = paths.join();
    probe?.keepMounted?.(paths).catch(({ message }: Error) => {
      env.log('warn', 'cannot order the service after the mounts of its storage', { error: message });
    });
  }

  const task = startTask(env, 'storage-tests', { every_ms: () => (probe ? every_ms : null), run: tick });
  return {
    problems: () => [...problems.values()],
    problemOf: (path) => problems.get(path)?.text,
    stop: task.stop,
  };
}
