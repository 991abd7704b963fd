/** The share hangs on one host, which has one guest on it and one without disks. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { oobProgram } from '../../cli/lab/layout.ts';
import { cli, cliOk, keeperPid, rowOf, waitUntil, withLab } from '../cluster/support.ts';
import { addRecordGuest, recorderOf } from '../long/add-record-guest.ts';

const skip = process.getuid?.() !== 0 && 'needs root';
const timeout_ms = 210_000;

test('on a hung share, the hung guest fails over once its host may be powered off, and another migrates', {
  skip,
}, async (t) => {
  const ending = new AbortController();
  t.after(() => ending.abort());
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const skein = (line: string) => cliOk(lab, 'n1', line.split(' '));
  const shows = (name: string, field: string, isWanted: (value: unknown) => boolean) =>
    waitUntil(
      async () => isWanted((await rowOf(lab, 'n1', 'instance', name))[field]),
      `the ${field} of ${name}`,
      timeout_ms,
      1_000,
    );
  const [shared, keeper] = [`${lab.dir}/shared`, keeperPid(lab, 'n2')];
  // The file server is in the host's namespaces, so that a power cut ends it with its pending writes.
  const args = [`--target=${keeper}`, '--mount', '--net', 'bindfs', '-f', '-o', 'nonempty', shared, shared];
  const server = spawn('nsenter', args, { stdio: 'ignore' });
  ending.signal.addEventListener('abort', () => server.kill('SIGKILL'));
  await waitUntil(
    () => readFileSync(`/proc/${keeper}/mounts`, 'utf8').includes(`${shared} fuse`),
    'the mount',
  );
  await skein(`cluster modify --node-parameters oob_program=${oobProgram(lab.dir)}`);
  await skein('instance add -t diskless -o noop --no-install --no-start --no-nics -B memory=16m -n n2 other');
  await skein('instance startup other');
  const recorder = recorderOf(lab, 'hung');
  t.after(() => recorder.stop());
  const { judge } = recorder;
  await addRecordGuest(lab, 'n1', 'hung', 'sharedfile', 'n2');
  await waitUntil(() => judge.acknowledged > 3, 'the first records');

  server.kill('SIGSTOP');
  await shows('hung', 'condition', (condition) => condition === 'unresponsive');
  await shows('other', 'pnode', (node) => node !== 'n2');
  assert.match(
    (await cli(lab, 'n1', ['alert', 'list', '--json'])).stdout,
    /skein node power off --ignore-status n2/,
  );
  assert.equal(judge.starts, 1);

  const before = judge.acknowledged;
  await skein('cluster modify --ha power_off_hung=yes');
  await waitUntil(
    () => judge.by !== 'n2' && judge.acknowledged > before + 3,
    'records from another node',
    timeout_ms,
  );
  assert.deepEqual([judge.starts, judge.breaches], [2, []]);
});
