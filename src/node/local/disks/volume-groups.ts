/**
 * Node actions for the LVM logical volumes, physical volumes and volume groups of this node, and the LVM part
 * of the report for `cluster verify`.
 */

import { volumeGroupOf } from '../../../config/cluster/storage-dirs.ts';
import { presentAndFormerDisks } from '../../../config/copies/former-disks.ts';
import { isLocal, templateOf } from '../../../config/disk-templates.ts';
import { asideVolumes } from '../../../config/disks/aside-replicas.ts';
import { reservedBy } from '../../../config/disks/reserved-volumes.ts';
import { isDiskVolumeName, volumeOwners } from '../../../config/disks/volume-owners.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import type { LvmReport, VolumeManager } from '../../../drivers/storage/lvm/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import type { StorageReport } from '../../../ops/verbs/host-verbs.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { volumeManagerOf } from '../guests/pools.ts';
import { specOf } from './disk.ts';

function managerOf(world: ActionWorld): VolumeManager {
  const manager = volumeManagerOf(world);
  if (manager === undefined) throw new DriverError('unsupported', 'this node does not support LVM');
  return manager;
}

export const reportLvm: Actions['lvm.report'] = (world) => managerOf(world).read();

export const setAllocatable: Actions['lvm.allocatable'] = async (world, { device, allocatable }) => {
  await managerOf(world).setAllocatable(device, allocatable);
  return null;
};

export const repairGroup: Actions['lvm.repair'] = async (world, { group, may_delete }) => {
  await managerOf(world).removeMissing(group, may_delete);
  return null;
};

export const tagDisk: Actions['disk.tag'] = async (world, { disk }) => {
  const { spec, template } = specOf(world, disk);
  await storageOf(world.drivers, template).tag?.(spec);
  return null;
};

/** Returns the sizes in MiB that the disks would get on this node. All disks must have the same template. */
export async function sizesHere(
  { drivers }: ActionWorld,
  disks: readonly PlacedDisk[],
  round: boolean,
): Promise<readonly number[]> {
  const specs = disks.map(({ spec }) => spec);
  const sizes = disks[0] && (await storageOf(drivers, disks[0].template).fit?.(specs, round));
  return sizes ?? specs.map(({ size }) => size);
}

export const fitDisks: Actions['disk.fit'] = async (world, { disks }) => {
  try {
    return { sizes_mib: await sizesHere(world, disks, true) };
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    return { problem: error.hint === '' ? error.message : `${error.message} (${error.hint})` };
  }
};

/**
 * Returns the paths of logical volumes that belong to no disk or snapshot. In the cluster's volume group
 * every unknown volume counts, as in Ganeti. Other volume groups may mostly hold the host's own volumes, so
 * only those that are named like disks count there.
 */
function orphansIn({ state }: ActionWorld, { groups }: LvmReport, cluster_group: string): readonly string[] {
  const aside = state.list('aside_replicas').map((record) => ({ ...record, volumes: asideVolumes(record) }));
  const ownerOf = volumeOwners(presentAndFormerDisks(state), [...state.list('snapshots'), ...aside]);
  const isReserved = reservedBy(state.get('cluster', 'cluster')?.reserved_lvs);
  return groups.flatMap(({ name: group, volumes }) =>
    volumes
      .filter(({ name, pool }) => (group === cluster_group ? pool === undefined : isDiskVolumeName(name)))
      .filter(({ name }) => ownerOf(group, name) === undefined && !isReserved(`${group}/${name}`))
      .map(({ name }) => `/dev/${group}/${name}`),
  );
}

export interface VolumeGroupsReport {
  readonly orphans: readonly string[];
  /** The report for each volume group, by name. */
  readonly storage: Readonly<Record<string, StorageReport>>;
}

export async function lookAtVolumeGroups(world: ActionWorld): Promise<VolumeGroupsReport> {
  const name = volumeGroupOf(world.state, world.node_uuid);
  const manager = volumeManagerOf(world);
  const has_pools = nodePools(world.state, world.node_uuid).some(
    ({ kind }) => pool_kinds[kind].serves === 'volume-group',
  );
  if ((name === undefined && !has_pools) || manager === undefined) return { orphans: [], storage: {} };
  const report = await manager.read().catch((error: Error) => error);
  // The check of each named pool reports one that cannot be read.
  if (name === undefined)
    return { orphans: report instanceof Error ? [] : orphansIn(world, report, ''), storage: {} };
  if (report instanceof Error) {
    // Report the other volume groups that hold disks as failed too, so that their disks are not inspected.
    const others = world.state
      .list('disks')
      .filter(({ dev_type }) => templateOf(dev_type).pool === 'volume-group' && isLocal(dev_type))
      .map(({ logical_id }) => String(logical_id[0]));
    const problem = { kind: 'fails', text: `cannot be read: ${report.message}` } as const;
    return { orphans: [], storage: Object.fromEntries([name, ...others].map((each) => [each, { problem }])) };
  }
  const sizes = report.groups.find((group) => group.name === name)?.physical.map(({ size_mib }) => size_mib);
  const found: StorageReport = sizes
    ? { physical_mib: { least: Math.min(...sizes), most: Math.max(...sizes) } }
    : { problem: { kind: 'fails', text: `does not exist; create it: vgcreate ${name} DEVICE` } };
  return {
    orphans: orphansIn(world, report, name),
    storage: { [name]: { ...found, findings: manager.findings(report) } },
  };
}
