/**
 * Handles the calls with which a paired cluster (site) uploads a recovery point, which is a backup of a
 * replicated instance. That site may only write the provisional files and data blocks of one transfer, and
 * read the checksums of the earlier recovery point that the transfer builds on.
 */

import { cluster_key } from '../../../../config/keys.ts';
import { checkLevel, levelHas } from '../../../../config/levels.ts';
import { whyNotReceiving } from '../../../../config/sites/apply-transfer.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import type { Site } from '../../../../config/sites/site.ts';
import { rethrowForChecksums } from '../../../../drivers/backup-store/chain-checksums.ts';
import { reserveOf } from '../../../../drivers/backup-store/held-layout.ts';
import { cluster_bytes } from '../../../../drivers/backup-store/transfer/cluster-map.ts';
import type { RemoteDirectory } from '../../../../drivers/backup-store/types.ts';
import { readRecords } from '../../../../drivers/nbd/block-checksums.ts';
import { needMounted } from '../../backups/marker.ts';
import { needTarget, openDirectory, openStore } from '../../backups/stores.ts';
import { needPoint, readBase } from '../points/point-store.ts';
import type { SiteHandlers, SiteWorld } from '../types.ts';
import type { file_calls, Transfer } from './file-calls.ts';
import { beginAttempt, type Held, holdBlocks, lackingBlocks } from './held-blocks.ts';
import { heldKey } from './held-files.ts';
import { abandonedParts, idOfPart, partName } from './part-files.ts';
import { unpackZeros } from './zero-runs.ts';

async function needOpen(
  world: SiteWorld,
  site: Site,
  { instance, epoch, id }: Transfer,
): Promise<SiteReplica> {
  const record = () => world.state.get('site_replicas', instance);
  // This node's state may not have the transfer yet, because another node may have answered `begin`.
  if (record()?.incoming?.id !== id) await world.catchUp();
  const replica = record();
  const why = whyNotReceiving(replica, { site: site.name, instance, epoch });
  if (why === null && replica?.incoming?.id === id && !replica.incoming.complete) return replica;
  throw new Error(why ?? `it no longer takes files of recovery point ${id}`);
}

function needPart({ id, name }: Transfer & { readonly name: string }): string {
  if (idOfPart(partName(name)) === id) return partName(name);
  throw new Error(`${JSON.stringify(name)} is not a file of recovery point ${id}`);
}

const directoryOf = (world: SiteWorld, site: Site): RemoteDirectory =>
  openDirectory(world, needTarget(world.state, site.target));

async function needSpace(world: SiteWorld, site: Site, bytes: number): Promise<void> {
  const { free_bytes, total_bytes } = await directoryOf(world, site).space();
  if (free_bytes - bytes < reserveOf(total_bytes))
    throw new Error(`its backup target ${site.target} is almost full`);
}

const levelOf = ({ state }: SiteWorld): number => state.get('cluster', cluster_key)!.feature_level;

/**
 * Returns where the blocks of a transfer are held. This requires a feature level at which all nodes support
 * blocks, because any node may get the next call or accept the recovery point.
 */
async function needHeld(world: SiteWorld, site: Site, transfer: Transfer): Promise<Held> {
  const replica = await needOpen(world, site, transfer);
  checkLevel('continuing a transfer between sites', levelOf(world));
  return { directory: directoryOf(world, site), key: heldKey(world.state, replica) };
}

export const file_handlers: Pick<SiteHandlers, keyof typeof file_calls> = {
  async open(world, site, params) {
    const replica = await needOpen(world, site, params);
    const { folder } = replica;
    const target = needTarget(world.state, site.target);
    const store = openStore(world, target);
    await needMounted(store, target);
    const names = (await store.files(folder)).map(({ name }) => name);
    if (abandonedParts(world.state, names).length > 0) {
      await world.catchUp();
      await store.remove(folder, abandonedParts(world.state, names));
    }
    const base = await readBase({ store, folder }, replica);
    const opened = { base: base && JSON.stringify(base) };
    if (!params.blocks || !levelHas(levelOf(world), 'continuing a transfer between sites')) return opened;
    return {
      ...opened,
      reached: await beginAttempt(await needHeld(world, site, params), world.env.wall_s()),
    };
  },

  async lacking(world, site, params) {
    const wanted = readRecords(Buffer.from(params.bytes));
    return { clusters: await lackingBlocks(await needHeld(world, site, params), params.disk, wanted) };
  },

  async hold(world, site, params) {
    const { disk, clusters } = params;
    const bytes = unpackZeros(params.bytes, clusters.length * cluster_bytes);
    await needSpace(world, site, bytes.length);
    await holdBlocks(await needHeld(world, site, params), disk, clusters, bytes);
    return null;
  },

  async read(world, site, params) {
    const { name, offset, length } = params;
    const { folder, instance, points } = await needOpen(world, site, params);
    const store = openStore(world, needTarget(world.state, site.target));
    const base = points.length === 0 ? null : await needPoint({ store, folder }, instance, points.at(-1)!.id);
    if (!base?.chains.flat().some(({ checksums }) => checksums?.name === name))
      throw new Error(`${JSON.stringify(name)} is not a checksum file of the newest recovery point`);
    const piece = directoryOf(world, site).readPiece(folder, name, offset, length);
    return { bytes: await piece.catch((error: Error) => rethrowForChecksums(error, name)) };
  },

  async write(world, site, params) {
    const { offset, length, bytes } = params;
    await needSpace(world, site, length);
    const { folder } = await needOpen(world, site, params);
    await directoryOf(world, site).writePiece(folder, needPart(params), offset, unpackZeros(bytes, length));
    return null;
  },

  async sync(world, site, params) {
    const { folder } = await needOpen(world, site, params);
    await directoryOf(world, site).sync(folder, needPart(params));
    return null;
  },
};
