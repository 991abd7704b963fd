/** Migrates a guest between real thin pools. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { add, commandsOn } from './support/lvm-host.ts';
import { ok, type UmlHost, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

test('a live migration keeps a volume thin, and refuses one that was left behind', {
  skip: await whyNoUmlHosts(),
}, async (t) => {
  const [h1, h2] = (await withUmlHosts(t, 2)) as [UmlHost, UmlHost];
  const pool = 'lvcreate --type thin-pool -L 80m -n pool xenvg; lvchange --errorwhenfull y xenvg/pool';
  await Promise.all([h1, h2].map((host) => ok(host.sh(`vgcreate xenvg ${host.disks[0]}; ${pool}`))));
  const { sh, skein, deviceOf } = commandsOn(h1);
  await skein(`cluster init c1 --primary-ip ${h1.address} --vg-name xenvg --enabled-disk-templates plain`);
  await ok(h2.skein('join', JSON.parse(await skein('--json node add')).token));
  await skein(`${add} -n h1 --disk 0:size=16m,thin-pool=pool --no-install --no-start a`);
  const device = await deviceOf('a');
  const write = (at_mib: number) =>
    sh(`dd if=/dev/urandom of=${device} bs=1M seek=${at_mib} count=2 oflag=direct`);
  const checksum = (host: UmlHost) => ok(host.sh(`dd if=${device} bs=1M iflag=direct status=none | md5sum`));
  await write(2);
  const sum = await checksum(h1);
  await skein('instance start a');
  await skein('instance migrate -f --ignore-ipolicy -n h2 a');
  assert.equal(await checksum(h2), sum);
  assert.equal(await commandsOn(h2).sh(`lvs --noheadings -o data_percent ${device}`), '12.50');

  // Until the source has cleaned up after the job, it would take this volume for its own leftover and delete
  // it.
  await waitUntil(async () => (await sh('ls /var/lib/skein/journal')) === '', 'the cleanup on h1');
  await sh(`lvcreate -V 16m --thinpool pool -n $(basename ${device}) xenvg`);
  await assert.rejects(skein('instance migrate -f --ignore-ipolicy -n h1 a'), /already exists/);
});
