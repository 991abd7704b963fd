/** A Linux guest that writes faster than its link carries, so it always has writes in flight. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { cliOk, rowOf, waitUntil, withLab } from './support.ts';
import { addGuest, countOnConsole, runInGuest, runsOnce } from './support-guest.ts';
import { imagesOf, inSync, instance } from './support-mirror.ts';

const write = 'dd if=/dev/urandom of=/dev/vdb bs=8k count=16 seek=$((16 * n)) oflag=direct';
const writers = `for n in $(seq 0 23); do while ${write}; do :; done & done`;

test('the resync of a busy guest ends, and a stop leaves its replicas identical', async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const run = (line: string) => cliOk(lab, 'n1', ['instance', ...line.split(' '), instance]);
  const state = async () => (await rowOf(lab, 'n1', 'instance', instance)).mirror;
  await addGuest(lab, 'n1', instance, 'n2:n3', { template: 'mirror', start: false });
  await run('modify --disk add:size=3m');
  await run('startup');
  await countOnConsole(lab, 'n1', instance);
  await inSync(lab, 'n1');
  const { pid } = await runsOnce(lab, 'n1', instance);
  const limit = 'qdisc add dev br0 root tbf rate 8mbit burst 16k latency 400ms';
  execFileSync('tc', ['-n', lab.node('n2').namespace!, ...limit.split(' ')]);
  await runInGuest(lab, 'n1', instance, `setsid sh -c '${writers}' </dev/null >/dev/null 2>&1; sleep 1`);

  await labPowerOff(lab, 'n3');
  await waitUntil(async () => (await state()) === 'behind on n3', 'the degraded replica');
  await labPowerOn(lab, 'n3');
  await inSync(lab, 'n1');
  assert.equal((await runsOnce(lab, 'n1', instance)).pid, pid);
  const busyDisk = () => imagesOf(lab, 'n3').find(({ length }) => length === 3 << 20)!;
  const earlier = busyDisk();
  await waitUntil(() => !busyDisk().equals(earlier), 'further writes of the guest');

  await run('shutdown --timeout 0');
  assert.equal(await state(), 'in sync');
  assert.ok(Buffer.concat(imagesOf(lab, 'n2')).equals(Buffer.concat(imagesOf(lab, 'n3'))));
});
