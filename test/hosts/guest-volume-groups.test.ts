/**
 * Tests with real LVM that a host leaves a guest's own volume group on a shared device alone, and that it
 * reports the sector size of its own group.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { commandsOn } from './support/lvm-host.ts';
import { whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

test("the host lets go of a guest's volume group", { skip: await whyNoUmlHosts() }, async (t) => {
  const [host] = await withUmlHosts(t, 1);
  const { sh, skein } = commandsOn(host);
  const [own, lun] = host.disks;
  await sh(
    `modprobe loop; vgcreate xenvg $(losetup -f --show -b 4096 -o 1M ${own}) && lvcreate -n mine -L 8m xenvg`,
  );
  await sh(`vgcreate guest ${lun} && lvcreate -an -Zn -n root -L 8m guest`);
  await sh(`mkdir -p /dev/disk/by-id && ln -s ${lun} /dev/disk/by-id/lun`);
  await skein(`cluster init c1 --primary-ip ${host.address} --enabled-hypervisors fake`);
  await skein('cluster modify --enabled-disk-templates blockdev,plain --vg-name xenvg');
  await skein(
    'instance add -t blockdev -n h1 --disk 0:adopt=/dev/disk/by-id/lun --no-nics --no-start --ignore-ipolicy vm',
  );

  await sh('vgchange -ay guest');
  assert.match(await sh('dmsetup ls'), /guest-root/);
  await skein('instance start vm');
  assert.match(await sh('dmsetup ls'), /^xenvg-mine\s+\S+\s*$/);

  const check = async () => (await host.skein('host', 'check')).stdout;
  assert.match(await check(), /WARNING guest volume groups: LVM scans every device/);
  await sh(`echo 'devices { global_filter = ["a|^/dev/loop|", "r|.*|"] }' >>/etc/lvm/lvmlocal.conf`);
  assert.match(await check(), /ok +guest volume groups/);
  await waitUntil(async () => /sectors of 4096 bytes$/m.test(await check()), 'the sector size', 60_000);
});
