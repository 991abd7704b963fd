/**
 * The keeper of the first release, built from git history. It outlives upgrades, so every later agent must
 * work under it.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';

export const release = '38cd619';
const checkout = fileURLToPath(new URL('../..', import.meta.url));
const timeout = 60_000;

/** Returns a reason to skip the test, or false if the commit is in the git history. */
export function whyNoRelease(commit: string): string | false {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: checkout, timeout });
  return status !== 0 && `needs git and the commit ${commit}: git fetch --unshallow`;
}

export const no_old_keeper: string | false = whyNoRelease(release);

/**
 * Fills `dir` with what a host runs after an upgrade: the old bin/skeind and dist/keeper.cjs, and the rest of
 * today's dist/.
 */
export function installOldKeeper(dir: string): void {
  mkdirSync(dir, { recursive: true });
  const archive = join(dir, 'release.tar');
  execFileSync('git', ['archive', '-o', archive, release, 'bin/skeind', 'src'], { cwd: checkout, timeout });
  execFileSync('tar', ['-xf', archive], { cwd: dir, timeout });
  for (const part of ['dist', 'package.json'])
    cpSync(join(checkout, part), join(dir, part), { recursive: true });
  symlinkSync(join(checkout, 'node_modules'), join(dir, 'node_modules'));
  buildSync({
    entryPoints: [join(dir, 'src/node/keeper/main.ts')],
    outfile: join(dir, 'dist/keeper.cjs'),
    bundle: true,
    platform: 'node',
    define: { 'import.meta.url': 'own_url' },
    banner: { js: "const own_url = require('node:url').pathToFileURL(__filename).href;" },
  });
  for (const path of [archive, join(dir, 'src')]) rmSync(path, { recursive: true });
}
