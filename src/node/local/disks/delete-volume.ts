/** Deletes the volume of a disk on this host, if the rule for giving up copies permits it. */

import { type Refusal, refusal } from '../../../config/copies/rule.ts';
import { lossOfVolume, type Purpose } from '../../../config/copies/volumes.ts';
import type { TableReader } from '../../../config/store/table-reader.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import { obtainPermit, type PermitDeps } from '../../base/host/permits.ts';
import type { VolumeGuard } from '../../base/host/volume-guard.ts';

export interface DeletionDeps extends PermitDeps {
  readonly state: Pick<TableReader, 'get' | 'find' | 'list'>;
  readonly volumes: Pick<VolumeGuard, 'delete'>;
  readonly node_uuid: string;
}

/**
 * Resolves to null when the volume is gone, and otherwise to the reason why it is kept.
 * @param isWanted Whether the caller may still act. It is checked at the moment of the deletion.
 */
export async function deleteVolume(
  deps: DeletionDeps,
  volume: PlacedDisk,
  purpose: Purpose,
  isWanted: () => boolean,
): Promise<Refusal | null> {
  const describe = () => lossOfVolume(deps.state, deps.node_uuid, volume.spec, purpose);
  const permit = await obtainPermit(deps, describe, isWanted);
  if (permit.kind === 'refusal') return permit;
  if (await deps.volumes.delete(volume, permit)) return null;
  return refusal(`${describe().text} is kept for now, because the cluster has changed meanwhile`);
}
