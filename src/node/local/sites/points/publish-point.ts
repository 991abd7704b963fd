/**
 * Publishes a recovery point, which is a copy of the disks of an instance that is replicated between paired
 * clusters (sites), as a backup in the backup target that is set for the other site.
 */

import type { ActionWorld } from '../../../base/steps/types.ts';
import { positionAfter, readCatalog } from '../../backups/catalog.ts';
import { publish } from '../../backups/create.ts';
import type { Manifest } from '../../backups/manifest.ts';
import type { OpenSeries } from '../../backups/series.ts';
import { claimTarget } from '../../backups/target-owner.ts';

/**
 * The sender's values for the backup's project, original instance and position are replaced, because only
 * this site may decide them.
 */
export async function publishPoint(world: ActionWorld, series: OpenSeries, given: Manifest): Promise<void> {
  const { project: _project, original_uuid: _original, log_index: _index, ...manifest } = given;
  const instance = world.state.get('instances', manifest.instance_uuid);
  const project = instance?.project && world.state.get('projects', instance.project)?.uuid;
  const owners = {
    ...(project && { project }),
    ...(instance?.original_uuid && { original_uuid: instance.original_uuid }),
  };
  await claimTarget(world, series);
  const catalog = await readCatalog(series);
  const earlier = catalog.manifests.get(manifest.id);
  // A point whose files were merged is published again under the same ID, and keeps its position in the order
  // of the backups.
  const position = (typeof earlier === 'object' && earlier.position) || positionAfter(catalog, manifest.time);
  await publish(series, { ...manifest, ...owners, position }, series.task('').signal);
}
