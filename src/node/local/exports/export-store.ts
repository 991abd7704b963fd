/**
 * Node actions of the node that stores an export. They complete or discard an export, and describe an export
 * that Skein or Ganeti has written. An export has one file (dump) for each disk, which is either a raw image
 * or the output of an OS definition's export script.
 */

import { join } from 'node:path';
import { doubtOfExport } from '../../../config/copies/doubt-marks.ts';
import { exportRefusal } from '../../../config/copies/stored-copies.ts';
import {
  config_file,
  isScriptDump,
  readExportConfig,
  writeExportConfig,
} from '../../../ganeti/export-config.ts';
import { ConfigError } from '../../../ganeti/ini.ts';
import { hasExportVerbs } from '../../../ops/opcodes/backup/export-plan.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import type { InstanceBackup } from '../../../ops/verbs/export-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { backupOf } from './backup.ts';
import { backupOfConfig, configOf } from './export-description.ts';

export const discardExport: Actions['export.discard'] = async ({ drivers }, { name }) => {
  await drivers.backup.giveUp(name);
  return null;
};

export const completeExport: Actions['export.complete'] = async (world, args) => {
  const { name, time, by_script, dump_bytes, doubt, replace_good = false } = args;
  const { backup: store } = world.drivers;
  const instance = instanceOf(world, args.instance);
  const raw = { ...backupOf(world.state, instance, time), ...(doubt && { doubt }) };
  const scripted = raw.disks.map((disk, at) => (disk.role ? disk : { ...disk, dump_bytes: dump_bytes[at]! }));
  // Use version 2, because releases that know only version 1 would mistake the dumps of a script for raw
  // images.
  const backup: InstanceBackup = by_script ? { ...raw, version: 2, disks: scripted } : raw;
  const description = JSON.stringify(backup, null, 2);
  // The export may be complete already, if the agent crashed at the end of this step and the step is being
  // repeated.
  if ((await store.describe(name)) !== description) {
    for (const [at, { uuid }] of backup.disks.entries())
      if ((await store.dumpSize(String(store.imageOf(name, uuid, false)[1]))) !== dump_bytes[at])
        throw new Error(`the dump of disk ${at} is incomplete`);
    if (doubt && (await store.list()).includes(name)) {
      const refused = exportRefusal(name, doubtOfExport(await store.doubts?.(), name), doubt, replace_good);
      if (refused !== null) throw new Error(refused);
    }
    await store.complete(
      name,
      description,
      writeExportConfig(configOf(world.state, instance, backup, by_script)),
    );
  }
  return { dir: store.directoryOf(name) };
};

interface Found {
  readonly backup: InstanceBackup;
  /** For each disk, whether its dump is the output of an export script. */
  readonly by_script: readonly boolean[];
  readonly is_ganetis: boolean;
}

async function readDirectory({ drivers, state }: ActionWorld, dir: string): Promise<Found | null> {
  const own = await drivers.backup.readText(join(dir, 'instance.json'));
  if (own !== null) {
    const backup = JSON.parse(own) as InstanceBackup;
    if (backup.version !== 1 && backup.version !== 2)
      throw new Error(`the backup in ${dir} has version ${backup.version}: expected 1 or 2`);
    if (!backup.disks.every(({ uuid }) => /^[\w-]+$/.test(uuid)))
      throw new Error(`the backup in ${dir} names a file outside that directory`);
    return { backup, by_script: backup.disks.map((disk) => 'dump_bytes' in disk), is_ganetis: false };
  }
  const path = join(dir, config_file);
  const text = await drivers.backup.readText(path);
  if (text === null) return null;
  try {
    const config = readExportConfig(text);
    const by_script = config.disks.map((disk) => isScriptDump(config.os, disk));
    return { backup: backupOfConfig(config, clusterOf(state)), by_script, is_ganetis: true };
  } catch (error) {
    throw error instanceof ConfigError ? new Error(`cannot read ${path}: ${error.message}`) : error;
  }
}

/**
 * Adds the path and size of each dump to the description, and throws if a dump is truncated. Ganeti does not
 * record the size of a script's dump, so that size cannot be checked.
 */
async function withDumps(world: ActionWorld, dir: string, found: Found): Promise<InstanceBackup> {
  const disks: InstanceBackup['disks'][number][] = [];
  for (const [at, disk] of found.backup.disks.entries()) {
    const path = join(dir, disk.uuid);
    const by_script = found.by_script[at]!;
    const size_bytes = await world.drivers.backup.dumpSize(path);
    if (size_bytes === null) throw new Error(`${path} is missing, or is not a regular file`);
    const least = by_script ? (disk.dump_bytes ?? 0) : disk.size * bytes_per_mib;
    if (size_bytes < least) throw new Error(`${path} is incomplete: it has ${size_bytes} of ${least} bytes`);
    // Ganeti's ovfconverter rounds the size of a disk down.
    const size = Math.max(1, by_script ? disk.size : Math.ceil(size_bytes / bytes_per_mib));
    disks.push({ ...disk, size, dump: { path, size_bytes, by_script } });
  }
  return { ...found.backup, disks };
}

export const describeBackup: Actions['backup.describe'] = async (world, { name, path }, ctx) => {
  const { backup: store } = world.drivers;
  // `describe` is called for its side effect: it recovers an export whose replacement was interrupted.
  if (path === undefined) await store.describe(name);
  const dir = path ?? store.directoryOf(name);
  const found = await readDirectory(world, dir);
  // Scripts that were written for Ganeti pass a path in Ganeti's export directory. If nothing is there, look
  // for an export with the same name instead.
  if (found === null) return path === undefined ? null : await describeBackup(world, { name }, ctx);
  const files = { dir, images: found.backup.disks.map(({ uuid }) => join(dir, uuid)) };
  if (hasExportVerbs(world.state)) return { ...(await withDumps(world, dir, found)), files };
  if (found.is_ganetis || found.backup.version !== 1)
    throw new Error(`importing ${dir} needs feature level 3; run skein cluster upgrade`);
  return { ...found.backup, files };
};
