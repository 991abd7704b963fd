/**
 * Decides which cluster may write to a backup target. The owner's UUID is part of a file name, so two
 * clusters that claim a target at the same time cannot overwrite each other's claim: both see two owners, and
 * both stop.
 */

import { levelHasCommand } from '../../../config/commands.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Cluster } from '../../../config/model.ts';
import type { BackupStore } from '../../../drivers/backup-store/types.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { type Catalog, entriesOf } from './catalog.ts';
import { needMounted, owner_prefix, ownerFileName } from './marker.ts';
import type { OpenSeries } from './series.ts';
import { needTarget, openStore } from './stores.ts';

type World = Pick<ActionWorld, 'state'>;

const claim_attempts = 7;
const retry_ms = 50;

const clusterOf = ({ state }: World): Cluster => state.get('cluster', cluster_key)!;

async function readOwners(world: World, store: BackupStore): Promise<{ own: boolean; others: string[] }> {
  const own_name = ownerFileName(clusterOf(world).uuid);
  const names = (await store.files('')).flatMap(({ name }) =>
    name.startsWith(owner_prefix) && name.endsWith('.txt') ? name : [],
  );
  return { own: names.includes(own_name), others: names.filter((name) => name !== own_name) };
}

function writeOwner(world: World, store: BackupStore): Promise<void> {
  const { uuid, cluster_name } = clusterOf(world);
  const text = `This target belongs to the Skein cluster ${cluster_name}. Other clusters only read it.\n`;
  return store.writeText('', ownerFileName(uuid), text);
}

/**
 * Returns why this cluster must not write to the target, or null if it may write.
 * @param catalog The catalog of the folder that is to be changed. If the target has no owner, the folder
 * belongs to the cluster that created its newest backup, because that cluster may be writing the next one.
 */
export async function whyReadOnly(
  world: World,
  store: BackupStore,
  target: string,
  catalog?: Catalog,
): Promise<string | null> {
  const { own, others } = await readOwners(world, store);
  const manifests = own || !catalog ? [] : entriesOf(catalog).map(({ id }) => catalog.manifests.get(id));
  const newest = manifests.findLast((each) => typeof each === 'object');
  const user = others[0]?.slice(owner_prefix.length, -'.txt'.length) ?? newest?.cluster_uuid;
  if (user === undefined || user === clusterOf(world).uuid) return null;
  return `backup target ${target} is used by another cluster (UUID ${user}), so this cluster only reads it; if that cluster no longer writes to it, run skein backup target take-over ${target}`;
}

/**
 * This check must precede every write to a target and every deletion.
 * @throws Error if another cluster uses the target.
 */
export async function needWritable(world: World, series: OpenSeries, catalog?: Catalog): Promise<void> {
  const why = await whyReadOnly(world, series.store, series.target.name, catalog);
  if (why !== null) throw new Error(why);
}

/**
 * Makes this cluster the owner of a target that has no owner. This happens only when a backup is created.
 * @throws Error if another cluster owns the target.
 */
export async function claimTarget(world: ActionWorld, series: OpenSeries): Promise<void> {
  const { store, target } = series;
  for (let attempt = 1; ; attempt++) {
    const { own, others } = await readOwners(world, store);
    if (others.length > 0) return needWritable(world, series);
    if (own) return;
    try {
      await writeOwner(world, store);
      return await needWritable(world, series);
    } catch (error) {
      // The first backups of several instances may write the owner file at the same time, and remove each
      // other's temporary files. A random delay lets one of them finish.
      if (attempt < claim_attempts) {
        await sleep(world.env, backoffDelay(retry_ms, Infinity, attempt) * world.env.random());
        continue;
      }
      // The node that has the directory may run an earlier release, which lets no other node write this file.
      const is_relayed = target.node !== null && target.node !== world.node_uuid;
      if (!is_relayed || levelHasCommand(clusterOf(world).feature_level, 'backup-target-set')) throw error;
      return needWritable(world, series);
    }
  }
}

/**
 * Makes this cluster the owner of a target. The new owner file is written before the others are removed, so
 * the target always has an owner and no third cluster can claim it in between.
 */
export const takeOverTarget: Actions['backup.take-over'] = async (world, args) => {
  const target = needTarget(world.state, args.target);
  const store = openStore(world, target);
  await needMounted(store, target);
  await writeOwner(world, store);
  await store.remove('', (await readOwners(world, store)).others);
  return null;
};
