/** Changes physical volumes and volume groups on behalf of the `skein node` commands. */

import { DriverError } from '../../types.ts';
import type { Lvm } from './lvm-command.ts';
import { readLvm, readVolumeGroup } from './volume-groups.ts';

export async function setAllocatable(lvm: Lvm, device: string, allocatable: boolean): Promise<void> {
  const present = (await readLvm(lvm)).groups
    .flatMap(({ physical }) => physical)
    .filter(({ missing }) => !missing);
  const found = present.find(({ name }) => name === device);
  if (found === undefined)
    throw new DriverError(
      'not-found',
      `${device} is not a physical volume of a volume group on this node`,
      'list them: skein node list-storage -t lvm-pv',
    );
  // Skip `pvchange` if there is nothing to change, because it would fail, and a job may repeat this call.
  if (found.allocatable !== allocatable)
    await lvm.change('pvchange', '--allocatable', allocatable ? 'y' : 'n', device);
}

export async function removeMissing(
  lvm: Lvm,
  name: string,
  may_delete: readonly string[] | null,
): Promise<void> {
  const { physical, volumes } = await readVolumeGroup(lvm, name);
  if (!physical.some(({ missing }) => missing)) return;
  // Check again, because another physical volume may have failed, or a guest may have started, since the job
  // made its own check.
  const kept = volumes.find(
    (volume) => volume.damaged && (!may_delete?.includes(volume.name) || (volume.open && !volume.pool)),
  );
  if (kept !== undefined)
    throw new DriverError(
      'failed',
      `volume group ${name} was not repaired, because that would delete ${kept.name}`,
    );
  await lvm.change('vgreduce', '--removemissing', ...(may_delete === null ? [] : ['--force']), name);
}
