/**
 * Plans the dirty bitmaps of a capture, which is a view of a running guest's disks as they were at one
 * instant. This module does no I/O.
 *
 * A series is a sequence of captures, such as the backups to one backup target. Each capture of a series
 * starts a bitmap just before its instant. The next capture copies that bitmap just after its own instant.
 * The copy therefore covers at least every write between the two instants, without a pause of the guest.
 * Bitmaps reach another QEMU process only through carried-bitmaps.ts, and their names include the disk's UUID
 * and size. So if a bitmap with the expected name exists, it has recorded every write.
 */

import type { Tracking } from '../../capture-types.ts';
import type { BlockNode } from './capture-graph.ts';

/**
 * The name of the exported copy of a bitmap. It cannot collide with the other bitmaps, whose names contain
 * slashes.
 */
export const changes_bitmap = 'changes';

export interface TrackedVolume {
  readonly uuid: string;
  readonly node: BlockNode;
}

export interface TrackingPlan {
  /** Actions of QEMU's `transaction`, for before and after the instant. */
  readonly before: readonly object[];
  readonly after: readonly object[];
  readonly untracked: string | null;
}

export const action = (verb: string, data: object): object => ({ type: `block-dirty-bitmap-${verb}`, data });

export const volumeSuffix = ({ uuid, node }: TrackedVolume): string =>
  `/${uuid}/${node.image['virtual-size']}`;

const bitmapName = (series: string, id: string, volume: TrackedVolume): string =>
  `${series}/${id}${volumeSuffix(volume)}`;

export const recordingBitmaps = ({ node }: TrackedVolume): readonly string[] =>
  (node['dirty-bitmaps'] ?? []).flatMap(({ name, recording }) => (name && recording ? [name] : []));

function whyUntracked({ series, since }: Tracking, volumes: readonly TrackedVolume[]): string | null {
  if (since === null) return 'there is no earlier backup';
  if (volumes.every((volume) => recordingBitmaps(volume).includes(bitmapName(series, since, volume))))
    return null;
  return volumes.flatMap(recordingBitmaps).some((name) => name.startsWith(`${series}/${since}/`))
    ? 'a disk was added, resized or replaced after the previous backup'
    : 'the guest was restarted or moved without its bitmaps';
}

export function planTracking(tracking: Tracking | null, volumes: readonly TrackedVolume[]): TrackingPlan {
  if (tracking === null) return { before: [], after: [], untracked: 'changes are not tracked' };
  const { series, id, since } = tracking;
  const untracked = whyUntracked(tracking, volumes);
  const before: object[] = [];
  const after: object[] = [];
  for (const volume of volumes) {
    const node = volume.node['node-name'];
    const own = bitmapName(series, id, volume);
    const earlier = since === null ? null : bitmapName(series, since, volume);
    const existing = recordingBitmaps(volume);
    // Remove the series' old bitmaps. The bitmap of `since` stays, because this capture may fail. A repeated
    // capture keeps the bitmap of its first attempt, which covers more writes than necessary.
    for (const name of existing)
      if (name.startsWith(`${series}/`) && name !== earlier && name !== own)
        before.push(action('remove', { node, name }));
    if (!existing.includes(own)) before.push(action('add', { node, name: own }));
    if (untracked === null)
      after.push(
        action('add', { node, name: changes_bitmap, disabled: true }),
        action('merge', { node, target: changes_bitmap, bitmaps: [earlier] }),
      );
  }
  return { before, after, untracked };
}
