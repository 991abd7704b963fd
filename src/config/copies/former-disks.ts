/**
 * Records the volumes that a move or a conversion has left behind, until their hosts have deleted them
 * (docs/internals/deletion.md, "Former disks"). A host deletes one only while its successor is proven to
 * exist. If the successor is lost first, the administrator can return to the former disks.
 */

import { isShared } from '../disk-templates.ts';
import { currentNodes } from '../disks/generations.ts';
import type { FormerDisks } from '../disks/tables.ts';
import * as is from '../field-schemas.ts';
import { levelHas } from '../levels.ts';
import type { Disk, Instance } from '../model.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import type { TableReader } from '../store/table-reader.ts';

type Volume = FormerDisks['volumes'][number];

/** Every node reaches a volume without a node. */
const isOn = (volume: Volume, disk: string, node: string): boolean =>
  volume.disk === disk && (volume.node ?? node) === node;

export function formerRecordOf(
  state: Pick<TableReader, 'list'>,
  disk: string,
  node: string,
): FormerDisks | undefined {
  return state.list('former_disks').find(({ volumes }) => volumes.some((volume) => isOn(volume, disk, node)));
}

/**
 * Returns the disks of the state and the former ones, whose volumes must not be reported as orphans either.
 */
export const presentAndFormerDisks = (state: Pick<TableReader, 'list'>): readonly Disk[] => [
  ...state.list('former_disks').flatMap(({ disks }) => disks),
  ...state.list('disks'),
];

/** Whether the node still has all of these former disks. */
export const isCompleteOn = ({ disks, volumes }: FormerDisks, node: string): boolean =>
  disks.every(({ uuid }) => volumes.some((volume) => isOn(volume, uuid, node) && !volume.behind));

/** Returns the instance's former disks, the latest first. */
export const formerDisksOf = (records: Iterable<FormerDisks>, instance: string): readonly FormerDisks[] =>
  [...records].filter((record) => record.instance === instance).sort((a, b) => b.log_index - a.log_index);

function volumesOf({ uuid: disk, dev_type, mirror }: Disk, owner: string | null): readonly Volume[] {
  if (mirror === undefined) return [{ disk, node: isShared(dev_type) ? null : owner }];
  const current = currentNodes(mirror);
  return [...mirror.nodes, ...(mirror.stale ?? [])].map((node) =>
    current.includes(node) ? { disk, node } : { disk, node, behind: true },
  );
}

/**
 * Records that these disks, as they are before the change, are being replaced by complete copies.
 * @param before The instance before the change, or null for a detached disk.
 * @param successors The UUIDs of the disks that have the data from now on.
 */
export function noteFormerDisks(
  draft: Draft,
  before: Instance | null,
  disks: readonly Disk[],
  successors: readonly string[],
  time: number,
): void {
  if (!levelHas(draft.cluster().feature_level, 'the former disks of an instance')) return;
  if (disks.length === 0 || before?.forthcoming) return;
  const id = `${disks[0]!.uuid}.${draft.index}`;
  draft.put('former_disks', id, {
    id,
    instance: before?.uuid ?? '',
    log_index: draft.index,
    time,
    order: before?.disks ?? [],
    disks,
    volumes: disks.flatMap((disk) => volumesOf(disk, before?.owner.node ?? disk.detached?.node ?? null)),
    successors,
  });
}

export function forgetFormerVolumes(draft: Draft, isGone: (volume: Volume) => boolean): void {
  for (const record of [...draft.values('former_disks')]) {
    const volumes = record.volumes.filter((volume) => !isGone(volume));
    if (volumes.length === 0) draft.delete('former_disks', record.id);
    else if (volumes.length < record.volumes.length)
      draft.put('former_disks', record.id, { ...record, volumes });
  }
}

export const former_disk_commands = {
  /** Records that a node has deleted the former volume of a disk. It does nothing if there is none. */
  'former-volume-gone': command({
    level: 7,
    fields: { disk: is.id, node: is.id },
    apply(draft, { disk, node }): void {
      forgetFormerVolumes(draft, (volume) => isOn(volume, disk, node));
    },
  }),
};
