/**
 * A leader of the release with feature level 3 begins the failovers of a dead host's guests, and an upgraded
 * leader finishes them.
 */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { assertUnbroken, diskOf, moreRecords, skein } from '../hosts/support/record-backups.ts';
import { addRecordGuest } from '../long/add-record-guest.ts';
import {
  type CleanUp,
  type Lab,
  leaderOf,
  rowOf,
  rows,
  sameState,
  waitForJob,
  waitUntil,
} from './support.ts';
import { runsOnce } from './support-guest.ts';
import { whyNoRelease } from './support-old-keeper.ts';
import {
  installCheckout,
  level_3_release,
  raiseLevel,
  restartAgent,
  withReleasedLab,
} from './support-upgrade.ts';

/**
 * One guest starts under the agent that is replaced meanwhile, and the other under one that is upgraded
 * already.
 */
const guests = [
  { name: 'to-old', target: 'n1' },
  { name: 'to-new', target: 'n2' },
] as const;

/**
 * Returns a directory. While it contains a file `hold`, the start of any guest with a NIC hangs and creates a
 * file with the guest's name there.
 */
function holdStarts(t: CleanUp): string {
  const dir = mkdtempSync(join(tmpdir(), 'skt-'));
  t.after(async () => rmSync(dir, { recursive: true, force: true }));
  const script = `#!/bin/sh\ncd '${dir}'\nwhile [ -e hold ]; do : > "$INSTANCE"; sleep 0.1; done\n`;
  process.env.SKEIN_VIF_SCRIPT = join(dir, 'vif');
  writeFileSync(process.env.SKEIN_VIF_SCRIPT, script, { mode: 0o755 });
  return dir;
}

async function allInSync(lab: Lab): Promise<void> {
  const isInSync = async () =>
    (await rows(lab, 'n2', 'instance')).every(({ mirror }) => mirror === 'in sync');
  await waitUntil(isInSync, 'all replicas to be in sync', 180_000);
}

async function repairs(lab: Lab): Promise<readonly Record<string, unknown>[]> {
  return (await rows(lab, 'n2', 'job')).filter(({ summary }) => /FAILOVER/.test(String(summary)));
}

test('an upgraded leader finishes the failovers that the release has begun', {
  skip: whyNoRelease(level_3_release),
  timeout: 580_000,
}, async (t) => {
  const starts = holdStarts(t);
  const { lab, installation } = await withReleasedLab(t, level_3_release);
  for (const { name, target } of guests) {
    await addRecordGuest(lab, 'n1', name, 'mirror', `n3:${target}`);
    await skein(lab, `instance modify --no-hotplug --net add ${name}`);
  }
  installCheckout(installation);
  await restartAgent(lab, 'n2');
  await waitUntil(async () => {
    const leader = await leaderOf(lab);
    return leader === 'n1' || lab.node(leader).call('raft.transfer', { to: 'n1' });
  }, 'n1 to lead');
  const before = await Promise.all(
    guests.map(async (guest) => ({
      ...guest,
      acknowledged: await moreRecords(lab, guest.name),
      disk: await diskOf(lab, guest.name),
      epoch: Number((await rowOf(lab, 'n1', 'instance', guest.name)).epoch),
    })),
  );
  await allInSync(lab);

  writeFileSync(join(starts, 'hold'), '');
  await labPowerOff(lab, 'n3');
  await waitUntil(() => guests.every(({ name }) => existsSync(join(starts, name))), 'both starts', 120_000);
  assert.equal(await leaderOf(lab), 'n1');
  const begun = await repairs(lab);
  assert.deepEqual(
    begun.map(({ status }) => status),
    ['running', 'running'],
  );
  // The script has a time limit, so the starts go on as soon as the last agent of the release is gone.
  await restartAgent(lab, 'n1', () => rmSync(join(starts, 'hold')));

  for (const { id } of begun) {
    const job = await waitForJob(lab, 'n2', Number(id));
    assert.equal(job.ops[0]!.input['skein_repair'], true);
    assert.equal(job.status, 'success', JSON.stringify(job.ops[0]!.result));
  }
  const processes = await Promise.all(guests.map(({ name }) => runsOnce(lab, 'n2', name)));

  await labPowerOn(lab, 'n3', [join(installation, 'bin', 'skeind')]);
  await raiseLevel(lab);
  await allInSync(lab);
  await sameState(lab);
  assert.equal((await repairs(lab)).length, begun.length, 'a failover was repeated');
  for (const [at, { name, target, acknowledged, disk, epoch }] of before.entries()) {
    const { node, pid } = await runsOnce(lab, 'n3', name);
    assert.deepEqual([node, pid], [target, processes[at]!.pid]);
    assert.equal((await rowOf(lab, 'n3', 'instance', name)).epoch, epoch + 1);
    const last = await moreRecords(lab, name);
    await skein(lab, `instance shutdown --timeout 0 ${name}`);
    assertUnbroken(await diskOf(lab, name), Math.max(last, acknowledged), disk);
  }
});
