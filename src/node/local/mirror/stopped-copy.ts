/**
 * Copies one mirrored disk of a stopped instance to its secondary (docs/internals/mirror.md, "Stopped
 * instances"). The primary compares checksums and sends what differs. Every write is durable when it is
 * acknowledged, so it need not be sent again after a failure of either host's agent or of the secondary host.
 */

import type { Extent } from '../../../drivers/nbd/nbd-connection.ts';
import { copyExtents } from '../../../drivers/storage/copy/copy-extents.ts';
import { type Bytes, hashedTarget, mapVolume, pieceOf } from '../../../drivers/storage/copy/volume-sides.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { VolumeGuard } from '../../base/host/volume-guard.ts';
import type { SyncAsk } from '../../base/peer-calls.ts';
import { pacer } from '../disks/copy-control.ts';
import { answerMap, peerMap } from '../disks/peer-map.ts';
import { type MirroredDisk, otherNode, resyncRate } from './disks.ts';
import type { FollowDeps, Follower } from './follow.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';

const block_bytes = 1 << 20;
/** Releases up to 0.3.0 ask for the hashes of this much at a time. */
const range_bytes = 16 * block_bytes;
/**
 * The timeout for calls in which the secondary may have to sync a whole volume, or to map the holes of a
 * large file.
 */
const slow_timeout_ms = 90_000;

/** Each write waits for a sync on the secondary, so more of them would only queue up there. */
const concurrency = 2;

class Stopped extends Error {}

export interface CopyPosition {
  /** The offset up to which the replicas are equal. */
  done_bytes: number;
}

/**
 * Copies the blocks that differ to the secondary replica, starting at `position`. The caller must ensure that
 * any writer first raises the disk's epoch (its change counter in the Raft log), so that the data cannot
 * change unnoticed.
 * @returns False if the copy stopped early because `mayGoOn` returned false.
 */
export async function copyToSecondary(
  { env, state, drivers, volumes, node_uuid, ask }: Omit<MirrorLoopDeps, 'boot'>,
  mirrored: MirroredDisk,
  position: CopyPosition,
  mayGoOn: () => boolean,
): Promise<boolean> {
  const { disk, mirror, spec } = mirrored;
  const storage = storageOf(drivers, disk.dev_type);
  const second = otherNode(mirrored, node_uuid);
  const of_disk: SyncAsk = { disk: disk.uuid, epoch: mirror.epoch };
  await storage.activate(spec, 'exclusive');
  await ask(second, 'mirror.sync-begin', of_disk, slow_timeout_ms);
  if (!mayGoOn()) return false;

  const read = ({ offset, length }: Extent, hash: string | undefined): Promise<Bytes | null> =>
    volumes.inTurn(disk.uuid, async () => {
      const [own] = await storage.hash(spec, offset, length, length);
      return own === hash ? null : pieceOf(await storage.read(spec, offset, length));
    });
  const secondary = hashedTarget(
    {
      map: peerMap((question) =>
        ask(second, 'mirror.sync-holes', { ...of_disk, ...question }, slow_timeout_ms),
      ),
      write: (bytes, offset) => ask(second, 'mirror.sync-write', { ...of_disk, offset, bytes }),
      sync: async () => undefined,
    },
    (range) => ask(second, 'mirror.sync-hash', { ...of_disk, ...range }).then(([hash = '']) => hash),
  );
  try {
    await copyExtents({ map: mapVolume(storage, spec), read }, secondary, {
      from_bytes: position.done_bytes,
      size_bytes: spec.size * block_bytes,
      chunk_bytes: block_bytes,
      concurrency,
      pace: pacer(env, () => resyncRate(state, mirrored, node_uuid)),
      progress(done_bytes) {
        position.done_bytes = done_bytes;
        if (!mayGoOn()) throw new Stopped();
      },
    });
    return true;
  } catch (error) {
    if (error instanceof Stopped) return false;
    throw error;
  }
}

/**
 * Serves the secondary's side of the copy. It answers only the instance's owner, only for the disk's current
 * epoch, and only while the local replica is out of sync.
 */
export function serveStoppedCopies(
  { drivers, mesh, volumes, node_uuid }: FollowDeps & { readonly volumes: VolumeGuard },
  follower: Follower,
): void {
  function admitted(from: number, ask: SyncAsk): MirroredDisk {
    const mirrored = follower.followed(from, ask);
    if (mirrored.mirror.in_sync.includes(node_uuid)) throw new Error(`disk ${ask.disk} is already in sync`);
    return mirrored;
  }

  mesh.handle('mirror.sync-begin', async (from, ask) => {
    await follower.ready(from, ask);
    const { disk, spec } = admitted(from, ask);
    // First close this host's disk gate, the process that receives a guest's replicated writes, because a
    // write of the last guest may still be on its way through it.
    await drivers.mirror.close(disk.uuid, ask.epoch);
    const storage = storageOf(drivers, disk.dev_type);
    const { exists, path, size } = await storage.info(spec);
    if (!exists) throw new Error(`the replica of disk ${spec.index} is missing: ${path}`);
    await storage.activate(spec, 'exclusive');
    if (size < spec.size) await storage.grow(spec);
    // Sync the replica first. Data that compares as equal is not written again, so it must already be
    // durable.
    await volumes.inTurn(disk.uuid, () => storage.sync(spec));
    return null;
  });
  mesh.handle('mirror.sync-holes', async (from, ask) => {
    const { disk, spec } = admitted(from, ask);
    return answerMap(mapVolume(storageOf(drivers, disk.dev_type), spec), ask);
  });
  mesh.handle('mirror.sync-hash', (from, ask) =>
    volumes.inTurn(ask.disk, async () => {
      const { disk, spec } = admitted(from, ask);
      if (!(ask.length > 0 && ask.length <= range_bytes))
        throw new Error(`invalid range of ${ask.length} bytes: expected at most ${range_bytes}`);
      return storageOf(drivers, disk.dev_type).hash(spec, ask.offset, ask.length, block_bytes);
    }),
  );
  // `inTurn` serializes access to the volume. The replica's next user activates it through the same queue,
  // under a later epoch, so a late write cannot overlap with that use.
  mesh.handle('mirror.sync-write', (from, ask) =>
    volumes.inTurn(ask.disk, async () => {
      const { disk, spec } = admitted(from, ask);
      if (!(ask.offset >= 0 && ask.offset + ask.bytes.byteLength <= spec.size * block_bytes))
        throw new Error(`a write at offset ${ask.offset} is outside disk ${ask.disk}`);
      const storage = storageOf(drivers, disk.dev_type);
      await storage.write(spec, ask.offset, ask.bytes);
      await storage.sync(spec);
      return null;
    }),
  );
}
