/**
 * Writes a backup of an instance of this node to a backup target, which is a directory or an S3 bucket. A
 * call that is repeated after a crash begins a new backup.
 */

import { clusterParameter } from '../../../config/cluster/cluster-parameters.ts';
import { templateOf, usesDrbd } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Instance } from '../../../config/model.ts';
import { paramsOfDisk } from '../../../config/params.ts';
import { checksumsName } from '../../../drivers/backup-store/chain-checksums.ts';
import type { Layer } from '../../../drivers/backup-store/types.ts';
import type { CreatedBackup } from '../../../ops/verbs/backup-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { type Capture, disksOfGuest, watchDoubt, withCapture } from '../disks/capture.ts';
import { backupOf } from '../exports/backup.ts';
import { chainProblem, chooseBase, hintsOf, positionAfter, readCatalog, sizesByName } from './catalog.ts';
import { type Chains, changesOf, usableChains } from './changes.ts';
import { removeGarbage } from './garbage.ts';
import {
  diskFileName,
  type Manifest,
  manifestName,
  manifestText,
  max_manifest_bytes,
  newBackupId,
  ownBytes,
  parseManifest,
} from './manifest.ts';
import { type OpenSeries, openSeries } from './series.ts';
import { openDirectory, openStore, storeDriver } from './stores.ts';
import { claimTarget, needWritable } from './target-owner.ts';

/**
 * Saves the captured disks to the target. Returns each disk's chain of backup files, including the new file.
 */
async function saveDisks(
  world: ActionWorld,
  series: OpenSeries,
  id: string,
  { disks }: Capture,
  base: Chains | null,
): Promise<Layer[][]> {
  const chains: Layer[][] = [];
  const space = () => openDirectory(world, series.target).space();
  for (const [at, captured] of disks.entries()) {
    const { spec, source } = captured;
    const earlier = base?.[at] ?? [];
    const disk = {
      access: source,
      size_bytes: spec.size * bytes_per_mib,
      ...(base && { changes: changesOf(captured, earlier) }),
    };
    const task = {
      ...series.task(`backing up disk ${at}`),
      ...(series.target.kind === 'local' && { space }),
    };
    chains.push([
      ...earlier,
      await storeDriver(world.drivers).save(disk, series, diskFileName(id, at), task, series.target.format),
    ]);
  }
  return chains;
}

/**
 * Returns, for each disk, the names of the stored parameters whose values equal the inherited defaults, such
 * as the disk's storage pool. A restore should inherit these parameters again instead of using the stored
 * values.
 */
export function inheritedParams(
  { state }: ActionWorld,
  { disks, disk_template, owner }: Instance,
): string[][] {
  const { fixed_params = [] } = templateOf(disk_template);
  const inherited = paramsOfDisk(state, { dev_type: disk_template }, owner.node);
  const vg = clusterParameter(state.get('cluster', cluster_key)!, 'volume_group_name');
  return disks.map((uuid) => {
    const own = state.get('disks', uuid)?.params ?? {};
    // A DRBD disk also stores the volume groups that it has got by default.
    const groups = usesDrbd(disk_template) ? { vg, metavg: inherited['metavg'] || own['vg'] } : {};
    const defaults: Readonly<Record<string, unknown>> = { ...inherited, ...groups };
    return [...new Set([...fixed_params, ...Object.keys(groups)])].filter(
      (key) => own[key] === defaults[key],
    );
  });
}

/**
 * Captures the disks and saves them to the target. Resolves to the manifest, which is not written yet.
 * @param base The manifest of the backup to build on, or the reason why this must be a full backup.
 */
function capture(
  world: ActionWorld,
  series: OpenSeries,
  instance: Instance,
  tracking: { readonly series: string; readonly id: string },
  base: Manifest | string,
): Promise<Manifest & Pick<CreatedBackup, 'compare_reason'>> {
  const { id } = tracking;
  const { signal } = series.task('');
  const since = typeof base === 'string' ? null : base.id;
  return withCapture(world, instance, { tracking: { ...tracking, since }, signal }, async (captured) => {
    const time = world.env.wall_s();
    const configured = instanceOf(world, instance.uuid);
    if (String(await disksOfGuest(world, configured)) !== String(instance.disks))
      throw new Error(`instance ${instance.name} was restarted with other disks; repeat the backup`);
    const pending_disks = configured.disks.filter((uuid) => !instance.disks.includes(uuid));
    const earlier = typeof base === 'string' ? base : await usableChains(world, series, id, captured, base);
    const full_reason = typeof earlier === 'string' ? earlier : null;
    const project = instance.project && world.state.get('projects', instance.project)?.uuid;
    return {
      format: `skein-backup-${series.target.format ?? 1}` as const,
      id,
      time,
      full_reason,
      ...(full_reason === null && { compare_reason: captured.untracked }),
      consistency: captured.consistency,
      cluster_uuid: world.state.get('cluster', cluster_key)!.uuid,
      instance_uuid: instance.uuid,
      ...(instance.original_uuid && { original_uuid: instance.original_uuid }),
      ...(project && { project }),
      ...(pending_disks.length > 0 && { pending_disks }),
      inherited_params: inheritedParams(world, instance),
      instance: backupOf(world.state, instance, time),
      chains: await saveDisks(world, series, id, captured, typeof earlier === 'string' ? null : earlier),
    };
  });
}

/**
 * Writes the manifest, which completes the backup. Rejects if the manifest could not be read back by a
 * listing, or if a file of the backup is missing or has the wrong size.
 */
export async function publish(
  { store, folder }: OpenSeries,
  manifest: Manifest,
  signal: AbortSignal,
): Promise<void> {
  const text = manifestText(manifest);
  // An encrypted manifest is stored in base64, which makes it larger.
  const growth = store.suffix?.endsWith('.age') ? 1.4 : 1;
  const again =
    Buffer.byteLength(text) * growth > max_manifest_bytes
      ? 'its manifest is too large'
      : parseManifest(manifest.id, text);
  const problem =
    typeof again === 'string' ? again : chainProblem(sizesByName(await store.files(folder)), manifest);
  if (problem !== null) throw new Error(`the backup is not complete: ${problem}`);
  signal.throwIfAborted();
  await store.writeText(folder, manifestName(manifest.id), text);
}

export const createBackup: Actions['backup.create'] = async (world, args, ctx) => {
  const { env, state } = world;
  const started_s = env.wall_s();
  const configured = instanceOf(world, args.instance);
  const series = await openSeries(world, args, ctx);
  const { folder } = series;
  const catalog = await readCatalog(series, hintsOf(state, args.target));
  await claimTarget(world, series);
  await removeGarbage(world, series, catalog, started_s, ctx.signal);
  const instance = { ...configured, disks: [...(await disksOfGuest(world, configured))] };
  const { disks } = backupOf(state, instance, started_s);
  const doubtSoFar = watchDoubt(world, instance.uuid);
  const base = args.full
    ? 'a full backup was requested'
    : chooseBase(catalog, instance.uuid, disks, series.target.format, doubtSoFar() !== null);
  const id = newBackupId(started_s, env.uuid());
  const { compare_reason, ...manifest } = await capture(
    world,
    series,
    instance,
    { series: args.target, id },
    base,
  ).catch((error: Error) => {
    // Remove the partial files without waiting, because the target may be unresponsive. The next backup
    // removes any files that remain.
    const written = disks.map((_disk, at) => diskFileName(id, at));
    openStore(world, series.target)
      .remove(folder, [...written, ...written.map(checksumsName)])
      .catch(() => undefined);
    throw error;
  });
  await needWritable(world, series);
  const { time, full_reason } = manifest;
  const place = { position: positionAfter(catalog, time), log_index: state.index };
  const doubt = doubtSoFar();
  await publish(series, { ...manifest, ...place, doubt }, ctx.signal);
  return {
    id,
    time,
    kind: full_reason === null ? 'incremental' : 'full',
    size_bytes: ownBytes(manifest),
    full_reason,
    ...(doubt && { doubt }),
    ...(compare_reason !== undefined && { compare_reason }),
  };
};
