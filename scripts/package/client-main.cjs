#!/usr/bin/env node
// Starts the `skein` command of the client package. Old versions of Node must be able to parse this file.
const manifest = require('./package.json');

function isNodeTooOld() {
  return Number.parseInt(process.versions.node, 10) < Number(manifest.engines.node.replace('>=', ''));
}

/** Compiled code makes commands start faster. V8 trusts it, so the directory must be the user's own. */
function useCache() {
  const { mkdirSync, statSync } = require('node:fs');
  const { join } = require('node:path');
  const isOwn = (path) => !process.getuid || statSync(path).uid === process.getuid();
  try {
    const given = process.env.XDG_CACHE_HOME || process.env.LOCALAPPDATA;
    const base = given || require('node:os').homedir();
    if (!isOwn(base)) return;
    const directory = join(base, given ? '' : '.cache', 'skein-client');
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    if (!isOwn(directory)) return;
    process.env.NODE_COMPILE_CACHE = directory;
    require('node:module').enableCompileCache(directory);
  } catch (_error) {
    // Commands also work without a cache.
  }
}

if (isNodeTooOld()) {
  const needed = manifest.engines.node.replace('>=', '');
  console.error(`skein: needs Node ${needed} or later, but ${process.execPath} is ${process.version}`);
  console.error('Try: install a newer Node from https://nodejs.org');
  process.exitCode = 1;
} else {
  if (!process.env.NODE_COMPILE_CACHE) useCache();
  require('./dist/skein.cjs');
}
