import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm, statfs, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { findProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { settleCopy } from './settle.ts';

const tmpfs = 0x01021994;
const can = (await findProgram('fincore')) !== null && (await statfs(tmpdir())).type !== tmpfs;
const skip = can ? false : 'needs fincore (apt install util-linux-extra), and temporary files on a disk';

test('settleCopy evicts a replica from the page cache, and keeps its data', { skip }, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'settle-'));
  t.after(() => rm(dir, { recursive: true }));
  const [path, data] = [join(dir, 'copy'), Buffer.alloc(1 << 20, 7)];
  await writeFile(path, data);
  await settleCopy(path);
  const { stdout } = await runCommand(['fincore', '-n', '-o', 'PAGES', path], { timeout_ms: 20_000 });
  assert.equal(stdout.trim(), '0');
  assert.ok((await readFile(path)).equals(data));
});
