/**
 * npm's `prepare` step: the build, and workarounds for npm 9 and for `npm install --global git+URL`. It is
 * plain JavaScript, so that a copy of 0.3.0 that was installed with Debian's npm can be upgraded with it.
 *
 * To prepare a git dependency, npm runs `npm install` in a temporary clone, and then this script once more.
 * That inner npm inherits --global. So it installs no development dependencies, and it replaces the directory
 * that the outer npm is about to fill with a link to the clone, which is then deleted. Both are corrected
 * here. `bundleDependencies` in package.json makes the outer npm wait for all this before it unpacks other
 * packages into that directory.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, rmSync, symlinkSync, unlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';

const root = realpathSync(fileURLToPath(new URL('../..', import.meta.url)));
const { env } = process;
const is_global = env.npm_config_global === 'true' || env.npm_config_location === 'global';

if (is_global && basename(root).startsWith('git-clone')) {
  if (!existsSync(join(root, 'node_modules/esbuild'))) {
    const here = ['--global=false', '--location=project', '--prefix', root];
    const args = ['ci', ...here, '--ignore-scripts', '--include=dev', '--include=optional', '--no-audit'];
    execFileSync(process.execPath, [env.npm_execpath, ...args], { stdio: 'inherit', timeout: 900_000 });
  } else {
    const destination = join(env.npm_config_global_prefix, 'lib/node_modules/skein');
    if (existsSync(destination) && realpathSync(destination) === root) {
      unlinkSync(destination);
      mkdirSync(destination);
    }
  }
}

// When Debian's npm 9 discards the Node of the other architecture, it also deletes this link, which both
// packages claim. All npm scripts would then run on the system's Node, which cannot run TypeScript.
const pinned_node = `node-linux-${process.arch}/bin/node`;
const node_link = join(root, 'node_modules/.bin/node');
if (existsSync(join(root, 'node_modules', pinned_node)) && !existsSync(node_link)) {
  mkdirSync(join(root, 'node_modules/.bin'), { recursive: true });
  rmSync(node_link, { force: true });
  symlinkSync(`../${pinned_node}`, node_link);
}

await import('../build.mjs');
