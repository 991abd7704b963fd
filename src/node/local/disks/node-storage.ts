/**
 * Inspects this node's storage directories for `cluster verify`. A directory that hangs or fails is reported
 * as a problem, and does not abort the report.
 */

import { basename, join } from 'node:path';
import { poolKey, sharedPoolKey, storageDirsOf } from '../../../config/cluster/storage-dirs.ts';
import { presentAndFormerDisks } from '../../../config/copies/former-disks.ts';
import { sharedPoolTemplates, templateOf, volumePath } from '../../../config/disk-templates.ts';
import { asideVolumes } from '../../../config/disks/aside-replicas.ts';
import { needsMarker } from '../../../config/storage/markers.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import { volumesOfJobs } from '../../../config/storage/pool-contents.ts';
import { isOnNode, poolOnNode } from '../../../config/storage/pools.ts';
import { probe_file_prefix } from '../../../drivers/health/types.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import type { NodeVerifyReport, StorageReport } from '../../../ops/verbs/host-verbs.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { seesVolume } from '../../base/host/pool-guard.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { driverOfPool, spaceOfPool } from '../guests/pools.ts';
import { measurePool } from '../pools/measure-pool.ts';
import { sweepTestFiles } from './test-files.ts';
import { lookAtVolumeGroups } from './volume-groups.ts';

/**
 * The name of the RPC method that asks another node whether it sees a temporary marker file in the shared
 * directory. This tests that the directory is really shared.
 */
export const marker_method = 'storage.has-marker';
const max_peers_asked = 2;

export function hasMarker({ state, measures }: ActionWorld, name: string, pool?: string): Promise<boolean> {
  const cluster = state.get('cluster', 'cluster');
  const directory =
    (pool
      ? cluster?.storage_pools?.find((each) => each.name === pool)?.location
      : cluster?.shared_file_storage_dir) ?? '';
  if (measures.storage === undefined || directory === '')
    throw new Error('no shared storage directory is configured');
  return measures.storage.hasMarker(directory, name);
}

/**
 * Returns the UUIDs of the other usable hosts of this node's group, in the order of their Raft member IDs and
 * starting after this node. If each host sees the files of the next, all of them share the directory. That
 * order is used because neighbours in it always have a network connection to each other.
 */
function peersOf({ state, node_uuid }: ActionWorld): readonly string[] {
  const { group, member = 0 } = state.get('nodes', node_uuid) ?? {};
  const peers = state
    .list('nodes')
    .filter((node) => node.group === group && node.vm_capable && !node.offline && node.health === 'member')
    .sort((a, b) => a.member - b.member);
  return [
    ...peers.filter((node) => node.member > member),
    ...peers.filter((node) => node.member < member),
  ].map(({ uuid }) => uuid);
}

/**
 * Returns the UUID of a node that does not see a marker file that this node writes. Returns undefined if the
 * node that was asked sees the file, or if no node could answer.
 */
async function notSharedWith(world: ActionWorld, directory: string): Promise<string | undefined> {
  const pool = clusterOf(world.state).storage_pools?.find(({ location }) => location === directory);
  const peers = peersOf(world)
    .filter((peer) => !pool || isOnNode(pool, peer))
    .slice(0, max_peers_asked);
  if (peers.length === 0) return undefined;
  const asked = world.measures.storage?.withMarker(directory, async (name) => {
    for (const peer of peers) {
      // Errors are ignored: an older agent does not have this method, and a node whose share hangs reports
      // that itself.
      const seen = await world
        .ask(peer, marker_method, { name, ...(pool && { pool: pool.name }) })
        .catch(() => null);
      if (seen !== null) return seen ? undefined : peer;
    }
    return undefined;
  });
  // The marker cannot be written to a full directory. That problem is reported separately.
  return asked?.catch(() => undefined);
}

/**
 * Returns why this node's storage directory for the disk template must not get new disks. Returns null if the
 * directory is usable, or if the template has no directory.
 */
export async function directoryProblem(world: ActionWorld, template: string): Promise<string | null> {
  const { pool } = templateOf(template);
  const directory = storageDirsOf(world.state, world.node_uuid).find(
    ({ shared }) => pool === (shared ? 'shared-dir' : 'file-dir'),
  );
  if (directory === undefined) return null;
  const problem = await world.measures.storage?.problemOf(directory.path);
  if (problem) return `the ${directory.label} ${problem.text}`;
  const peer = directory.shared ? await notSharedWith(world, directory.path) : undefined;
  if (peer === undefined) return null;
  return `the ${directory.label} is not shared with ${world.state.get('nodes', peer)?.name ?? peer}: mount the same share on both nodes`;
}

/**
 * Returns the instances on other nodes of the group whose shared disk files this node cannot see. They could
 * not fail over to this node.
 */
async function unseenInstances(
  world: ActionWorld,
  directory: string,
  files: readonly string[],
): Promise<readonly string[]> {
  const { state, node_uuid } = world;
  const group = state.get('nodes', node_uuid)?.group;
  const listed = new Set(files);
  const unseen: string[] = [];
  for (const instance of state.list('instances')) {
    const { disk_template, owner, forthcoming } = instance;
    if (templateOf(disk_template).pool !== 'shared-dir' || forthcoming || owner.node === node_uuid) continue;
    if (state.get('nodes', owner.node)?.group !== group) continue;
    for (const spec of diskSpecs(state, instance)) {
      if (poolOnNode(state, { ...spec, dev_type: disk_template }, node_uuid)?.location !== directory)
        continue;
      // A disk that is not in the listing is checked directly, because it may have been created after the
      // listing.
      if (listed.has(String(spec.logical_id[1]))) continue;
      if (await seesVolume(storageOf(world.drivers, disk_template), spec)) continue;
      unseen.push(instance.name);
      break;
    }
  }
  return unseen;
}

export interface DirectoriesReport extends Pick<NodeVerifyReport, 'orphan_files' | 'free_mib'> {
  readonly storage: Readonly<Record<string, StorageReport>>;
}

export async function lookAtDirectories(world: ActionWorld): Promise<DirectoriesReport> {
  const { state, measures } = world;
  const of_earlier_jobs = volumesOfJobs(state);
  const known_paths = new Set(
    [
      ...presentAndFormerDisks(state),
      ...state.list('snapshots').flatMap(({ volumes }) => volumes),
      ...state.list('aside_replicas').flatMap(asideVolumes),
    ].map((volume) => volumePath(volume.dev_type, volume.logical_id)),
  );
  const targets = state.list('backup_targets').map(({ location }) => join(location, '/'));
  const isKnown = (file: string): boolean =>
    known_paths.has(file) ||
    basename(file).startsWith(probe_file_prefix) ||
    targets.some((directory) => file.startsWith(directory));
  const orphan_files: string[] = [];
  const free_mib: Record<string, number> = {};
  const storage: Record<string, StorageReport> = {};
  for (const { path, shared } of storageDirsOf(state, world.node_uuid)) {
    // Start with 0 MiB free, which is the only way in which a leader that runs an earlier release recognizes
    // a directory that does not work.
    free_mib[path] = 0;
    const problem = measures.storage && (await measures.storage.problemOf(path));
    if (problem) {
      storage[path] = { problem };
      continue;
    }
    try {
      free_mib[path] = (await spaceOfPool(world, path)).free_mib;
      const files = (await driverOfPool(world, path)?.list(path)) ?? [];
      for (const file of files) if (!isKnown(file)) orphan_files.push(file);
      await sweepTestFiles(world, path, files);
      if (!shared || measures.storage === undefined) continue;
      const not_shared_with = await notSharedWith(world, path);
      const unseen = await unseenInstances(world, path, files);
      storage[path] = {
        ...(not_shared_with !== undefined && { not_shared_with }),
        ...(unseen.length > 0 && { unseen: { count: unseen.length, first: unseen.slice(0, 3) } }),
      };
    } catch (error) {
      storage[path] = { problem: { kind: 'fails', text: `cannot be read: ${(error as Error).message}` } };
    }
  }
  const cluster = state.get('cluster', 'cluster');
  const has_guests = state.get('nodes', world.node_uuid)?.vm_capable;
  for (const template of cluster && has_guests ? sharedPoolTemplates(cluster) : []) {
    const [usage] = await storageOf(world.drivers, template).pools();
    if (usage?.problem !== undefined)
      storage[sharedPoolKey(template)] = { problem: { kind: 'fails', text: usage.problem } };
  }
  const groups = await lookAtVolumeGroups(world);
  const reported = { ...storage, ...groups.storage };
  const pools = nodePools(state, world.node_uuid).filter(
    (pool) => needsMarker(state, pool, world.node_uuid) && !reported[pool.location]?.problem,
  );
  for (const pool of pools) {
    const { problem } = await measurePool(world, pool, false);
    if (problem) reported[poolKey(pool.name)] = { problem: { kind: 'fails', text: problem } };
  }
  // A job may have begun or ended during the listing.
  const in_use = [...of_earlier_jobs, ...volumesOfJobs(state)];
  return {
    orphan_files: [...orphan_files, ...groups.orphans].filter(
      (path) => !in_use.some((uuid) => path.includes(uuid)),
    ),
    free_mib,
    storage: reported,
  };
}
