import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const dir = mkdtempSync(join(tmpdir(), 'skein-start-'));
const cache = join(dir, 'cache');
const kept = join(cache, 'instance-list');

before(() =>
  build({
    entryPoints: [fileURLToPath(new URL('start.ts', import.meta.url))],
    outfile: join(dir, 'skein.cjs'),
    format: 'cjs',
    platform: 'node',
  }),
);
after(() => rmSync(dir, { recursive: true, force: true }));
beforeEach(() => {
  rmSync(cache, { recursive: true, force: true });
  mkdirSync(cache);
  putBundle('often', 'a', 'one');
  putBundle('whole', 'b', 'all');
});

/**
 * Writes a fake bundle that prints `text` and its arguments. It exits with status 1 if an argument is `fail`.
 */
function putBundle(name: 'often' | 'whole', id: string, text: string): void {
  const source = `process.exitCode = process.argv.includes('fail') ? 1 : 0;
console.log('${text}', require('node:path').basename(__filename), ...process.argv.slice(2));`;
  writeFileSync(join(dir, `skein-${name}.cjs`), `//${id.repeat(16)}\n${source}`);
}

function start(line: string, directory = cache): string {
  const env = { PATH: process.env['PATH'], NODE_COMPILE_CACHE: directory };
  const options = { env, encoding: 'utf8', timeout: 20_000 } as const;
  const { stdout, stderr } = spawnSync(
    process.execPath,
    [join(dir, 'skein.cjs'), ...line.split(' ')],
    options,
  );
  return (stdout + stderr).trim();
}

test('what a command used is compiled once for each bundle', () => {
  assert.equal(start('instance list web1'), 'one skein-often.cjs instance list web1');
  // The new bundle has the same ID and length as the old one. So 'one' is printed only if cached code is
  // used.
  putBundle('often', 'a', 'two');
  assert.equal(start('instance list'), 'one skein-often.cjs instance list');
  assert.equal(start('instance info'), 'two skein-often.cjs instance info');
  putBundle('often', 'c', 'two');
  assert.equal(start('instance list'), 'two skein-often.cjs instance list');
  assert.equal(readFileSync(kept, 'latin1').slice(0, 16), 'c'.repeat(16));
});

test('code that V8 cannot use is replaced, and none is needed', () => {
  const said = 'one skein-often.cjs instance list';
  writeFileSync(kept, 'a'.repeat(16) + '\0'.repeat(5_000));
  assert.equal(start('instance list'), said);
  assert.notEqual(readFileSync(kept).readUInt32LE(16), 0);
  assert.equal(start('instance list', join(dir, 'nowhere')), said);
});

test('what failed leaves no code: its words may be anything', () => {
  assert.match(start('instance nonsense fail'), /^one/);
  assert.ok(!existsSync(join(cache, 'instance-nonsense')));
});

test('an option that names the agent does not change the bundle', () => {
  for (const line of ['--socket /run/a instance list', '--remote prod instance list'])
    assert.equal(start(line), `one skein-often.cjs ${line}`);
});

test('all else is for the whole program', () => {
  for (const line of ['lab up', '--json instance list', 'list web1', 'instance --help', 'node ../../list'])
    assert.equal(start(line), `all skein-whole.cjs ${line}`);
  assert.equal(start('instance list', ''), 'all skein-whole.cjs instance list');
});
