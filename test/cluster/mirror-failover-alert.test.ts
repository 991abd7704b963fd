/**
 * A host with two guests loses power. The mirrored guest fails over. The other one may run only on that host,
 * and stays down until it returns. Every run of CI includes this file, so it must stay short.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { type Alerts, receiveAlerts } from '../hosts/mistakes/support/alerts.ts';
import { assertUnbroken, diskOf, skein } from '../hosts/support/record-backups.ts';
import { addRecordGuest, imagesOf, recorderOf } from '../long/add-record-guest.ts';
import { allMembers, type Lab, leaderOf, othersThan, waitUntil, withLab } from './support.ts';
import { guestProcesses, runsOnce } from './support-guest.ts';
import { inSync, instance as mirrored } from './support-mirror.ts';

const bound = 'bound';

function startWebhook(t: TestContext, lab: Lab): Promise<Alerts> {
  return receiveAlerts({
    lab,
    skein: (line) => skein(lab, line),
    start([program, ...args]) {
      const child = spawn(program!, args);
      t.after(() => void child.kill('SIGKILL'));
      return child;
    },
  });
}

test('after a power cut, a mirrored guest keeps its records, and an alert names the guest that is down', {
  timeout: 300_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm' });
  const alerts = await startWebhook(t, lab);
  const delivered = (id: string, status: string) =>
    waitUntil(() => alerts.get(id)?.status === status, `the webhook to learn that ${id} is ${status}`);
  const recorder = recorderOf(lab, mirrored);
  t.after(() => recorder.stop());
  const { judge } = recorder;
  async function writesOn(node: string): Promise<void> {
    const before = judge.acknowledged;
    await waitUntil(() => judge.by === node && judge.acknowledged > before + 5, `new records on ${node}`);
  }

  // An agent may stall for seconds on a busy machine, which must not cause a failover of its own.
  await skein(lab, 'cluster modify --ha margin_ms=6000');
  await allMembers(lab, 'n1');
  const via = await leaderOf(lab);
  const [primary, secondary] = othersThan(lab, via);
  await addRecordGuest(lab, via, mirrored, 'mirror', `${primary}:${secondary}`);
  // A local disk would not do. Such a guest may outlive its host's lease, so it is not reported as down.
  const rule = `--tags skein:node:must:${primary}`;
  await skein(lab, `instance add -t sharedfile -s 16m -o noop -B memory=32m -n ${primary} ${rule} ${bound}`);
  await runsOnce(lab, via, bound);
  await inSync(lab, via);
  await writesOn(primary);
  const original = await diskOf(lab, mirrored, via);

  await labPowerOff(lab, primary);
  await writesOn(secondary);
  assert.equal((await runsOnce(lab, via, mirrored)).node, secondary);
  assert.deepEqual(judge.breaches, []);

  const ids = [`instance-down/${bound}`, `node-down/${primary}`];
  for (const id of ids) await delivered(id, 'firing');
  assert.deepEqual(guestProcesses(lab, bound), []);

  await labPowerOn(lab, primary);
  assert.equal((await runsOnce(lab, via, bound)).node, primary);
  for (const id of ids) await delivered(id, 'resolved');
  await inSync(lab, via);
  await writesOn(secondary);

  // The replicas are read only after the guest has stopped, so that no record is half written.
  await skein(lab, `instance shutdown --timeout 0 ${mirrored}`, via);
  recorder.look();
  assert.deepEqual([judge.breaches, judge.errors, judge.starts], [[], 0, 2]);
  for (const image of await imagesOf(lab, via, mirrored))
    assertUnbroken(readFileSync(image), judge.acknowledged, original);
});
