/**
 * Lets the node of a new instance read an image file on the node that imports it, so that the disk needs no
 * copy in the image catalog. The file is opened like any other image, and only its raw content is sent.
 */

import { hashOfZeros } from '../../../drivers/storage/block-hashes.ts';
import { orAllData } from '../../../drivers/storage/copy/data-map.ts';
import type { Reader } from '../../../drivers/storage/copy/reader.ts';
import { isZero } from '../../../drivers/storage/data-extents.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { findOpenStep } from '../../base/steps/open-step.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { catchUpToJudge, needChunk, type PeerDisk } from '../disks/disk-copy.ts';
import { map_timeout_ms } from '../disks/peer-map.ts';
import { imageDriver } from './images.ts';

const poll_ms = 500;

/** Returns the image file on the node `from` that is meant for this new disk. */
export const imageFileOn = ({ ask }: ActionWorld, from: string, disk: string): PeerDisk => ({
  map: orAllData((offset, end) => ask(from, 'image-file.map', { disk, offset, end }, map_timeout_ms)),
  ask: (params) => ask(from, 'image-file.read', params),
});

interface Deps extends Pick<ActionWorld, 'env' | 'state' | 'drivers' | 'node_uuid'> {
  readonly mesh: Pick<Mesh, 'handle'>;
  catchUp(): Promise<void>;
}

interface OpenFile extends Reader {
  readonly disk_bytes: number;
}

/** A file is served only to the node whose open job step names it, and stays open as long as that step. */
export function serveImageFiles({ env, state, drivers, node_uuid, mesh, catchUp }: Deps): void {
  const open = new Map<string, Promise<OpenFile>>();
  const stepOf = (member: number, uuid: string) =>
    findOpenStep(
      state,
      member,
      ['os.image'],
      ({ from, disk }) => from === node_uuid && disk?.spec.uuid === uuid,
    );

  async function fileFor(member: number, uuid: string): Promise<OpenFile> {
    if (stepOf(member, uuid) === undefined) await catchUpToJudge(catchUp);
    const step = stepOf(member, uuid);
    if (step === undefined)
      throw new Error(`disk ${uuid} is not being imported from here by member ${member}`);
    const known = open.get(uuid);
    if (known !== undefined) return await known;
    const { promise, resolve, reject } = Promise.withResolvers<OpenFile>();
    const task = { signal: new AbortController().signal, progress: () => undefined };
    open.set(uuid, promise);
    void imageDriver(drivers)
      .open(step.image, step.disk!.spec.size * bytes_per_mib, task, async (image) => {
        if (image.kind === 'stream') throw new Error('another node cannot read it while it is packed');
        await image.read(async (from) => {
          resolve({ ...from, disk_bytes: image.disk_bytes });
          while (stepOf(member, uuid) !== undefined) await sleep(env, poll_ms);
        });
      })
      .catch(reject)
      .finally(() => open.delete(uuid));
    return await promise;
  }

  // The disk may be larger than the image, and then ends with zeros.
  mesh.handle('image-file.map', async (member, { disk, offset, end }) => {
    const { map, disk_bytes } = await fileFor(member, disk);
    return offset < disk_bytes ? await map(offset, Math.min(end, disk_bytes)) : { end, data: [] };
  });
  mesh.handle('image-file.read', async (member, { disk, offset, length, hash }) => {
    needChunk(length);
    const { read, disk_bytes } = await fileFor(member, disk);
    const wanted = Math.max(0, Math.min(length, disk_bytes - offset));
    const bytes = wanted === 0 ? Buffer.alloc(0) : await read(wanted, offset);
    if (bytes.length < wanted) throw new Error(`the image ends at offset ${offset + bytes.length}`);
    if (isZero(bytes) && hash === hashOfZeros(length)) return null;
    return bytes.length === length ? bytes : Buffer.concat([bytes], length);
  });
}
