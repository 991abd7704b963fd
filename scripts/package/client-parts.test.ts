/** Tests that the command line works with only the files of the client package. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { client_parts } from './contents.mjs';

const dir = mkdtempSync(join(tmpdir(), 'skein-client-'));
after(() => rmSync(dir, { recursive: true, force: true }));
for (const part of client_parts) cpSync(join(import.meta.dirname, '../..', part), join(dir, part));

function run(bundle: string, line: string): object {
  const args = [join(dir, 'dist', bundle), ...line.split(' ')];
  const options = { env: { HOME: dir }, encoding: 'utf8', timeout: 60_000 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
  return { status, stdout, stderr };
}

test('the smaller bundle answers as the whole one does, also for the groups that it lacks', () => {
  for (const line of ['lab --help', 'alert nonsense', 'completion bash', 'instance import absent.ova web1'])
    assert.deepEqual(run('skein-often.cjs', line), run('skein-whole.cjs', line), line);
});
