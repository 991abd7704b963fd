/** Deletes the volume of a disk on this host, if the rule for giving up copies permits it. */

import type { Command } from '../../../config/commands.ts';
import { formerRecordOf } from '../../../config/copies/former-disks.ts';
import { type Refusal, refusal } from '../../../config/copies/rule.ts';
import { lossOfVolume, type Purpose } from '../../../config/copies/volumes.ts';
import type { TableReader } from '../../../config/store/table-reader.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import type { Env } from '../../../runtime/env.ts';
import { obtainPermit, type PermitDeps } from '../../base/host/permits.ts';
import type { VolumeGuard } from '../../base/host/volume-guard.ts';

export interface DeletionDeps extends PermitDeps {
  readonly state: Pick<TableReader, 'get' | 'find' | 'list'>;
  readonly volumes: Pick<VolumeGuard, 'delete'>;
  readonly node_uuid: string;
  readonly env: Pick<Env, 'now_ms' | 'wall_s'>;
  propose(command: Command): Promise<unknown>;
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
  if (!(await deps.volumes.delete(volume, permit)))
    return refusal(`${describe().text} is kept for now, because the cluster has changed meanwhile`);
  // If this fails, the cleanup after the job repeats it.
  await reportGone(deps, volume.spec.uuid).catch(() => undefined);
  return null;
}

/** Removes a former disk from the state, which would otherwise offer it to the administrator. */
export async function reportGone(deps: DeletionDeps, disk: string): Promise<void> {
  const { env, state, node_uuid: node } = deps;
  if (formerRecordOf(state, disk, node) !== undefined)
    await deps.propose({ type: 'former-volume-gone', time: env.wall_s(), disk, node });
}
