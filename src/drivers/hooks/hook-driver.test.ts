/**
 * Tests a host's hook scripts: which files are run, what they receive, and how failing or hanging scripts are
 * handled.
 */
import assert from 'node:assert/strict';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { createHookDriver } from './hook-driver.ts';

const root = mkdtempSync(join(tmpdir(), 'skein-hooks-'));
after(() => rmSync(root, { recursive: true, force: true }));
const dir = join(root, 'hooks');
const out = join(root, 'out');
const never = new AbortController().signal;
const driver = createHookDriver({ dir, data_dir: '/srv/state', script_timeout_ms: 5_000 });

function script(path: string, body: string, mode = 0o700): void {
  mkdirSync(dirname(join(dir, path)), { recursive: true });
  writeFileSync(join(dir, path), `#!/bin/sh\n${body}\n`);
  chmodSync(join(dir, path), mode);
}

test('a host without the directory has no hooks', async () => {
  assert.deepEqual(await driver.list(), []);
  assert.deepEqual(await driver.run('instance-add', 'pre', {}, never), []);
});

test('scripts run in order, with an environment of their own, and all of them though one fails', async () => {
  script('instance-add-pre.d/20-second', `echo second >>${out}; echo no room >&2; exit 3`);
  script('instance-add-pre.d/10-first', `env | sort >${out}; pwd >>${out}; cat >>${out}`);
  script('instance-add-pre.d/30-third', `echo third >>${out}`);
  script('instance-add-pre.d/off', 'exit 1', 0o600);
  script('instance-add-pre.d/old.bak', 'exit 1');
  script('instance-add-post.d/README', 'exit 1', 0o600);
  assert.deepEqual(await driver.list(), ['instance-add-pre']);
  const reports = await driver.run('instance-add', 'pre', { OP_TARGET: 'web 1' }, never);
  assert.deepEqual(
    reports.map(({ script: name }) => name),
    ['10-first', '20-second', '30-third'],
  );
  assert.deepEqual([reports[0]!.problem, reports[2]!.problem], ['', '']);
  assert.match(reports[1]!.problem, /failed with status 3: no room/);
  const lines = readFileSync(out, 'utf8').trimEnd().split('\n');
  const told = lines.filter((line) => line.startsWith('GANETI_'));
  assert.deepEqual(told, [
    'GANETI_DATA_DIR=/srv/state',
    'GANETI_HOOKS_PHASE=pre',
    'GANETI_HOOKS_VERSION=2',
    'GANETI_OP_TARGET=web 1',
  ]);
  assert.deepEqual(lines.slice(-3), ['/', 'second', 'third']);
});

test('a script that follows 100 others still runs, and its failure is among the 100 reports', async () => {
  for (let at = 100; at < 200; at += 1) {
    script(`node-add-pre.d/${at}-off`, 'exit 1', 0o600);
    script(`node-add-pre.d/${at}-on`, 'exit 0');
  }
  script('node-add-pre.d/guard', 'exit 1');
  const reports = await driver.run('node-add', 'pre', {}, never);
  assert.equal(reports.length, 100);
  assert.deepEqual(
    reports.filter(({ problem }) => problem !== '').map(({ script: name }) => name),
    ['guard'],
  );
});

test('a script that hangs is killed, and its output is shortened', async () => {
  script('disk-grow-post.d/hangs', 'exec sleep 600');
  script('disk-grow-post.d/talks', 'yes | head -c 3000000 >&2; exit 1');
  const quick = createHookDriver({ dir, data_dir: '/', script_timeout_ms: 300 });
  const [hangs] = await quick.run('disk-grow', 'post', {}, never);
  assert.match(hangs!.problem, /did not finish within 0.3 s and was killed/);
  const [, talks] = await driver.run('disk-grow', 'post', {}, never);
  assert.ok(talks!.problem.length <= 1_000, `${talks!.problem.length} characters`);
});

test('hooks without a phase are in a directory with their name, and get no general variables', async () => {
  script('watcher/look', `env >${out}`);
  assert.deepEqual(await driver.run('watcher', null, {}, never), [{ script: 'look', problem: '' }]);
  assert.doesNotMatch(readFileSync(out, 'utf8'), /GANETI_/);
});
