/**
 * Creates a directory with a named pipe. Reading a pipe without a writer blocks a thread, like a call on a
 * hung NFS mount.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { filesFor, filesIn } from './storage-files.ts';

function directory(t: TestContext): { readonly dir: string; readonly pipe: string } {
  const dir = mkdtempSync(join(tmpdir(), 'skein-files-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  execFileSync('mkfifo', [join(dir, 'pipe')]);
  return { dir, pipe: join(dir, 'pipe') };
}

async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const deadline = Date.now() + 30_000; !(await holds()); await sleep(20))
    assert.ok(Date.now() < deadline, `waited 30 s until ${what}`);
}

const quick = { lookup_ms: 100, work_ms: 100 };

function helperOf(pid: number): number {
  const helper = Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim());
  assert.ok(helper > 0, 'one helper runs');
  return helper;
}

test('a directory that hangs fails fast, holds up no other, and works again afterwards', async (t) => {
  const [hung, other] = [directory(t), directory(t)];
  await filesIn(other.dir).stat(other.dir);
  const reads = Array.from({ length: 200 }, () => filesIn(hung.dir, quick).readFile(hung.pipe));
  const queued = filesIn(hung.dir).mkdir(join(hung.dir, 'late'), { mode: 0o700 });
  const all_failed = Promise.all([...reads, queued].map((call) => assert.rejects(call, { code: 'timeout' })));
  assert.ok((await filesIn(other.dir).stat(other.dir)).is_directory);
  assert.ok((await stat(other.dir)).isDirectory(), "this process's own threads are free");
  await all_failed;

  const inside = join(hung.dir, 'sub', 'cdrom.iso');
  await assert.rejects(filesFor(inside).access(inside), /the storage at ".*" has not answered for \d+ s/);
  await until('the directory answers', async () => {
    await (await open(hung.pipe, 'r+')).close();
    return filesIn(hung.dir)
      .access(hung.dir)
      .then(
        () => true,
        () => false,
      );
  });
  assert.ok(!existsSync(join(hung.dir, 'late')), 'a change that was refused is not made later');
});

test('a helper that is killed fails its calls and is replaced', async (t) => {
  const { dir, pipe } = directory(t);
  await filesIn(dir).chmod(dir, 0o700);
  const read = filesIn(dir).readFile(pipe);
  process.kill(helperOf(process.pid), 'SIGKILL');
  await assert.rejects(read, /the storage helper exited \(SIGKILL\)/);
  await assert.rejects(filesIn(dir).stat(join(dir, 'none')), { code: 'ENOENT' });
});

test('a helper with a hanging call does not outlive its agent', async (t) => {
  const { dir, pipe } = directory(t);
  const script = `
    const files = (await import(${JSON.stringify(import.meta.resolve('./storage-files.ts'))})).filesIn('${dir}');
    files.readFile('${pipe}');
    await files.stat('${dir}');
    console.log((await import('node:fs')).readFileSync('/proc/self/task/' + process.pid + '/children', 'utf8'));
    process.exit();`;
  const pid = Number(execFileSync(process.execPath, ['--input-type=module', '-e', script]));
  assert.ok(pid > 0);
  await until('the helper has ended', async () => {
    const file = await filesIn('/proc')
      .readFile(`/proc/${pid}/stat`)
      .catch(() => ') Z');
    return file.includes(') Z');
  });
});
