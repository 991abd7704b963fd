/**
 * Tests replication between two sites with RBD disks. The sites use different namespaces of one Ceph cluster.
 */

import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { cli, type Lab } from '../../cluster/support.ts';
import { type Ceph, ceph_user, isolateFromRealCeph, whyNoCeph, withCeph } from '../support/ceph.ts';
import { skein, static_offset } from '../support/record-backups.ts';
import {
  guest_options,
  guestImage,
  type StorageSite,
  switchAndReturn,
} from '../support/switch-and-return.ts';
import { withTwoSites } from '../support/two-sites.ts';

const skip = await whyNoCeph();
if (!skip) await isolateFromRealCeph();

async function onCeph(ceph: Ceph, lab: Lab, name: string): Promise<StorageSite> {
  const place = `rbd/${name}`;
  await ceph.run('rbd', 'namespace', 'create', place);
  await skein(
    lab,
    `cluster modify --enabled-disk-templates rbd -D rbd:user-id=${ceph_user},namespace=${name}`,
  );
  const image = async (): Promise<string> => `${place}/${(await ceph.run('rbd', 'ls', place)).trim()}`;
  const log = join(lab.node('n1').run_dir, 'kvm/web/console.log');
  return {
    name,
    skein: (line) => cli(lab, 'n1', line.split(' '), { timeout_ms: 300_000 }),
    consoleLog: async () => (existsSync(log) ? readFileSync(log, 'utf8') : ''),
    async replicas() {
      const copy = join(lab.dir, 'exported.img');
      rmSync(copy, { force: true });
      await ceph.run('rbd', 'export', '--no-progress', await image(), copy);
      return [readFileSync(copy)];
    },
    damage: async () =>
      ceph.run('qemu-io', '-f', 'raw', '-c', `write ${static_offset} 4k`, `rbd:${await image()}`),
  };
}

test('a guest on Ceph switches to the other site and returns', { skip }, async (t) => {
  const labs = await withTwoSites(t, { hypervisor: 'kvm', lease: 'default' });
  const ceph = await withCeph(t);
  const [prod, dr] = [await onCeph(ceph, labs.prod, 'prod'), await onCeph(ceph, labs.dr, 'dr')];
  const [image, path] = [guestImage(), join(labs.prod.dir, 'guest.img')];
  writeFileSync(path, image);
  await skein(labs.prod, `instance add -t rbd ${guest_options} -O os-image=${path} --no-start web`);
  await switchAndReturn(prod, dr, image);
});
