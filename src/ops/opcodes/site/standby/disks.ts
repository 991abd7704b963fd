/**
 * Changes the set of disks of a standby (the stopped copy of another cluster's instance) to match a recovery
 * point, which is a backup that the other cluster has sent. This cluster decides where and how the disks are
 * stored.
 */

import { type JobCommand, permitted } from '../../../../config/copies/permitted.ts';
import type { Permit } from '../../../../config/copies/rule.ts';
import { isLocal } from '../../../../config/disk-templates.ts';
import type { Detached } from '../../../../config/disks/apply-detached.ts';
import { volumeSpec } from '../../../../config/disks/volume.ts';
import { diskSerial } from '../../../../config/hypervisors/disk-serial.ts';
import { levelHas } from '../../../../config/levels.ts';
import { limits } from '../../../../config/limits.ts';
import type { Disk, Instance } from '../../../../config/model.ts';
import { paramsOfDisk } from '../../../../config/params.ts';
import { dependentSnapshot } from '../../../../config/snapshots/snapshots.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { wrongInput } from '../../../params.ts';
import type { InstanceBackup } from '../../../verbs/export-verbs.ts';
import { clusterOf, type InstanceFacts } from '../../common/lookup.ts';
import { withoutPlace } from '../../disk/copied-pool.ts';
import { announceRemoval, removeFormer } from '../../disk/former-disks.ts';
import { makeNewDisks, type NewDisk, placed } from '../../disk/new-disks.ts';
import { carriedParams } from '../../disk/own-params.ts';
import { inDiskOrder } from '../../disk/state-disks.ts';
import { diskHomeOf } from '../../disk/sub-directory.ts';
import { fitGrownDisk, fitNewDisks } from '../../disk/whole-volumes.ts';
import { type DiskRequest, planDisks, readDisk } from '../../instance/instance-spec.ts';
import { awaitDown } from '../../instance/need-down.ts';
import { standbyPools } from './pools.ts';

export interface DiskPlan {
  /** The disks in the order of the recovery point. Existing disks have their current sizes. */
  readonly disks: readonly NewDisk[];
  readonly sizes_mib: readonly number[];
  readonly second: string | null;
  readonly interrupted: boolean;
  /**
   * The disks that are detached instead of deleted, because a snapshot needs their volumes. Undefined if
   * there are none.
   */
  readonly detach?: readonly Detached[];
}

export function diskRequests(
  { disks }: InstanceBackup,
  pools: readonly (string | undefined)[],
): readonly DiskRequest[] {
  if (disks.length > limits.disks_per_instance || inDiskOrder(disks).some((disk, at) => disk !== disks[at]))
    throw wrongInput('the recovery point has too many disks, or has them in an invalid order');
  return disks.map(({ uuid, size, mode, name, role }, at) => ({
    ...readDisk({ size, mode, name }, at),
    ...(role && { role }),
    ...(pools[at] && { params: { pool: pools[at] } }),
    serial: diskSerial(uuid),
  }));
}

function kept(disk: Disk, { name, mode }: DiskRequest): NewDisk {
  const { uuid, dev_type, size, logical_id, iv_name, instance, params } = disk;
  return { uuid, dev_type, size, logical_id, iv_name, instance, name, mode, ...(params && { params }) };
}

/** Plans which disks the standby keeps, gets and loses. Call it inside `ctx.learn`. */
export function planStandbyDisks(
  ctx: RunContext,
  instance: Instance,
  site: string,
  settings: InstanceBackup,
): DiskPlan {
  const { state } = ctx;
  const { disk_template, owner } = instance;
  const present = instance.disks.map((uuid) => state.get('disks', uuid)!);
  const unused = new Set(present);
  const second = present[0]?.mirror?.nodes.find((node) => node !== owner.node) ?? null;
  const nodes = second === null ? null : [owner.node, second];
  const pools = standbyPools(state, site, settings, disk_template, nodes ?? [owner.node]);
  const requests = diskRequests(settings, pools);
  const may_detach = levelHas(clusterOf(state).feature_level, 'a snapshot of a removed disk');
  const holdsSnapshot = (disk: Disk): boolean =>
    may_detach && dependentSnapshot(state, instance.uuid, disk) !== undefined;
  // LVM does not grow a thick volume that has snapshots, so a new disk replaces it.
  const canGrow = (disk: Disk): boolean =>
    !holdsSnapshot(disk) ||
    !isLocal(disk.dev_type) ||
    Boolean(paramsOfDisk(state, disk, owner.node)['thin-pool']);
  const matches = requests.map(({ serial, role, size_mib }) => {
    const found = [...unused].find((disk) => diskSerial(disk.uuid) === serial && disk.role === role);
    if (found && size_mib > found.size && !canGrow(found)) return undefined;
    if (found) unused.delete(found);
    return found;
  });
  const params = present[0] ? carriedParams(present[0], disk_template) : {};
  const missing = requests
    .filter((_request, at) => !matches[at])
    .map((request) => ({
      ...request,
      params: request.params ? { ...withoutPlace(params), ...request.params } : params,
    }));
  const home = diskHomeOf(state, instance);
  const added = [...planDisks(state, owner.node, disk_template, home, missing, nodes, ctx.draw.uuid)];
  const detach = [...unused].filter(holdsSnapshot).map(({ uuid, mode }) => ({ uuid, name: null, mode }));
  return {
    ...(detach.length > 0 && { detach }),
    disks: matches.map((disk, at) => (disk ? kept(disk, requests[at]!) : added.shift()!)),
    sizes_mib: requests.map(({ size_mib }) => size_mib),
    second,
    interrupted: instance.overwritten_by !== undefined,
  };
}

export const keepsLayout = ({ disks }: Instance, plan: DiskPlan): boolean =>
  String(disks) === String(plan.disks.map(({ uuid }) => uuid));

/**
 * Grows the disks to the sizes in the point. Disks never shrink, so with an older point a disk may stay
 * larger than it was then.
 */
async function growDisks(
  ctx: RunContext,
  facts: InstanceFacts,
  plan: DiskPlan,
  nodes: readonly string[],
): Promise<void> {
  for (const [at, disk] of plan.disks.entries()) {
    const wanted = plan.sizes_mib[at]!;
    const grows = wanted > disk.size;
    if (grows) {
      const spec = { ...volumeSpec(disk, facts.name, at), size: wanted };
      const size = await fitGrownDisk(ctx, nodes, { template: disk.dev_type, spec });
      await ctx.commit(`grow-${at}`, [
        {
          type: 'disk-grow',
          time: ctx.wall(),
          uuid: facts.uuid,
          if_epoch: facts.owner.epoch,
          disk: disk.uuid,
          size,
        },
      ]);
    }
    // An interrupted job may have recorded the new size without growing the volumes.
    if (grows || plan.interrupted)
      for (const node of nodes)
        await ctx.step('grow-volume', node, 'disk.grow', { disk: disk.uuid }, { tolerate_lost: true });
  }
}

/**
 * @param permit Returns the permit for giving up the data that the disks have now.
 * @param first Returns commands that are committed in the same Raft log entry as the new list of disks, so
 * that nothing changes if either is refused.
 */
export async function changeDisks(
  ctx: RunContext,
  facts: InstanceFacts,
  plan: DiskPlan,
  permit: () => Permit,
  first: (permit: Permit) => readonly JobCommand[],
): Promise<void> {
  const { uuid, name, owner } = facts;
  const others = plan.second === null ? [] : [plan.second];
  const nodes = [...others, owner.node];
  const missing = plan.disks.filter((disk) => !facts.disks.some(({ spec }) => spec.uuid === disk.uuid));
  const { detach } = plan;
  const staying = [...plan.disks, ...(detach ?? [])];
  const former = facts.disks.filter(({ spec }) => !staying.some((disk) => disk.uuid === spec.uuid));
  if (former.length > 0 || detach || facts.retired) await awaitDown(ctx, facts);
  const added = await fitNewDisks(ctx, owner.node, name, missing);
  if (added.length > 0) await makeNewDisks(ctx, facts, placed(name, added), owner.node, plan.second, null);
  if (former.length > 0) await announceRemoval(ctx, former, nodes);
  const disks = plan.disks.map((disk) => added.find((each) => each.uuid === disk.uuid) ?? disk);
  const given = permit();
  await ctx.commit('change', [
    ...first(given),
    permitted(given, {
      type: 'disks-set',
      time: ctx.wall(),
      uuid,
      if_epoch: owner.epoch,
      disks,
      ...(detach && { detach }),
    }),
  ]);
  for (const disk of detach ?? [])
    await ctx.log(
      `${name} no longer uses disk ${disk.uuid}, which is kept for its snapshots (skein disk list)`,
      'warning',
    );
  if (former.length > 0) await removeFormer(ctx, former, owner.node, others);
  await growDisks(ctx, facts, plan, nodes);
}
