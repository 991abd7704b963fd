/** Identifies the source that is tested, so that a result counts for exactly these contents. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface Source {
  /** The git tree that a commit of all files would have. Ignored files are not part of it. */
  readonly tree: string;
  /** HEAD if it has this tree, or undefined if there are uncommitted changes or new files. */
  readonly commit: string | undefined;
}

/** Identifies the current contents of the checkout. Returns undefined outside of a git checkout. */
export function sourceOf(root: string): Source | undefined {
  const scratch = mkdtempSync(join(tmpdir(), 'skein-source-'));
  // A temporary index leaves the developer's index untouched, and makes git read every file instead of
  // trusting its timestamp.
  const env = { ...process.env, GIT_INDEX_FILE: join(scratch, 'index') };
  function git(...args: readonly string[]): string | undefined {
    const { status, stdout } = spawnSync('git', args, { cwd: root, env, encoding: 'utf8', timeout: 60_000 });
    return status === 0 ? stdout.trim() : undefined;
  }
  try {
    if (git('read-tree', 'HEAD') === undefined || git('add', '--all') === undefined) return undefined;
    const tree = git('write-tree');
    if (tree === undefined) return undefined;
    return { tree, commit: tree === git('rev-parse', 'HEAD^{tree}') ? git('rev-parse', 'HEAD') : undefined };
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
