/**
 * Copies the volumes of a snapshot from another node. Ranges that are equal already, such as holes, are not
 * sent.
 */

import type { StateView } from '../../../config/api.ts';
import type { Snapshot } from '../../../config/model.ts';
import { mapVolume } from '../../../drivers/storage/copy/volume-sides.ts';
import { needReserve } from '../../../drivers/storage/space-reserve.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { isReachable, nodeName } from '../../../ops/opcodes/snapshot/snapshot-lookup.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { findOpenStep } from '../../base/steps/open-step.ts';
import type { ActionContext, Actions, ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import { copying } from '../disks/copy-control.ts';
import { catchUpToJudge, copyDiskHere, type PeerDisk, readRange } from '../disks/disk-copy.ts';
import { answerMap, peerMap } from '../disks/peer-map.ts';
import { unlessStalled } from './unless-stalled.ts';
import {
  type HostVolume,
  hostVolumes,
  missingVolume,
  snapshotOf,
  type VolumeDeps,
  writeOrRemove,
} from './volumes.ts';

const read_method = 'snapshot.read';
const holes_method = 'snapshot.holes';
const create_limit_ms = 15_000;
/** The time that a copy may go without progress. It is enough for a busy disk to sync 128 MiB. */
const write_limit_ms = 60_000;
/** The extra time allowed for creating a logical volume, which is zeroed without any progress report. */
const zeroing_ms_per_mib = 50;

/**
 * Wraps a step's context so that its next progress report fails the step if the primary node of the
 * snapshot's instance goes down. The job holds that instance's lock, and the failover must not wait for a
 * long copy between other nodes.
 */
export function yieldingToFailover(
  { state }: ActionWorld,
  { instance }: Snapshot,
  ctx: ActionContext,
): ActionContext {
  const node = state.get('instances', instance)?.owner.node ?? '';
  if (!isReachable(state, node)) return ctx;
  return {
    signal: ctx.signal,
    progress(progress) {
      if (!isReachable(state, node))
        throw new Error(`the primary node ${nodeName(state, node)} went down, and the failover comes first`);
      ctx.progress(progress);
    },
  };
}

/**
 * Copies the snapshot's volume at `index` from the node `from` to `target`, which must have the volume's
 * size.
 * @param keeps_reserve Whether the copy must fail before it fills a file system (space-reserve.ts).
 */
export async function fetchVolume(
  world: ActionWorld,
  { snapshot, from, index }: { readonly snapshot: string; readonly from: string; readonly index: number },
  storage: StorageDriver,
  target: DiskSpec,
  ctx: ActionContext,
  keeps_reserve = false,
): Promise<void> {
  const name = nodeName(world.state, from);
  const access = await storage.activate(target, 'exclusive');
  const source: PeerDisk = {
    map: peerMap((question) => world.ask(from, holes_method, { snapshot, index, ...question })),
    ask(range) {
      // Do not retry a node that is down, because the job holds the instance's lock, which a failover needs.
      if (!isReachable(world.state, from)) throw new Error(`node ${name} is down`);
      return world.ask(from, read_method, { ...range, snapshot, index });
    },
  };
  const text = `copying disk ${index} of the snapshot from ${name}`;
  await copyDiskHere(
    world.env,
    source,
    { storage, disk: target },
    {
      ...copying(world, ctx, text, target.size * bytes_per_mib),
      beforeWrite:
        keeps_reserve && access.kind === 'file' ? (bytes) => needReserve(access.path, bytes) : undefined,
    },
  );
}

export const copySnapshot: Actions['snapshot.copy'] = (world, { optional, ...args }, step) =>
  optional
    ? unlessStalled(world.env, step, (ctx, allow) => copyVolumes(world, args, ctx, allow))
    : copyVolumes(world, args, step, () => undefined);

function copyVolumes(
  world: ActionWorld,
  args: { readonly snapshot: string; readonly from: string },
  ctx: ActionContext,
  allow: (limit_ms: number) => void,
): Promise<null> {
  const snapshot = snapshotOf(world, args.snapshot);
  const yielding = yieldingToFailover(world, snapshot, ctx);
  return writeOrRemove(world, snapshot, ctx.signal, async () => {
    for (const [index, { storage, snapshot: volume }] of hostVolumes(world, snapshot).entries()) {
      const is_file = String(volume.logical_id[1]).startsWith('/');
      allow(is_file ? create_limit_ms : write_limit_ms + volume.size * zeroing_ms_per_mib);
      await storage.create(volume);
      allow(write_limit_ms);
      await fetchVolume(world, { ...args, index }, storage, volume, yielding, true);
    }
    return null;
  });
}

export const findSnapshot: Actions['snapshot.find'] = async (world, args) => {
  const snapshot = snapshotOf(world, args.snapshot);
  for (const volume of hostVolumes(world, snapshot)) {
    const missing = await missingVolume(snapshot, volume);
    if (missing !== null) return { missing };
  }
  return { missing: null };
};

/**
 * Serves reads of snapshot volumes, but only to a node on which a job is currently copying or restoring that
 * snapshot from this node.
 */
export function serveSnapshotReads(
  deps: VolumeDeps & {
    readonly state: StateView;
    readonly mesh: Pick<Mesh, 'handle'>;
    readonly node_uuid: string;
    catchUp(): Promise<void>;
  },
): void {
  const { state, mesh, node_uuid } = deps;
  async function volumeFor(member: number, snapshot: string, index: number): Promise<HostVolume> {
    const isAsked = (): boolean =>
      findOpenStep(
        state,
        member,
        ['snapshot.copy', 'snapshot.restore'],
        (args) => args.snapshot === snapshot && args.from === node_uuid,
      ) !== undefined;
    if (!isAsked()) await catchUpToJudge(deps.catchUp);
    const volume = isAsked() ? hostVolumes(deps, snapshotOf(deps, snapshot))[index] : undefined;
    if (volume === undefined)
      throw new Error(`member ${member} is not copying snapshot ${snapshot} from here`);
    return volume;
  }
  mesh.handle(holes_method, async (member, { snapshot, index, ...question }) => {
    const volume = await volumeFor(member, snapshot, index);
    await volume.storage.activate(volume.snapshot, 'exclusive');
    return answerMap(mapVolume(volume.storage, volume.snapshot), question);
  });
  mesh.handle(read_method, async (member, { snapshot, index, ...range }) => {
    const volume = await volumeFor(member, snapshot, index);
    return readRange(volume.storage, volume.snapshot, range).catch(async () => {
      // Activate the volume and retry, because a logical volume may be inactive after a reboot. Activating it
      // before every read would be slow.
      await volume.storage.activate(volume.snapshot, 'exclusive');
      return readRange(volume.storage, volume.snapshot, range);
    });
  });
}
