/**
 * Creates instances that run the record guest (record-guest.ts), and finds their disk images and serial logs.
 */
import { randomBytes } from 'node:crypto';
import { open } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { fileDir } from '../../cli/lab/layout.ts';
import { type Lab, rowOf, submitAndWait } from '../cluster/support.ts';
import { record_disk_mib, recordGuest } from './record-guest.ts';
import { type OnSaid, Recorder } from './recorder.ts';

/**
 * The amount of random data at the end of the guest's disk. Without it, copying the whole disk would cost as
 * little as copying only the changes.
 */
export const old_data_mib = 8;

/**
 * Creates and starts a record guest.
 * @param nodes The primary node, or `PRIMARY:SECONDARY` for mirrored disks.
 */
export async function addRecordGuest(
  lab: Lab,
  via: string,
  name: string,
  template: 'mirror' | 'sharedfile',
  nodes: string,
  { memory_mib = 16, busy = false } = {},
): Promise<void> {
  const [pnode = '', snode] = nodes.split(':');
  const created = await submitAndWait(lab, via, {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: name,
    mode: 'create',
    no_install: true,
    start: false,
    disk_template: template,
    disks: [{ size: record_disk_mib }],
    nics: [],
    pnode,
    ...(snode ? { snode } : {}),
    beparams: { memory: memory_mib, vcpus: 1 },
    // With this cache mode, each write of the guest is durable, as with O_DSYNC.
    hvparams: { disk_cache: 'writethrough' },
  });
  if (created.status !== 'success') throw new Error(`${name}: ${JSON.stringify(created.ops[0]?.result)}`);
  const [image = ''] = await imagesOf(lab, via, name);
  const file = await open(image, 'r+');
  try {
    await file.write(recordGuest(busy));
    await file.writev([randomBytes(old_data_mib << 20)], (record_disk_mib - old_data_mib) << 20);
  } finally {
    await file.close();
  }
  const started = await submitAndWait(lab, via, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: name });
  if (started.status !== 'success') throw new Error(`${name}: ${JSON.stringify(started.ops[0]?.result)}`);
}

/**
 * Returns the paths of the replicas of the instance's disk, as this machine sees them. The primary's comes
 * first.
 */
export async function imagesOf(lab: Lab, via: string, name: string): Promise<readonly string[]> {
  const row = await rowOf(lab, via, 'instance', name);
  const [path = ''] = row['disk.paths'] as string[];
  if (row.disk_template === 'sharedfile') return [path];
  return [String(row.pnode), ...(row.snodes as string[])].map((node) =>
    join(lab.node(node).disk_dir!, relative(fileDir(lab.dir), path)),
  );
}

/** Starts following the guest's serial logs on all nodes. The caller must stop the recorder. */
export function recorderOf(lab: Lab, name: string, onSaid?: OnSaid): Recorder {
  const log = join('kvm', name, 'console.log');
  return new Recorder(new Map(lab.nodes.map((node) => [node.name, join(node.run_dir, log)])), onSaid);
}
