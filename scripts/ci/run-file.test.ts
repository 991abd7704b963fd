import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { ownGroup } from './cgroup.ts';
import { type Outcome, type RunOptions, runFile } from './run-file.ts';

function outcomeOf(t: TestContext, body: string, limit_s = 120, options: RunOptions = {}): Promise<Outcome> {
  // With this variable, Node's runner refuses to run files from within a test.
  delete process.env.NODE_TEST_CONTEXT;
  const dir = mkdtempSync(join(tmpdir(), 'skein-run-file-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'example.test.ts');
  writeFileSync(path, `import { describe, test } from 'node:test';\ntest('passes', () => {});\n${body}\n`);
  return runFile(path, limit_s, options);
}

test('a file passes without the variables that would narrow it, and its duration is measured', async (t) => {
  process.env.SKEIN_CACHE_KINDS = 'both';
  const { passed, failed, seconds, output } = await outcomeOf(
    t,
    'if (process.env.SKEIN_CACHE_KINDS) throw 1;',
  );
  assert.deepEqual({ passed, failed }, { passed: 1, failed: 0 });
  assert.ok(seconds > 0);
  assert.doesNotMatch(output, /\d+ passed/);
});

test('a failed test, a skipped test and a skipped suite each count as a failure', async (t) => {
  const { failed, output } = await outcomeOf(
    t,
    `test('fails', () => { throw new Error('wrong'); });
    test('one', (t) => t.skip('needs Ceph'));
    describe('many', { skip: 'needs Xen' }, () => {});`,
  );
  assert.equal(failed, 3);
  assert.match(output, /it must run: one .*\nneeds Ceph\n/);
  assert.match(output, /it must run: many .*\nneeds Xen\n/);
});

test('a file that does not end is stopped, and fails', async (t) => {
  const { failed, output } = await outcomeOf(t, 'setTimeout(() => {}, 200_000);', 3, { clean_up_ms: 1_000 });
  assert.equal(failed, 1);
  assert.match(output, /has not ended within 3 s.*\d+ of its tests had passed by then/s);
});

test('a stopped file runs its clean-up hooks, and starts no further test', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-run-file-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const stop = new AbortController();
  const body = `import { rmSync, writeFileSync } from 'node:fs';
    import { setTimeout } from 'node:timers/promises';
    test('has a lab', async (t) => {
      t.after(() => setTimeout(100).then(() => rmSync('${dir}/lab')));
      writeFileSync('${dir}/lab', '');
      await setTimeout(200_000);
    });
    test('comes later', () => writeFileSync('${dir}/later', ''));`;
  const outcome = outcomeOf(t, body, 120, { signal: stop.signal });
  while (!existsSync(join(dir, 'lab'))) await setTimeout(50, undefined, { signal: t.signal });
  stop.abort();
  assert.equal((await outcome).failed, 1);
  assert.deepEqual([existsSync(join(dir, 'lab')), existsSync(join(dir, 'later'))], [false, false]);
});

test('the CPU time of a file includes its daemons, and not the file beside it', {
  skip: ownGroup('cpuacct') === undefined && 'needs root and the cgroup controller cpuacct by itself',
}, async (t) => {
  const burn = 'while (process.cpuUsage().user + process.cpuUsage().system < 3e6);';
  // The shell exits at once, so the daemon has no parent among the test's processes. `execFileSync` still
  // waits, because the daemon keeps its output open until it exits.
  const daemon = `import { execFileSync } from 'node:child_process';
    execFileSync('sh', ['-c', 'setsid "$0" -e "$1" &', process.execPath, '${burn}']);`;
  // The idle test file runs longer than the busy one. If the CPU time of the whole machine were counted, the
  // idle file would be charged more.
  const dir = mkdtempSync(join(tmpdir(), 'skein-run-file-'));
  const waiting = outcomeOf(
    t,
    `import { existsSync } from 'node:fs';
    while (existsSync('${dir}')) await new Promise((resolve) => setTimeout(resolve, 200));`,
  );
  const busy = await outcomeOf(t, daemon).finally(() => rmSync(dir, { recursive: true }));
  const idle = await waiting;
  assert.ok(busy.cpu_seconds! >= 3, `${busy.cpu_seconds} s with the daemon`);
  assert.ok(idle.cpu_seconds! < busy.cpu_seconds! - 1, `${idle.cpu_seconds} s beside ${busy.cpu_seconds} s`);
});
