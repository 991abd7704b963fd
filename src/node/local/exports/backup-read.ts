/** Serves the disk images of an export to the host that is creating an instance from that export. */
import type { StateView } from '../../../config/api.ts';
import type { BackupDriver } from '../../../drivers/export/types.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { BackupReadAsk } from '../../base/peer-calls.ts';
import { findOpenStep } from '../../base/steps/open-step.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { catchUpToJudge, readRange } from '../disks/disk-copy.ts';

export const backup_read_method = 'backup.read';

export function readBackup(
  backup: BackupDriver,
  { name, image, size_mib, ...range }: Omit<BackupReadAsk, 'disk'>,
): Promise<Uint8Array | null> {
  const logical_id = backup.imageOf(name, image, true);
  const disk: DiskSpec = {
    uuid: image,
    instance_name: name,
    index: 0,
    size: size_mib,
    mode: 'ro',
    logical_id,
  };
  return readRange(backup.images, disk, range);
}

/**
 * Serves {@link backup_read_method}, but only to a node on which a job is currently restoring that disk from
 * this node.
 */
export function serveBackupReads(deps: {
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'backup'>;
  readonly mesh: Pick<Mesh, 'handle'>;
  readonly node_uuid: string;
  catchUp(): Promise<void>;
}): void {
  const { state, drivers, mesh, node_uuid } = deps;
  mesh.handle(backup_read_method, async (member, ask) => {
    const asked = () =>
      findOpenStep(
        state,
        member,
        ['backup.restore'],
        ({ disk, from, name, image }) =>
          disk === ask.disk && from === node_uuid && name === ask.name && image === ask.image,
      );
    if (!asked()) await catchUpToJudge(deps.catchUp);
    if (!asked()) throw new Error(`member ${member} is not restoring a disk from backup ${ask.name}`);
    return readBackup(drivers.backup, ask);
  });
}
