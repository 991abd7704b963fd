/**
 * Makes instances of record guests (record-guest.ts), and finds what they leave: their disks, their serial
 * logs.
 */
import { randomBytes } from 'node:crypto';
import { open } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { fileDir } from '../../cli/lab/layout.ts';
import { type Lab, rowOf, submitAndWait } from '../cluster/support.ts';
import { record_disk_mib, recordGuest } from './record-guest.ts';
import { type OnSaid, Recorder } from './recorder.ts';

/** At the end of its disk. Copying all of an empty one would cost as little as copying what changed. */
export const old_data_mib = 8;

/** @param nodes its node, or `NODE:SECOND` with mirrored disks */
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
    // Its writes are those of O_DSYNC.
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

/** Where the copies of its disk are, as this machine sees them; the home's first. */
export async function imagesOf(lab: Lab, via: string, name: string): Promise<readonly string[]> {
  const row = await rowOf(lab, via, 'instance', name);
  const [path = ''] = row['disk.paths'] as string[];
  if (row.disk_template === 'sharedfile') return [path];
  return [String(row.pnode), ...(row.snodes as string[])].map((node) =>
    join(lab.node(node).disk_dir!, relative(fileDir(lab.dir), path)),
  );
}

/** To be stopped when it is not needed any more. */
export function recorderOf(lab: Lab, name: string, onSaid?: OnSaid): Recorder {
  const log = join('kvm', name, 'console.log');
  return new Recorder(new Map(lab.nodes.map((node) => [node.name, join(node.run_dir, log)])), onSaid);
}
