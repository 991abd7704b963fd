/** Inspects this host's storage and setup, for `cluster verify` and in the background. */

import { join } from 'node:path';
import { poolKey, sharedPoolKey } from '../../../config/cluster/storage-dirs.ts';
import { poolOf, usesProviders, volumePath } from '../../../config/disk-templates.ts';
import { diskLabel } from '../../../config/disks/apply-detached.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { known_levels } from '../../../config/levels.ts';
import { volumesOfJobs } from '../../../config/storage/pool-contents.ts';
import { poolOnNode } from '../../../config/storage/pools.ts';
import type { Bridges } from '../../../drivers/network/types.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import type { SetupFindings, StorageFindings } from '../../../ops/host-inspection.ts';
import type { NodeVerifyReport } from '../../../ops/verbs/host-verbs.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { lookAtDirectories } from '../disks/node-storage.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { defaultHypervisor, hostAccelerator, hostResources } from '../guests/host-resources.ts';
import { lacksOf } from './lacks.ts';

/**
 * Returns an error handler that reports a disk as missing if its storage directory does not exist, so that
 * the error does not abort the whole report.
 */
const absent =
  (template: string, { logical_id }: Pick<DiskSpec, 'logical_id'>) =>
  (error: unknown) => {
    const path = volumePath(template, logical_id);
    // This storage has no directory that a cluster parameter configures, so the report has no entry for a
    // directory that could show the error. Report the error with each disk instead.
    if (error instanceof DriverError && poolOf(template)?.setting === undefined)
      return { exists: false, path: `${path} (${error.message})`, is_unknown: true };
    if (!(error instanceof DriverError && error.code === 'not-found')) throw error;
    return { exists: false, path };
  };

/** @param is_requested Whether an administrator has asked for this inspection. */
export async function inspectStorage(world: ActionWorld, is_requested: boolean): Promise<StorageFindings> {
  const of_earlier_jobs = volumesOfJobs(world.state);
  const { orphan_files, free_mib, storage } = await lookAtDirectories(world);
  // A directory that does not work is reported once, not with each of its disks.
  const broken = Object.keys(storage).filter(
    (path) => (storage[path]?.problem?.kind ?? 'missing') !== 'missing',
  );
  const inBroken = ({ logical_id, params = {} }: Pick<DiskSpec, 'logical_id' | 'params'>, template: string) =>
    broken.includes(
      poolKey(
        poolOnNode(world.state, { dev_type: template, logical_id, params }, world.node_uuid)?.name ?? '',
      ),
    ) ||
    broken.includes(sharedPoolKey(template)) ||
    broken.some((path) => path === logical_id[0] || String(logical_id[1]).startsWith(join(path, '/')));
  const missing: { uuid: string; instance: string; disk: string; path: string; is_unknown?: true }[] = [];
  for (const instance of world.state.find('instances', `owner ${world.node_uuid}`)) {
    // Looking for the volume of an external storage provider attaches it, which only `cluster verify` may do.
    if (instance.forthcoming || (!is_requested && usesProviders(instance.disk_template))) continue;
    for (const spec of diskSpecs(world.state, instance)) {
      if (inBroken(spec, instance.disk_template)) continue;
      const info = await storageOf(world.drivers, instance.disk_template)
        .info(spec)
        .catch(absent(instance.disk_template, spec));
      if (!info.exists)
        missing.push({
          uuid: spec.uuid,
          instance: instance.name,
          disk: `disk/${spec.index}`,
          path: info.path,
          ...('is_unknown' in info && { is_unknown: true }),
        });
    }
  }
  const missing_detached: { disk: string; path: string }[] = [];
  // A detached disk on shared storage may be attached on any node that runs guests, so all those nodes check
  // it.
  const has_guests = world.state.get('nodes', world.node_uuid)?.vm_capable;
  for (const disk of world.state.list('disks')) {
    const node = disk.detached?.node;
    if (node === null ? !has_guests : node !== world.node_uuid) continue;
    // Skip the volumes of external storage providers, because checking whether such a volume exists would
    // attach it to every node.
    if (inBroken(disk, disk.dev_type) || usesProviders(disk.dev_type)) continue;
    const { exists, path } = await storageOf(world.drivers, disk.dev_type)
      .info(volumeSpec(disk, '', 0))
      .catch(absent(disk.dev_type, disk));
    if (!exists) missing_detached.push({ disk: diskLabel(disk), path });
  }
  // A job may be creating, moving or deleting the volume, and may have begun or ended in the meantime.
  const in_use = new Set([...of_earlier_jobs, ...volumesOfJobs(world.state)]);
  return {
    orphan_files,
    missing_disks: missing
      .filter(({ uuid }) => !in_use.has(uuid) && world.state.get('disks', uuid) !== undefined)
      .map(({ uuid: _uuid, ...disk }) => disk),
    ...(missing_detached.length > 0 && { missing_detached }),
    free_mib,
    storage,
  };
}

/** @param listed The bridges, if they have just been listed. */
export async function inspectSetup(world: ActionWorld, listed?: Bridges): Promise<SetupFindings> {
  const certificate = await world.certificate();
  const master_ip_problem = await world.masterIpProblem?.();
  const address_problems = (await world.addressProblems?.()) ?? [];
  const hypervisors: Record<string, { available: boolean; reason: string }> = {};
  // Only enabled hypervisors are asked for their capabilities, because that check may start a trial guest.
  for (const name of world.state.get('cluster', 'cluster')?.enabled_hypervisors ?? []) {
    const able = await world.drivers.hypervisors.get(name)?.capabilities();
    if (able) hypervisors[name] = { available: able.available, reason: able.reason };
  }
  const lacks = await lacksOf(world, listed);
  await world.prepareHash?.();
  return {
    lacks,
    hypervisors,
    state_hash_at: world.hash(),
    ...(world.outdated_keeper === true && { outdated_keeper: true }),
    ...(address_problems.length > 0 && { address_problems }),
    ...(certificate && { certificate }),
    ...(master_ip_problem && { master_ip_problem }),
  };
}

async function listGuests({ drivers }: ActionWorld): Promise<NodeVerifyReport['guests']> {
  const guests = [];
  for (const driver of drivers.hypervisors.values())
    for (const { name, uuid, epoch, state, full_disks, halt, accel } of await driver.list())
      guests.push({
        name,
        uuid,
        epoch,
        state,
        ...(accel && { accel }),
        ...(halt && { halt }),
        ...(full_disks === undefined ? {} : { full_disks }),
      });
  return guests;
}

/** Repeats all checks of this host. The results also replace those of the background. */
export async function verifyNode(world: ActionWorld): Promise<NodeVerifyReport> {
  const bridged = world.drivers.network.get('bridged');
  const earlier = bridged?.lastBridges?.();
  const probes = await world.probeNow?.();
  // If the probes have just listed the bridges, the report does not list them again.
  const listed = bridged?.lastBridges?.();
  const storage = await inspectStorage(world, true);
  const setup = await inspectSetup(world, listed === earlier ? undefined : listed);
  const guests = await listGuests(world);
  const accelerator = hostAccelerator(world.drivers.hypervisors);
  const resources = await hostResources(world.drivers.hypervisors, defaultHypervisor(world.state));
  world.noteInspection?.(storage, setup);
  return {
    ...storage,
    ...setup,
    guests,
    ...(accelerator && { accelerator }),
    applied_index: world.state.index,
    version: world.version,
    ...(world.copies?.().length ? { copies: world.copies() } : {}),
    levels: world.env.levels ?? known_levels,
    wall_time: world.env.wall_s(),
    // The key `memory` is the host's free memory. The other keys are storage directories.
    free_mib: { memory: resources.free_memory_mib, ...storage.free_mib },
    ...(probes && { probes }),
  };
}
