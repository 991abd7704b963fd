/**
 * Upgrades a host of release 0.2.0, the last one without storage pools. Its running guest has disks in two
 * volume groups.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { buildRelease, level_5_release } from '../cluster/support-upgrade.ts';
import { add, commandsOn } from './support/lvm-host.ts';
import { whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

test('the volume groups of a release become storage pools', { skip: await whyNoUmlHosts() }, async (t) => {
  const installation = mkdtempSync(join(tmpdir(), 'skt-'));
  t.after(() => rmSync(installation, { recursive: true, force: true }));
  buildRelease(installation, level_5_release);
  const [host] = await withUmlHosts(t, 1, join(installation, 'bin/skeind'));
  const { sh, skein, shows, fails } = commandsOn(host);
  const field = (name) => skein(`instance list --no-headers -o ${name}`);
  const secondDisk = async () => (await field('disk.paths')).split(',')[1];

  await sh(`vgcreate xenvg ${host.disks[0]}; vgcreate hdd ${host.disks[1]}`);
  await sh(`${installation}/bin/skein cluster init c1 --primary-ip ${host.address} --vg-name xenvg --enabled-disk-templates plain
    ${installation}/bin/skein ${add} --no-install --disk 0:size=8m --disk 1:size=16m,vg=hdd a`);
  await skein('instance start a');
  const path = await secondDisk();
  await sh(`dd if=/dev/urandom of=${path} bs=1M count=16 conv=fsync`);
  const [sum, guest] = [await sh(`sha256sum <${path}`), await sh('pgrep -f [g]uest=a,')];

  await sh(`cp -r --remove-destination ${resolve(import.meta.dirname, '../../dist')} ${installation}
    kill -HUP $(pgrep -of '[k]eeper.cjs')`);
  await shows('storage pools --units m', /lvm-vg +h1 +hdd +1020 +1004/);
  await shows('storage pools --units m', /lvm-vg +h1 +xenvg +1020 +1012/);
  assert.deepEqual([await field('disk.pools'), await secondDisk()], ['default-vg,vg.hdd', path]);

  await fails('storage pool add bulk --vg hdd', /needs feature level 6/);
  await skein('cluster upgrade');
  await skein('storage pool add bulk --vg hdd');
  assert.equal(await field('disk.pools'), 'default-vg,bulk');
  await fails('storage pool remove bulk', /holds disk\/1 of a/);
  await skein('storage pool drain bulk');
  assert.equal(await sh('lvs --noheadings hdd'), '');
  assert.deepEqual(
    [await sh(`sha256sum <${await secondDisk()}`), await sh('pgrep -f [g]uest=a,')],
    [sum, guest],
  );
});
