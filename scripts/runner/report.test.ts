import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { checkoutFor } from '../ci/testing/fixtures.ts';

/** Runs `npm test` on a file for each body. The files are named a, b and so on. */
function runFiles(t: TestContext, ...bodies: readonly string[]) {
  const { root, write } = checkoutFor(t);
  const names = bodies.map((_, index) => `${'abcdef'[index]}.test.ts`);
  for (const [index, name] of names.entries())
    write(name, `import { after, describe, test } from 'node:test';\n${bodies[index]}\n`);
  const { NODE_TEST_CONTEXT: _context, ...env } = process.env;
  return spawnSync(process.execPath, [join(import.meta.dirname, '../test.ts'), ...names], {
    cwd: root,
    env: { ...env, CI: '', SKEIN_TEST_SEED: '7' },
    encoding: 'utf8',
    timeout: 120_000,
  });
}

test('files that share a process keep their own hooks, and their tests and output are not printed', (t) => {
  const { status, stdout } = runFiles(
    t,
    `after(() => { globalThis.ended = true; }); test('first', () => console.log('noise'));`,
    `describe('group', () => test('second', () => { if (!globalThis.ended) throw new Error('not yet'); }));`,
  );
  assert.match(stdout, /\n2 passed, 0 failed, 0 skipped\n$/);
  assert.doesNotMatch(stdout, /noise|first|second/);
  assert.equal(status, 0);
});

test('a failure is printed once, with the output of its file and the command that repeats it', (t) => {
  const { status, stdout } = runFiles(
    t,
    `test('passes', () => {});`,
    `describe('group', () => test('breaks', (t) => { t.diagnostic('a hint'); throw new Error('wrong'); }));`,
    `throw new Error('cannot be loaded');`,
    `test('passes too', () => {});`,
  );
  assert.equal(stdout.match(/Error: wrong/g)?.length, 1, stdout);
  assert.match(
    stdout,
    /Failed: breaks \(b\.test\.ts\)\nError: wrong\n[\s\S]*a hint\n\nTo repeat it: SKEIN_TEST_SEED=7 npm test -- b\.test\.ts\n/,
  );
  assert.match(stdout, /cannot be loaded[\s\S]*npm test -- c\.test\.ts\n/);
  assert.match(stdout, /\n2 passed, 2 failed, 0 skipped\n$/);
  assert.equal(status, 1);
});

test('an uncaught error, a failing hook, a crash and an early exit each fail the run', (t) => {
  const passes = `test('passes', () => {});`;
  for (const body of [
    `test('leaves an error', () => void setTimeout(() => { throw new Error('late'); }, 50));`,
    `after(() => { throw new Error('hook'); }); ${passes}`,
    `test('crashes', () => process.kill(process.pid, 'SIGKILL'));`,
    `test('exits', () => process['exit'](0));`,
  ]) {
    const { status, stdout } = runFiles(t, passes, body, passes);
    assert.equal(status, 1, `${body}\n${stdout}`);
    assert.match(stdout, /To repeat it: .*b\.test\.ts/);
  }
});
