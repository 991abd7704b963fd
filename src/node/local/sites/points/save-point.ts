/**
 * Creates a recovery point, which is a backup for the replication between paired clusters (sites), by saving
 * the changes on an instance's disks since an earlier point (the base). The destination is the other site or
 * this site's own backup target.
 */

import { cluster_key } from '../../../../config/keys.ts';
import { guestSettings } from '../../../../config/sites/guest-settings.ts';
import type { DiskSource, Layer } from '../../../../drivers/backup-store/types.ts';
import type { Tracking } from '../../../../drivers/hypervisor/capture-types.ts';
import { hasReason } from '../../../../errors/error-info.ts';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import { type ActionWorld, instanceOf } from '../../../base/steps/types.ts';
import { changesOf } from '../../backups/changes.ts';
import { inheritedParams } from '../../backups/create.ts';
import { diskFileName, type Manifest } from '../../backups/manifest.ts';
import type { OpenSeries } from '../../backups/series.ts';
import { storeDriver } from '../../backups/stores.ts';
import { type Capture, disksOfGuest, watchDoubt, withCapture } from '../../disks/capture.ts';
import { backupOf } from '../../exports/backup.ts';
import { earlierChain, type Increment, matchBase } from './increment.ts';

export type Destination = Omit<OpenSeries, 'target'>;

export interface PointRequest {
  readonly instance: string;
  readonly id: string;
  readonly base: Manifest | null;
  /**
   * Identifies the dirty bitmaps that track the changes. If it is undefined, the changes are found by
   * comparing checksums.
   */
  readonly bitmaps?: Pick<Tracking, 'series' | 'stop_token'>;
}

/**
 * Returns whether an error means that the base point's checksums are unusable. A new attempt must then be
 * made without a base.
 */
export const hasBadChecksums = (error: Error): boolean => hasReason(error, 'bad-checksums');

/** Resolves to the new file of each disk. */
export type SaveDisks = (disks: readonly DiskSource[]) => Promise<readonly Layer[]>;

function saveAsFiles(world: ActionWorld, to: Destination, id: string): SaveDisks {
  return async (disks) => {
    const layers: Layer[] = [];
    for (const [at, disk] of disks.entries())
      layers.push(
        await storeDriver(world.drivers).save(disk, to, diskFileName(id, at), to.task(`copying disk ${at}`)),
      );
    return layers;
  };
}

function sourcesOf(
  { disks }: Capture,
  base: Manifest | null,
  continues: Increment['continues'],
): readonly DiskSource[] {
  return disks.map((captured, at) => {
    const earlier = earlierChain(base, continues[at] ?? null, captured.spec.size);
    return {
      access: captured.source,
      size_bytes: captured.spec.size * bytes_per_mib,
      ...(earlier.length > 0 && { changes: changesOf(captured, earlier) }),
    };
  });
}

/**
 * Captures and saves the disks. It resolves only if the capture was valid. The returned manifest is not
 * written yet.
 */
export async function savePoint(
  world: ActionWorld,
  to: Destination,
  request: PointRequest,
  saveDisks: SaveDisks = saveAsFiles(world, to, request.id),
): Promise<Increment & Pick<Capture, 'untracked'>> {
  const { state, env } = world;
  const { id, base, bitmaps } = request;
  const configured = instanceOf(world, request.instance);
  const instance = { ...configured, disks: [...(await disksOfGuest(world, configured))] };
  // Private parameters are sealed for this cluster, so the other site could not read them.
  const { osparams_private: _sealed, ...settings } = backupOf(state, instance, env.wall_s());
  const continues = matchBase(base, settings.disks);
  // Use no bitmap if any disk needs a full copy. With a bitmap, a capture preserves only the changed blocks,
  // which is not enough for a full copy.
  const is_new = base === null || continues.includes(null);
  // A bitmap would also keep the blocks of a doubtful point that the guest has not written since.
  const doubtSoFar = watchDoubt(world, instance.uuid);
  const since = is_new || (base.doubt && doubtSoFar() === null) ? null : base.id;
  const options = { signal: to.task('').signal, ...(bitmaps && { tracking: { ...bitmaps, id, since } }) };
  return withCapture(world, instance, options, async (captured) => {
    if (String(await disksOfGuest(world, instanceOf(world, instance.uuid))) !== String(instance.disks))
      throw new Error(`instance ${instance.name} was restarted with other disks`);
    const manifest: Manifest = {
      format: 'skein-backup-1',
      id,
      time: settings.time,
      full_reason: null,
      consistency: captured.consistency,
      cluster_uuid: state.get('cluster', cluster_key)!.uuid,
      instance_uuid: instance.uuid,
      inherited_params: inheritedParams(world, instance),
      instance: settings,
      guest: guestSettings(state, instance),
      chains: (await saveDisks(sourcesOf(captured, base, continues))).map((layer) => [layer]),
    };
    const why_whole = is_new ? 'a disk is new' : 'the previous point was read from a doubtful replica';
    const untracked = since === null ? why_whole : captured.untracked;
    return { manifest: { ...manifest, doubt: doubtSoFar() }, base: base?.id ?? null, continues, untracked };
  });
}
