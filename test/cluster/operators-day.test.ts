/** Runs a typical administrator's script of Ganeti commands against real agents with fake guests. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import process from 'node:process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { installed } from './installation.ts';
import { allMembers, rowOf, waitUntil, withLab } from './support.ts';

const script = fileURLToPath(new URL('./operators-day.sh', import.meta.url));
const programs = ['backup', 'cluster', 'debug', 'filter', 'instance', 'job', 'node'];

test('an operator’s day: the commands of Ganeti do what they did there', { timeout: 400_000 }, async (t) => {
  const lab = await withLab(t, { lease: 'default' });
  await allMembers(lab, 'n2');
  const bin = join(lab.dir, 'bin');
  mkdirSync(bin);
  for (const name of programs) symlinkSync(installed('skein'), join(bin, `gnt-${name}`));
  const node = lab.node('n2');
  const env = {
    PATH: `${bin}${delimiter}${process.env.PATH}`,
    HERE: node.name,
    SKEIN_SOCKET: node.socket,
  };
  const { stdout } = await promisify(execFile)('/bin/sh', [script], { env, timeout: 300_000 });
  assert.match(stdout, /a good day\n$/);
  const master = () => readFileSync(join(lab.node('n3').run_dir, 'ssconf/ssconf_master_node'), 'utf8');
  await waitUntil(() => master() === `${node.name}\n`, 'the ssconf files to name the new leader');
  rmSync(join(lab.node('n3').data_dir, 'archive'), { recursive: true });
  assert.equal((await rowOf(lab, 'n3', 'job', '1')).status, 'success', 'who lacks a job asks the others');
});
