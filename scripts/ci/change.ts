/** Finds out which files the change under test has touched, and which support files each test uses. */
import { spawnSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Change } from './choose.ts';

const commits_without_base = 20;

/** Returns the lines that git prints, or no lines if git fails. */
function git(root: string, ...args: readonly string[]): readonly string[] {
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8', timeout: 60_000 });
  return status === 0 ? stdout.split('\n').filter((line) => line !== '') : [];
}

/** Returns the hash of HEAD, or undefined outside of a git checkout. */
export function headOf(root: string): string | undefined {
  return git(root, 'rev-parse', '--verify', 'HEAD')[0];
}

/**
 * Returns the commit at which the change begins, which is the merge base with main. On main itself, or
 * without a merge base, it is the commit before the last 20.
 */
function baseOf(root: string): string | undefined {
  const bases = ['main', 'origin/main'].flatMap((branch) => git(root, 'merge-base', 'HEAD', branch));
  const head = headOf(root);
  return (
    bases.find((base) => base !== head) ??
    git(root, 'rev-list', '--first-parent', `--max-count=${commits_without_base + 1}`, 'HEAD').at(-1)
  );
}

/**
 * Returns the files under test/ that a file refers to. Tests import some support files and start others by
 * name, so every quoted file name counts.
 */
function namedFiles(root: string, path: string): readonly string[] {
  const names = readFileSync(join(root, path), 'utf8').match(/(?<=')[\w./-]+\.\w+(?=')/g) ?? [];
  return names
    .flatMap((name) => [join(dirname(path), name), name])
    .filter(
      (each) => each.startsWith('test/') && statSync(join(root, each), { throwIfNoEntry: false })?.isFile(),
    );
}

/** Returns the change since the base commit, including uncommitted edits. */
export function changeOf(root: string): Change & { readonly base: string | undefined } {
  const base = baseOf(root);
  return {
    base,
    paths: base === undefined ? [] : git(root, 'diff', '--name-only', '--no-renames', base, '--'),
    supportOf(path) {
      const found = new Set(namedFiles(root, path));
      for (const each of found) for (const next of namedFiles(root, each)) found.add(next);
      return [...found];
    },
  };
}
