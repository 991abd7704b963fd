/**
 * Finds out whether this node has the same shared storage directory as its neighbours, by writing a marker
 * file and asking whether they see it. The test is needed because a share that is not mounted leaves an empty
 * directory that can be written. A share that hangs or cannot be written is reported by
 * guests/storage-watch.ts. Named pools need no such test, because they always have their markers.
 */

import { templateOf } from '../../../../config/disk-templates.ts';
import { volumeSpec } from '../../../../config/disks/volume.ts';
import { cluster_key } from '../../../../config/keys.ts';
import type { Disk, Instance, Node } from '../../../../config/model.ts';
import { poolOnNode } from '../../../../config/storage/pools.ts';
import type { StorageProbe } from '../../../../drivers/health/types.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import { createQueue } from '../../../../runtime/turns.ts';
import { within } from '../../../../runtime/within.ts';
import { storageOf } from '../../../base/host/drivers.ts';
import { seesVolume } from '../../../base/host/pool-guard.ts';
import { marker_method } from '../../disks/node-storage.ts';
import type { Probe, ProbeWorld } from '../probe.ts';
import { ask_timeout_ms, every_ms } from './path-world.ts';
import { groupRing } from './peers.ts';

type World = Pick<ProbeWorld, 'env' | 'state' | 'node_uuid' | 'ask' | 'measures' | 'drivers'>;

const timeout_ms = 20_000;

/**
 * Returns a disk of the node's group in the cluster's shared directory. Instances of failed nodes
 * count too, because it is their guests that need the share on this node.
 */
function firstSharedDisk({ state }: World, self: Node): Disk | undefined {
  const others = state.list('nodes').filter(({ uuid, group }) => group === self.group && uuid !== self.uuid);
  const isShared = ({ disk_template, forthcoming, disks }: Instance): boolean =>
    !forthcoming && disks.length > 0 && templateOf(disk_template).pool === 'shared-dir';
  return [...others, self]
    .flatMap(({ uuid }) => state.find('instances', `owner ${uuid}`))
    .filter(isShared)
    .values()
    .flatMap(({ disks }) => disks.flatMap((uuid) => state.get('disks', uuid) ?? []))
    .find((disk) => poolOnNode(state, disk, self.uuid)?.origin !== 'named');
}

/**
 * Asks up to two neighbours whether they see the marker file. The second is asked only if the first does not
 * see it.
 */
async function askNeighbours(
  world: World,
  ring: readonly Node[],
  name: string,
): Promise<{ blind: Node[]; is_seen: boolean }> {
  const blind: Node[] = [];
  for (const peer of ring.slice(0, 2)) {
    const is_seen = await world.ask(peer.uuid, marker_method, { name }, ask_timeout_ms).catch(() => null);
    if (is_seen) return { blind, is_seen };
    if (is_seen === false) blind.push(peer);
  }
  return { blind, is_seen: false };
}

async function compare(
  world: World,
  storage: StorageProbe,
  last: readonly HostProblem[],
): Promise<readonly HostProblem[]> {
  const { state, node_uuid, drivers } = world;
  const self = state.get('nodes', node_uuid);
  const directory = state.get('cluster', cluster_key)?.shared_file_storage_dir ?? '';
  const ring = self && directory !== '' ? groupRing(state, self) : [];
  const disk = self && ring.length > 0 ? firstSharedDisk(world, self) : undefined;
  if (disk === undefined) return [];
  const { blind, is_seen } = await storage.withMarker(directory, (name) => askNeighbours(world, ring, name));
  if (blind.length === 0) return is_seen ? [] : last;
  const exists = await seesVolume(storageOf(drivers, disk.dev_type), volumeSpec(disk, '', 0));
  // This node sees the disks, and one neighbour sees the marker. So the other neighbour is at fault, and
  // reports that itself.
  if (exists && is_seen) return [];
  const names = blind.map(({ name }) => name).join(' and ');
  return [
    {
      id: 'shared-directory',
      kind: 'path-failing',
      severity: 'critical',
      text: `has a shared storage directory ${directory} that is not shared with ${names}${exists ? '' : ', and the shared disks are missing in it'}`,
      remedy: `Mount the same share at ${directory} on ${exists ? 'all these nodes' : 'this node'}.`,
      // `avoid` makes failovers prefer other nodes. Keep an earlier mark, because the failure of one
      // neighbour must not clear it just when a failover chooses its destination.
      ...((!exists || blind.length > 1 || last[0]?.avoid) && { avoid: true }),
      has_verify_check: true,
    },
  ];
}

export function createShareProbe(world: World): Probe | null {
  const { storage } = world.measures;
  if (storage === undefined) return null;
  const comparisons = createQueue();
  let last: readonly HostProblem[] = [];
  return {
    name: 'shared directories',
    every_ms,
    async run() {
      if (comparisons.size() > 0) return last;
      const compared = comparisons.take(() => compare(world, storage, last));
      last = await within(world.env.after, compared, timeout_ms, 'comparing the shared directory').catch(
        () => last,
      );
      return last;
    },
  };
}
