/** Restores a backup onto a real thin volume. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { add, commandsOn } from './support/lvm-host.ts';
import { whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

test('a restore in place erases newer data and keeps a volume thin', {
  skip: await whyNoUmlHosts(),
}, async (t) => {
  const host = (await withUmlHosts(t, 1))[0]!;
  const { sh, skein, deviceOf } = commandsOn(host);
  await sh(
    `vgcreate xenvg ${host.disks[0]}; lvcreate --type thin-pool -L 64m -n pool xenvg; lvchange --errorwhenfull y xenvg/pool`,
  );
  await skein(`cluster init c1 --primary-ip ${host.address} --vg-name xenvg --enabled-disk-templates plain`);
  await skein(`${add} --disk 0:size=32m,thin-pool=pool --no-install --no-start a`);
  const device = await deviceOf('a');
  const write = (at_mib: number) =>
    sh(`dd if=/dev/urandom of=${device} bs=1M seek=${at_mib} count=1 oflag=direct`);
  const checksum = () => sh(`dd if=${device} bs=1M iflag=direct status=none | md5sum`);
  await write(1);
  const sum = await checksum();
  await skein(`backup target add vault ${await sh('mktemp -d')} --node h1`);
  await skein('backup create a');
  await write(20);
  await skein('backup restore --force a');
  assert.equal(await checksum(), sum);
  assert.equal(await sh(`lvs --noheadings -o data_percent ${device}`), '6.25');
});
