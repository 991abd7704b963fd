/**
 * An ordinary user installs the client package with npm, without a network, and runs it with nothing but
 * Node.
 */
import assert from 'node:assert/strict';
import { execFileSync, type SpawnSyncReturns, spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { after, before, test } from 'node:test';

const home = fs.mkdtempSync(join(tmpdir(), 'skein-client-'));
after(() => fs.rmSync(home, { recursive: true, force: true }));
const prefix = join(home, 'with space');
const installed = join(prefix, 'lib/node_modules/skein-client');
const nobody = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : null;

function run(
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): SpawnSyncReturns<string> {
  return spawnSync(program, args, {
    ...nobody,
    cwd: home,
    env: { HOME: home, PATH: home, ...env },
    encoding: 'utf8',
    timeout: 120_000,
  });
}

const skein = (line: string, env?: NodeJS.ProcessEnv): SpawnSyncReturns<string> =>
  run(join(prefix, 'bin/skein'), line.split(' '), env);

before(() => {
  const script = join(import.meta.dirname, '../../scripts/package/build-client.ts');
  const tarball = execFileSync(process.execPath, [script, '--out', home], { encoding: 'utf8' }).trim();
  // Copy Node, because that user may have no access to the checkout.
  fs.copyFileSync(process.execPath, join(home, 'node'));
  if (nobody) fs.chownSync(home, nobody.uid, nobody.gid);
  const { status, stderr, error } = run('npm', ['install', '-g', '--offline', '--prefix', prefix, tarball], {
    PATH: `${home}${delimiter}${process.env['PATH']}`,
  });
  assert.equal(status, 0, error?.message ?? stderr);
});

test('it has only JavaScript, which requires no other package', () => {
  const others = fs.globSync('**/*', { cwd: installed }).filter((name) => !name.endsWith('.cjs'));
  assert.deepEqual(others.sort(), ['LICENSE', 'NOTICE', 'dist', 'package.json']);
  // Libraries try these accelerators, and work without them.
  const optional = ['msgpackr-extract', 'bufferutil', 'utf-8-validate'];
  for (const bundle of fs.globSync('dist/*', { cwd: installed })) {
    const required = fs
      .readFileSync(join(installed, bundle), 'utf8')
      .matchAll(/\brequire\("([\w@][^"]*)"\)/g);
    for (const [, name = ''] of required) assert.ok(isBuiltin(name) || optional.includes(name), name);
  }
});

test('all commands load, and compiled code is kept for the user alone', () => {
  assert.match(skein('--version').stdout, /^skein \d/);
  assert.match(skein('completion bash').stdout, /backup target create/);
  assert.match(skein('instance list --help').stdout, /Usage: skein instance list/);
  const cache = join(home, '.cache/skein-client');
  assert.ok(fs.existsSync(join(cache, 'instance-list')));
  assert.equal(fs.statSync(cache).mode & 0o077, 0);
});

test('it runs without a home directory', () => {
  assert.equal(skein('instance list --help', { HOME: join(home, 'missing') }).status, 0);
});

test('it says so if Node is too old', () => {
  fs.writeFileSync(
    join(home, 'old.cjs'),
    "Object.defineProperty(process.versions, 'node', { value: '25.9.0' });",
  );
  const { status, stderr } = skein('--version', { NODE_OPTIONS: '--require ./old.cjs' });
  assert.match(stderr, /^skein: needs Node 26 or later, but .*\nTry: /);
  assert.equal(status, 1);
});
