/**
 * Node actions that read backups: they describe a backup, verify it, restore it to an instance's disks, and
 * check that a restored copy boots.
 */

import { ownerOf } from '../../../config/backups/backup-owner.ts';
import { isLocal } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Instance } from '../../../config/model.ts';
import type { DiskDestination, Layer, Verification } from '../../../drivers/backup-store/types.ts';
import { matchBackup } from '../../../ops/opcodes/backup/restore-checks.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { clientRecorder, placedDisks } from '../disks/disk-clients.ts';
import { claimDisks } from '../disks/overwrite.ts';
import { withActiveDisks } from '../guests/disk-activation.ts';
import { awaitReady } from '../guests/readiness.ts';
import { fenceProgram } from '../steps/fence-program.ts';
import { doubtOfBackup, entriesOf, hintsOf, needBackup, readCatalog } from './catalog.ts';
import { disksOf, verificationName } from './manifest.ts';
import { type OpenSeries, openSeries } from './series.ts';
import { storeDriver } from './stores.ts';
import { needWritable } from './target-owner.ts';

export const findBackup: Actions['backup.find'] = async (world, args, ctx) => {
  const hints = { ...hintsOf(world.state, args.target), now_s: world.env.wall_s() };
  const catalog = await readCatalog(await openSeries(world, args, ctx), hints);
  const manifest = needBackup(catalog, args.id, args.owner, args.project);
  const { id, instance, cluster_uuid, pending_disks, inherited_params, project } = manifest;
  const newest = entriesOf(catalog).findLast((entry) => ownerOf(entry) === ownerOf(manifest));
  const latest = catalog.manifests.get(newest?.id ?? id);
  const doubt = doubtOfBackup(catalog, manifest);
  return {
    id,
    settings: instance,
    ...(doubt && { doubt }),
    ...(typeof latest === 'object' && { latest_tags: latest.instance.tags }),
    ...(manifest.guest && { guest: manifest.guest }),
    same_cluster: cluster_uuid === world.state.get('cluster', cluster_key)?.uuid,
    owner: ownerOf(manifest),
    instance_uuid: manifest.instance_uuid,
    ...(project && { project }),
    ...(project && newest?.project !== project && { left_project: true }),
    ...(pending_disks && { pending_disks }),
    ...(inherited_params && { inherited_params }),
  };
};

async function record(
  world: ActionWorld,
  series: OpenSeries,
  id: string,
  verification: Verification,
): Promise<void> {
  await needWritable(world, series, await readCatalog(series));
  const error = verification.error?.slice(0, 1_000) ?? null;
  const text = `${JSON.stringify({ ...verification, error })}\n`;
  await series.store.writeText(series.folder, verificationName(id), text);
}

export const verifyBackup: Actions['backup.verify'] = async (world, args, ctx) => {
  const series = await openSeries(world, args, ctx);
  const manifest = needBackup(await readCatalog(series), args.id, args.owner, args.project);
  // A failure to record the result is not fatal, so that a target that is mounted read-only can still be
  // verified.
  const note = (error: string | null) =>
    record(world, series, args.id, { time: world.env.wall_s(), booted: false, error }).then(
      () => null,
      (failure: Error) => failure.message,
    );
  try {
    for (const [at, { chain, size_bytes }] of disksOf(manifest).entries())
      await storeDriver(world.drivers).check(series, chain, size_bytes, series.task(`verifying disk ${at}`));
  } catch (error) {
    if (!ctx.signal.aborted) await note((error as Error).message);
    throw error;
  }
  if (!args.record) return { not_recorded: null };
  const task = series.task('verifying the checksum files');
  const damaged_checksums = await storeDriver(world.drivers).damagedChecksums(
    series,
    manifest.chains.flat(),
    task,
  );
  return { not_recorded: await note(null), ...(damaged_checksums.length > 0 && { damaged_checksums }) };
};

interface DiskLoad extends Required<Pick<DiskDestination, 'is_new' | 'first'>> {
  readonly chain: readonly Layer[];
  readonly size_bytes: number;
  /** The index of the instance's disk that is written. */
  readonly index: number;
}

/**
 * Restores backup data to disks of the instance. The disks must be new, or the caller must have called
 * `claimDisks`, which ensures that nothing else still writes to them.
 */
export async function writeDisks(
  world: ActionWorld,
  series: OpenSeries,
  instance: Instance,
  loads: readonly DiskLoad[],
): Promise<void> {
  const disks = placedDisks(world, instance);
  await withActiveDisks(world, disks, async () => {
    for (const [at, { chain, size_bytes, index, is_new, first }] of loads.entries()) {
      const task = series.task(`restoring disk ${at}`);
      const placed = disks[index]!;
      const { template, spec } = placed;
      const storage = storageOf(world.drivers, template);
      const opened = clientRecorder(world, [placed]);
      const destination = {
        access: await storage.activate(spec, 'exclusive'),
        size_bytes: spec.size * bytes_per_mib,
        is_new,
        is_thin: storage.isThin !== undefined && (await storage.isThin(spec)),
        first,
        ...(!isLocal(template) && { admit: (pid: number) => fenceProgram(world, pid, task.signal) }),
        ...(opened && { opened }),
      };
      await storeDriver(world.drivers).load(series, chain, size_bytes, destination, task);
      // On thin storage, an interrupted earlier attempt may have zeroed blocks without making that durable.
      // QEMU flushes only if this attempt has written something, so sync explicitly.
      if (destination.is_thin) await storage.sync(spec);
    }
  });
}

/** Restores a backup to the disks of an instance. A repeated call starts again from the beginning. */
export const loadBackup: Actions['backup.load'] = async (world, args, ctx) => {
  const series = await openSeries(world, args, ctx);
  const manifest = needBackup(await readCatalog(series), args.id, args.owner, args.project);
  const saved = disksOf(manifest);
  const instance = instanceOf(world, args.instance);
  const match = matchBackup(world.state, saved, instance, {
    mode: args.new_disks ? 'in-order' : 'whole',
    pending: manifest.pending_disks,
    map: args.disk_map,
  });
  if (!args.new_disks) await claimDisks(world, instance, ctx.signal);
  const loads = saved.flatMap((disk, at) => {
    const index = match[at] ?? null;
    return index === null ? [] : { ...disk, index, is_new: args.new_disks, first: 0 };
  });
  await writeDisks(world, series, instance, loads);
  return null;
};

export const awaitBoot: Actions['backup.await-boot'] = async (world, args, ctx) => {
  const { env } = world;
  const found = await awaitReady(world, { ...args, until_write: true }, ctx);
  const error = {
    agent: null,
    wrote: null,
    ended: 'the restored copy stopped while it was booting',
    silent: `the restored copy did not boot: it wrote nothing to its disks in ${args.timeout_s} s`,
  }[found];
  const not_recorded = await openSeries(world, args, ctx)
    .then((series) =>
      record(world, series, args.id, {
        time: env.wall_s(),
        booted: true,
        error,
      }),
    )
    .then(
      () => null,
      (failure: Error) => failure.message,
    );
  if (error !== null) throw new Error(error);
  return { not_recorded };
};
