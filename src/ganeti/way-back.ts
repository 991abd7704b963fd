/**
 * Compares an imported instance with Ganeti's record of it, before the instance is given back to Ganeti. This
 * module does no I/O.
 */
import { isShared, usesDrbd } from '../config/disk-templates.ts';
import type { Disk, Instance } from '../config/model.ts';
import type { GanetiDocument } from './document.ts';
import { membersOf } from './import-plan.ts';
import { keepDisks } from './in-place-disks.ts';
import type { Present } from './trial.ts';

type Placed = Pick<Disk, 'uuid' | 'dev_type' | 'size' | 'logical_id' | 'params'>;

const volumesOf = (disks: readonly Placed[]): string =>
  JSON.stringify(
    disks.map(({ uuid, dev_type, logical_id, params }) => [
      uuid,
      dev_type,
      usesDrbd(dev_type) ? params?.['volume'] : logical_id,
    ]),
  );

/**
 * Lists the changes since the import that could prevent Ganeti from starting the instance, or make it use
 * outdated data.
 */
export function wayBackProblems(
  document: GanetiDocument,
  present: Present,
  instance: Instance,
): readonly string[] {
  const given = document.instances[instance.uuid];
  if (given === undefined) return ['Ganeti does not have it'];
  const members = membersOf(document, present.nodes);
  const theirs = keepDisks(document, given, members, present);
  if (typeof theirs === 'string') return [`in Ganeti, ${theirs}`];
  const ours = instance.disks.map((uuid) => present.disks.find((disk) => disk.uuid === uuid)!);
  if (volumesOf(ours) !== volumesOf(theirs.disks))
    return ['its disks are no longer the ones that Ganeti knows'];
  const primary = members.get(given.primary_node!)!;
  const problems =
    isShared(instance.disk_template) || primary.uuid === instance.primary_node
      ? []
      : [`its primary node in Ganeti is ${primary.name}; move it back first`];
  for (const [at, { dev_type, size, logical_id }] of ours.entries()) {
    // The size matters only for DRBD. With other templates the guest sees the whole volume, whatever size
    // Ganeti has recorded.
    if (!usesDrbd(dev_type)) continue;
    const was = theirs.disks[at]!;
    if (size !== was.size) problems.push(`disk ${at} has ${size} MiB, but ${was.size} MiB in Ganeti`);
    if (logical_id.slice(0, 2).some((node) => !was.logical_id.slice(0, 2).includes(node)))
      problems.push(
        `disk ${at} has a replica on another node than in Ganeti; move it back with replace-disks`,
      );
  }
  return problems;
}
