/**
 * Builds a fresh copy of the sources for packaging. The checkout's own dist/ is unsuitable, because it keeps
 * files of earlier commits and may be in use.
 */
import { cpSync, existsSync, globSync, statSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { runTool } from './run-tool.ts';

const sources = ['{bin,cli,docs,monitoring,scripts,sim,src,terraform,ui}', '*.{json,md}', 'LICENSE'];

/** Copies the sources to the new directory `copy`, and builds them there. */
export function buildCopy(root: string, copy: string): void {
  for (const name of globSync(sources, { cwd: root }))
    cpSync(join(root, name), join(copy, name), { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'));
  runTool(process.execPath, [join(copy, 'scripts/build.mjs')]);
}

/** The time that every file of the package gets, in seconds since 1970. */
export function sourceDate(root: string): number {
  const given = process.env['SOURCE_DATE_EPOCH'];
  if (given) {
    if (!/^\d+$/.test(given)) throw new Error(`SOURCE_DATE_EPOCH is "${given}", expected seconds since 1970`);
    return Number(given);
  }
  if (existsSync(join(root, '.git')))
    return Number(runTool('git', ['log', '-1', '--no-show-signature', '--format=%ct'], { cwd: root }));
  // `git archive` gives each file the time of the commit.
  return Math.floor(statSync(join(root, 'package.json')).mtimeMs / 1000);
}
