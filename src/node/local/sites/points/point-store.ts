/**
 * Opens and reads the folder that holds the recovery points of one standby instance. A standby is the stopped
 * copy of an instance of a paired cluster (site), and its recovery points are the backups received from
 * there.
 */

import type { StateView } from '../../../../config/api.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import type { Series } from '../../../../drivers/backup-store/types.ts';
import type { ActionContext } from '../../../base/steps/types.ts';
import { chainProblem, sizesByName } from '../../backups/catalog.ts';
import {
  idOfFile,
  type Manifest,
  manifestName,
  parseManifest,
  parseVerification,
  verificationName,
} from '../../backups/manifest.ts';
import { type OpenSeries, openSeries } from '../../backups/series.ts';
import type { StoreWorld } from '../../backups/stores.ts';

/**
 * The maximum length of a chain of incremental files that a new point may build on. A chain gets this long
 * only if the job that merges its files keeps failing.
 */
const max_layers = 120;

export function needStandby(state: StateView, instance: string): SiteReplica {
  const replica = state.get('site_replicas', instance);
  if (replica?.role !== 'standby')
    throw new Error(`instance ${replica?.folder ?? instance} is not a standby`);
  return replica;
}

export function openPoints(
  world: StoreWorld,
  { site, folder }: SiteReplica,
  ctx: ActionContext,
): Promise<OpenSeries> {
  return openSeries(world, { target: world.state.get('sites', site)!.target, name: folder }, ctx);
}

/**
 * Returns the point's manifest, or a string that says why it cannot be used. The instance is checked because
 * instances that had the same name share a folder.
 */
export async function readPoint(
  { store, folder }: Series,
  instance: string,
  id: string,
): Promise<Manifest | string> {
  const [text] = await store.readTexts(folder, [manifestName(id)]);
  const manifest = typeof text === 'string' ? parseManifest(id, text) : 'its manifest is missing';
  return typeof manifest === 'string' || manifest.instance_uuid === instance
    ? manifest
    : 'it belongs to another instance';
}

export async function needPoint(series: Series, instance: string, id: string): Promise<Manifest> {
  const manifest = await readPoint(series, instance, id);
  if (typeof manifest === 'string') throw new Error(`recovery point ${id} is broken: ${manifest}`);
  return manifest;
}

/**
 * Returns the manifest of the newest recovery point, or null if there is none or a new point must not build
 * on it.
 */
export async function readBase(series: Series, { instance, points }: SiteReplica): Promise<Manifest | null> {
  const { store, folder } = series;
  if (points.length === 0) return null;
  const base = await readPoint(series, instance, points.at(-1)!.id);
  if (typeof base === 'string' || base.chains.some(({ length }) => length >= max_layers)) return null;
  const files = sizesByName(await store.files(folder));
  if (chainProblem(files, base) !== null) return null;
  const ids = new Set([base.id, ...base.chains.flat().map(({ name }) => idOfFile(name)!)]);
  const texts = await store.readTexts(
    folder,
    [...ids].map(verificationName).filter((name) => files.has(name)),
  );
  const verifications = texts.map((text) => parseVerification(text ?? ''));
  return verifications.some((each) => each?.booted === false && each.error !== null) ? null : base;
}
