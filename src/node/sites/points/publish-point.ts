/** Makes a recovery point a backup in the site's target. */

import { publish } from '../../backups/create.ts';
import type { Manifest } from '../../backups/manifest.ts';
import type { OpenSeries } from '../../backups/series.ts';
import { claimTarget } from '../../backups/target-owner.ts';
import type { ActionWorld } from '../../steps/types.ts';

/** This site alone decides which instance and which project a backup belongs to. */
export async function publishPoint(world: ActionWorld, series: OpenSeries, given: Manifest): Promise<void> {
  const { project: _project, original_uuid: _original, ...manifest } = given;
  const instance = world.state.get('instances', manifest.instance_uuid);
  const project = instance?.project && world.state.get('projects', instance.project)?.uuid;
  const owners = {
    ...(project && { project }),
    ...(instance?.original_uuid && { original_uuid: instance.original_uuid }),
  };
  await claimTarget(world, series);
  await publish(series, { ...manifest, ...owners }, series.task('').signal);
}
