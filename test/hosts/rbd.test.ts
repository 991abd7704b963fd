/** The disk template rbd on real Ceph, with real agents and guests, as an administrator uses it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { cli, leaderOf, rowOf, waitUntil } from '../cluster/support.ts';
import { recorderOf } from '../long/add-record-guest.ts';
import { isolateFromRealCeph, whyNoCeph } from './support/ceph.ts';
import { addRbdRecordGuest, imageNames, lostRecords, objectsLeft, withCephLab } from './support/ceph-lab.ts';

const skip = await whyNoCeph();
if (!skip) await isolateFromRealCeph();

test('instances on Ceph', { skip }, async (t) => {
  const world = await withCephLab(t, { disk_mib: 1_024 });
  const { lab, ceph, skein } = world;
  const recorder = recorderOf(lab, 'rec');
  t.after(() => recorder.stop());
  const { judge } = recorder;
  const blocklisted = async () => Object.keys(await ceph.blocklist()).map((address) => address.split(':')[0]);
  const checksum = async (instance: string) =>
    ceph.run(
      '/bin/sh',
      '-c',
      'rbd export --no-progress "$0" - | md5sum',
      ...(await imageNames(world, instance)),
    );
  async function fails(line: string, message: RegExp): Promise<void> {
    const { code, stdout, stderr } = await cli(lab, await leaderOf(lab), line.split(' '));
    assert.notEqual(code, 0, stdout);
    assert.match(stderr + stdout, message);
  }
  async function writesOn(node: string): Promise<void> {
    const before = judge.acknowledged;
    await waitUntil(() => judge.by === node && judge.acknowledged > before + 3, `records from ${node}`);
    assert.deepEqual([judge.breaches, judge.errors], [[], 0]);
  }

  await t.test('wrong parameters and disks that cannot fit are refused', async () => {
    const add = 'instance add -t rbd --no-install --no-start --ignore-ipolicy -B memory=16m';
    await fails('cluster modify -D rbd:access=fast', /expected userspace or kernelspace/);
    await fails(`${add} -n n1 --disk 0:size=8m,pool=none a`, /Ceph pool none does not exist/);
    assert.match(await skein('node list-storage -t rados --no-headers'), /n3 +rados +rbd +\d/);
    await fails(`${add} -s 100g a`, /needs 102400 MiB in Ceph pool rbd/);
    assert.deepEqual(await objectsLeft(world), []);
  });

  await t.test('a guest migrates, and its source is not blocklisted', async () => {
    await addRbdRecordGuest(world, 'rec', 'n1');
    await writesOn('n1');
    for (const node of ['n2', 'n3']) {
      await skein(`instance migrate --force -n ${node} rec`);
      await writesOn(node);
    }
    assert.deepEqual([await blocklisted(), judge.starts], [[], 1]);
  });

  await t.test('a running guest grows, and gets a second disk', async () => {
    await fails('instance grow-disk --ignore-ipolicy rec 0 100g', /in Ceph pool rbd, has \d+ MiB free/);
    await skein('instance grow-disk --ignore-ipolicy rec 0 7m');
    assert.match(await ceph.run('rbd', 'info', ...(await imageNames(world, 'rec'))), /size 136 MiB/);
    await skein('instance modify --ignore-ipolicy --hotplug --disk add:size=8m rec');
    const [, added = ''] = await imageNames(world, 'rec');
    assert.match(await ceph.run('rados', '-p', 'rbd', 'listomapkeys', `skein_clients.${added}`), /^10\.77\./);
    await writesOn('n3');
  });

  await t.test('an OS is installed, and survives a backup and two conversions', async () => {
    await skein(
      'instance add -t rbd -s 64m -n n1 -o skein-busybox+default --ignore-ipolicy -B memory=64m --no-start web',
    );
    const before = await checksum('web');
    await skein('backup export --force -n n2 web');
    await skein('instance remove --force web');
    await skein('backup import -t rbd --src-node n2 --src-dir web -n n1 --ignore-ipolicy web');
    await skein('instance modify --ignore-ipolicy -t file web');
    await skein('instance modify --ignore-ipolicy -t rbd web');
    assert.equal(await checksum('web'), before);
    // This is the checksum of 64 MiB of zeros, so the disk is not empty.
    assert.doesNotMatch(before, /^7f614da9329cd3aebf59b91aadc30bf0/);
    await skein('instance remove --force web');
    assert.doesNotMatch((await cli(lab, 'n1', ['cluster', 'verify'])).stdout, /ERROR/);
  });

  await t.test('after a power loss both old clients are blocklisted, and no write is lost', async () => {
    await labPowerOff(lab, 'n3');
    await waitUntil(() => judge.starts === 2, 'the guest to start elsewhere');
    const { address } = lab.node('n3');
    assert.deepEqual(await blocklisted(), [address, address]);
    await writesOn(String((await rowOf(lab, 'n1', 'instance', 'rec')).pnode));
    assert.deepEqual(await lostRecords(world, 'rec', judge.acknowledged), []);
  });

  await t.test('a running guest is converted to files and back', async () => {
    const { by, starts } = judge;
    for (const template of ['file', 'rbd']) {
      await skein(`instance modify --ignore-ipolicy -t ${template} rec`);
      await writesOn(by);
    }
    assert.equal(judge.starts, starts);
    assert.deepEqual(await lostRecords(world, 'rec', judge.acknowledged), []);
    const [image = ''] = await imageNames(world, 'rec');
    assert.match(await ceph.run('rados', '-p', 'rbd', 'listomapkeys', `skein_clients.${image}`), /^10\.77\./);
  });

  await t.test('removal leaves nothing in the pool', async () => {
    await skein('instance remove --force --shutdown-timeout 0 rec');
    assert.deepEqual(await objectsLeft(world), []);
  });
});
