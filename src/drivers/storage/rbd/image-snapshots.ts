/**
 * RBD snapshots. The client that has the image's lock flushes its writes and takes the snapshot, so the guest
 * need not stop.
 */

import type { DiskSpec, SnapshotPair, Snapshots } from '../types.ts';
import { no_such_object, runCeph } from './ceph-command.ts';
import { type Image, imageSpec, imageUri } from './image-name.ts';
import { sizeOf } from './images.ts';

/**
 * The timeout for creating or removing a snapshot. It is long, because Ceph waits 30 s for a client that was
 * killed while it had the image's lock.
 */
const timeout_ms = 120_000;

export function createImageSnapshots(imageFor: (disk: DiskSpec) => Image): Snapshots {
  function named({ disk, snapshot }: SnapshotPair): Image {
    const image = imageFor(disk);
    return { ...image, name: `${image.name}@skein-${snapshot.uuid}` };
  }
  async function run(verb: 'create' | 'rm', pair: SnapshotPair): Promise<void> {
    const options = { timeout_ms, ...(verb === 'rm' && { tolerate: no_such_object }) };
    await runCeph('rbd', named(pair), ['snap', verb, '--no-progress', imageSpec(named(pair))], options);
  }
  return {
    isPossible: async ({ disk, snapshot }) => ((await sizeOf(imageFor(disk))) ?? 0) >= snapshot.size,
    create: (pair) => run('create', pair),
    in_disk: {
      async info(pair) {
        const size = await sizeOf(named(pair));
        return { exists: size !== null, size: size ?? 0, path: imageSpec(named(pair)) };
      },
      access: (pair) => ({ kind: 'uri', uri: imageUri(named(pair)) }),
      remove: (pair) => run('rm', pair),
    },
  };
}
