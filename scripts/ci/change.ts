/** Finds out which files the change under test has touched. */
import { git } from './inputs.ts';

const commits_without_base = 20;

/** Returns the hash of HEAD, or undefined outside of a git checkout. */
export function headOf(root: string): string | undefined {
  return git(root, 'rev-parse', '--verify', 'HEAD')[0];
}

/**
 * Returns the paths that differ from the merge base with main, including uncommitted edits. On main itself,
 * or without a merge base, the change is the last 20 commits.
 */
export function changedPaths(root: string): readonly string[] {
  const head = headOf(root);
  const base =
    ['main', 'origin/main']
      .flatMap((branch) => git(root, 'merge-base', 'HEAD', branch))
      .find((each) => each !== head) ??
    git(root, 'rev-list', '--first-parent', `--max-count=${commits_without_base + 1}`, 'HEAD').at(-1);
  return base === undefined ? [] : git(root, 'diff', '--name-only', '--no-renames', base, '--');
}
