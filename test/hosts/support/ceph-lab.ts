/** A lab of real agents and QEMU, with Ceph on the lab's client host, and record guests on it. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LabOptions } from '../../../cli/lab/lab.ts';
import { type CleanUp, cliOk, type Lab, leaderOf, rowOf, withLab } from '../../cluster/support.ts';
import { missingRecords, record_disk_mib, recordGuest } from '../../long/record-guest.ts';
import { type Ceph, ceph_user, withCeph } from './ceph.ts';

export interface CephLab {
  readonly lab: Lab;
  readonly ceph: Ceph;
  /** Runs a command, whose words are separated by spaces, on the leader. It must succeed. */
  skein(line: string): Promise<string>;
}

/** Call `isolateFromRealCeph` first. */
export async function withCephLab(t: CleanUp, options: Omit<LabOptions, 'dir'> = {}): Promise<CephLab> {
  // Clean up in reverse order, because Ceph uses the lab's network and must stop first.
  const cleaning: (() => Promise<void>)[] = [];
  const steps: CleanUp = { after: (clean) => void cleaning.unshift(clean) };
  t.after(async () => {
    for (const clean of cleaning) await clean();
  });
  const lab = await withLab(steps, { hypervisor: 'kvm', ...options });
  const ceph = await withCeph(steps, lab.client!.address, lab.client!.namespace);
  const skein = async (line: string) => (await cliOk(lab, await leaderOf(lab), line.split(' '))).trim();
  await skein(`cluster modify --enabled-disk-templates rbd,file -D rbd:user-id=${ceph_user}`);
  return { lab, ceph, skein };
}

export async function imageNames({ lab }: CephLab, instance: string): Promise<readonly string[]> {
  return (await rowOf(lab, await leaderOf(lab), 'instance', instance))['disk.paths'] as string[];
}

/** Adds and starts the guest of test/long/record-guest.ts. */
export async function addRbdRecordGuest({ lab, skein }: CephLab, name: string, node: string): Promise<void> {
  const image = join(lab.dir, 'record-guest.img');
  writeFileSync(image, recordGuest());
  const settings = '-B memory=16m,vcpus=1 -H kvm:disk_cache=writethrough --no-nics --ignore-ipolicy';
  await skein(
    `instance add -t rbd -s ${record_disk_mib}m -n ${node} -O os-image=${image} ${settings} ${name}`,
  );
}

/** The acknowledged records that the guest's image does not have. */
export async function lostRecords(
  world: CephLab,
  instance: string,
  acknowledged: number,
): Promise<readonly number[]> {
  const [image = ''] = await imageNames(world, instance);
  const copy = join(world.lab.dir, 'exported.img');
  await world.ceph.run('rbd', 'export', '--no-progress', image, copy);
  try {
    return missingRecords(readFileSync(copy), acknowledged);
  } finally {
    rmSync(copy);
  }
}

/** The objects of images and of Skein's records in the pool. */
export async function objectsLeft({ ceph }: CephLab): Promise<readonly string[]> {
  const names = (await ceph.run('rados', '--pool', 'rbd', 'ls')).split('\n');
  return names.filter((name) => /^(skein_clients|rbd_(data|header|id|object_map))\./.test(name));
}
