/**
 * Turns the untrusted files that a paired cluster has uploaded in a complete transfer into a recovery point.
 * A recovery point is a backup of the other cluster's instance, from which its stopped copy here (the
 * standby) is written.
 */

import * as z from 'zod';
import type { StateView } from '../../../../config/api.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { checksumsName } from '../../../../drivers/backup-store/chain-checksums.ts';
import type { PointRef } from '../../../../ops/verbs/replica-verbs.ts';
import type { Actions, ActionWorld } from '../../../base/steps/types.ts';
import { sizesByName } from '../../backups/catalog.ts';
import {
  diskFileName,
  disksOf,
  type Manifest,
  manifestName,
  max_incrementals,
  max_manifest_bytes,
  ownBytes,
  parsed,
  parseManifest,
} from '../../backups/manifest.ts';
import type { OpenSeries } from '../../backups/series.ts';
import { openDirectory, storeDriver } from '../../backups/stores.ts';
import { dropHeld } from '../transfer/held-blocks.ts';
import { heldKey } from '../transfer/held-files.ts';
import { partName } from '../transfer/part-files.ts';
import { assembleFiles } from './assemble.ts';
import { type Increment, joinChains, lineage } from './increment.ts';
import { needPoint, needStandby, openPoints } from './point-store.ts';
import { publishPoint } from './publish-point.ts';

const offer = lineage.extend({
  urgent: z.boolean(),
  blocks: z.exactOptional(z.boolean()),
  manifest: z.looseObject({}),
});

/**
 * The description of a recovery point that the sender uploads after the disks. If `blocks` is true, the data
 * was sent as separate blocks, and the qcow2 files contain only their metadata.
 */
export type Offer = Increment & { readonly urgent: boolean; readonly blocks?: boolean };

const invalid = (why: string): Error => new Error(`the transfer is not valid: ${why}`);

function needComplete(state: StateView, { instance, id }: PointRef): SiteReplica {
  const replica = needStandby(state, instance);
  const { incoming, points } = replica;
  if (incoming?.id === id && incoming.complete && !points.some((point) => point.id === id)) return replica;
  throw new Error(`recovery point ${id} is no longer expected`);
}

function hasOnlyOwnFiles({ id, chains }: Manifest): boolean {
  return chains.every(([layer, ...more], at) => {
    const { name, checksums, stored, disk_bytes } = layer!;
    const is_plain = more.length === 0 && stored === undefined && disk_bytes === undefined;
    return is_plain && name === diskFileName(id, at) && checksums?.name === checksumsName(name);
  });
}

async function readOffer({ store, folder }: OpenSeries, { instance, id }: PointRef): Promise<Offer> {
  const name = partName(manifestName(id));
  const size_bytes = sizesByName(await store.files(folder)).get(name);
  if (size_bytes === undefined || size_bytes > max_manifest_bytes)
    throw invalid('its manifest is missing or too large');
  const found = parsed(offer, (await store.readTexts(folder, [name]))[0] ?? '');
  if (typeof found === 'string') throw invalid(found);
  const manifest = parseManifest(id, JSON.stringify(found.manifest));
  if (typeof manifest === 'string') throw invalid(manifest);
  if (manifest.instance_uuid !== instance) throw invalid('it describes another instance');
  if (!hasOnlyOwnFiles(manifest)) throw invalid('it names files that are not its own');
  return { ...found, manifest };
}

/**
 * Renames the uploaded files from their provisional names to their final names. The sender can write only the
 * provisional names, so a late write cannot change a file that has been checked.
 */
async function takeFiles(
  world: ActionWorld,
  { target, folder }: OpenSeries,
  { chains }: Manifest,
): Promise<void> {
  const directory = openDirectory(world, target);
  const files = sizesByName(await directory.files(folder));
  for (const { name, size_bytes } of chains.flat().flatMap((layer) => [layer, layer.checksums!])) {
    if ((files.get(name) ?? files.get(partName(name))) !== size_bytes)
      throw invalid(`the file ${name} is missing or has the wrong size`);
    if (!files.has(name)) await directory.rename(folder, partName(name), name);
  }
}

export const acceptPoint: Actions['replica.accept'] = async (world, args, ctx) => {
  const replica = needComplete(world.state, args);
  const series = await openPoints(world, replica, ctx);
  const offered = await readOffer(series, args);
  if (offered.base !== null && offered.base !== replica.points.at(-1)?.id)
    throw invalid('it does not build on the newest recovery point');
  const base = offered.base === null ? null : await needPoint(series, args.instance, offered.base);
  const { osparams_private: _sealed, ...settings } = offered.manifest.instance;
  const manifest = {
    ...joinChains(base, offered),
    instance: settings,
    time: replica.incoming!.time,
    // Always record the sending cluster's UUID. A restore trusts the settings in backups that carry its own
    // cluster's UUID, so the sender must not choose this value.
    cluster_uuid: world.state.get('sites', replica.site)!.cluster_uuid!,
  };
  const held = { directory: openDirectory(world, series.target), key: heldKey(world.state, replica) };
  if (offered.blocks) await assembleFiles(world, series, held, manifest);
  await takeFiles(world, series, offered.manifest);
  for (const [at, { chain, size_bytes }] of disksOf(manifest).entries())
    await storeDriver(world.drivers).check(
      series,
      chain,
      size_bytes,
      series.task(`verifying disk ${at}`),
      chain.length - 1,
    );
  needComplete(world.state, args);
  await publishPoint(world, series, manifest);
  // Delete the uploaded ("held") data blocks, which have now been copied into the files. If this fails, they
  // are removed with the next recovery point, or when they expire.
  await dropHeld(held).catch(() => undefined);
  const longest = offered.urgent ? 2 * max_incrementals : max_incrementals;
  return {
    size_bytes: ownBytes(manifest),
    settings,
    ...(manifest.doubt && { doubt: manifest.doubt }),
    ...(offered.urgent && { awaited: manifest.consistency === 'stopped' ? 'stopped' : 'running' }),
    compact: manifest.chains.some(({ length }) => length > longest),
  };
};
