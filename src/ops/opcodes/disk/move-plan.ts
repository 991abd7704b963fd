/** Checks a move of disks to another storage pool against the configuration, and plans the copies. */

import { usesDrbd } from '../../../config/disk-templates.ts';
import { type DiskCopy, isSuspect } from '../../../config/disks/apply-move.ts';
import { nodesInSync } from '../../../config/ha/protected.ts';
import { diskSerial } from '../../../config/hypervisors/disk-serial.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Disk } from '../../../config/model.ts';
import { isSamePlace, type Pool, paramsInPool, poolOnNode } from '../../../config/storage/pools.ts';
import { because } from '../../../errors/error-info.ts';
import { followsDryShutdown } from '../../engine/dry-run.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { shorten, wrongInput } from '../../params.ts';
import { claimPoolSpace } from '../../planning/pool-claims.ts';
import { needLikeSectors } from '../../planning/sector-sizes.ts';
import { OpError } from '../../types.ts';
import { checkDevices } from '../common/device-check.ts';
import { clusterOf, factsOfAny, groupOfNode, type InstanceFacts, needInstance } from '../common/lookup.ts';
import { type DiskRequest, planDisks } from '../instance/instance-spec.ts';
import { checkPoolQuota } from '../project/project-limits.ts';
import { refuseSnapshots } from '../snapshot/snapshot-lookup.ts';
import { mustStop } from './live-convert.ts';
import type { NewDisk } from './new-disks.ts';
import { carriedParams, needLevel } from './own-params.ts';
import { needPoolFor } from './requested-pool.ts';
import { refuseIfForbidden } from './secondary-permit.ts';
import { diskHomeOf } from './sub-directory.ts';

export interface MoveRequest {
  readonly instance: string;
  /** The index, name or UUID of each disk. */
  readonly disks: readonly (number | string)[];
  readonly pool: string;
  /** In MiB/s, or null for no limit. */
  readonly rate_limit: number | null;
}

export interface MovePlan {
  readonly facts: InstanceFacts;
  /** The disks that are not in the pool yet. `epoch` is that of the disk's replicas. */
  readonly moves: readonly { readonly index: number; readonly copy: NewDisk; readonly epoch?: number }[];
  readonly second: string | null;
  /** Set if `second` is not the secondary node of the old disks. */
  readonly changes_second?: true;
  /** Set if the hosts keep a former replica by themselves until its successor is in sync. */
  readonly hosts_keep?: true;
  readonly space?: ReturnType<typeof claimPoolSpace>;
}

export function needTargetPool({ state }: RunContext, name: string, template: string): Pool {
  needLevel('moves between storage pools', clusterOf(state), 6);
  return needPoolFor(state, name, template);
}

export function isInPool({ state }: RunContext, disk: Disk, node: string, pool: Pool): boolean {
  const present = poolOnNode(state, disk, node);
  return present !== undefined && isSamePlace(present, pool);
}

/** Requests a disk in the pool that a guest cannot tell from `disk`. */
export function requestInPool(disk: Disk, pool: Pool): DiskRequest {
  const { size, mode, name, role, dev_type } = disk;
  const { metavg, ...own } = carriedParams(disk, dev_type);
  // DRBD's metadata moves with the data, unless it has a volume group of its own.
  const metadata = metavg !== undefined && metavg !== own['vg'] && { metavg };
  const params = { ...paramsInPool(pool, dev_type, own), ...metadata, pool: pool.name };
  return { size_mib: size, mode, name, ...(role && { role }), serial: diskSerial(disk.uuid), params };
}

export const asCopy = ({ uuid, size, logical_id, params }: NewDisk): DiskCopy => ({
  uuid,
  size,
  logical_id,
  ...(params && { params }),
});

export function planMove(ctx: RunContext, given: MoveRequest): MovePlan {
  const { state } = ctx;
  const found = factsOfAny(state, given.instance);
  const facts: InstanceFacts = followsDryShutdown(ctx, found.uuid)
    ? { ...found, admin_state: 'down' }
    : found;
  const instance = needInstance(state, facts.uuid);
  const { disk_template: template, owner } = instance;
  const all = instance.disks.map((uuid) => state.get('disks', uuid)!);
  const named = given.disks.map((ref) => needDisk(facts, all, ref));
  const pool = needTargetPool(ctx, given.pool, template);
  const chosen = all.filter((disk) => named.includes(disk) && !isInPool(ctx, disk, owner.node, pool));
  if (chosen.length === 0) return { facts, moves: [], second: null };
  refuseSnapshots(
    state,
    facts,
    'move these disks',
    chosen.map(({ uuid }) => uuid),
  );
  if (facts.admin_state === 'up' && usesDrbd(template))
    throw mustStop(facts, 'DRBD devices cannot be replaced under a guest', 'moved');
  if (!facts.forthcoming) needGoodReplicas(facts, all);
  refuseIfForbidden(ctx, instance, 'drop');
  const second = all[0]!.mirror?.nodes.find((node) => node !== owner.node) ?? null;
  const nodes = second === null ? null : [owner.node, second];
  const { first: _may_move, ...home } = diskHomeOf(state, instance);
  // All disks are planned, because the name of a volume has the index of its disk.
  const requests = all.map((disk) => requestInPool(disk, pool));
  const planned = planDisks(state, owner.node, template, home, requests, nodes, () => ctx.draw.uuid());
  const moves = all.flatMap((disk, index) =>
    chosen.includes(disk)
      ? [{ index, copy: planned[index]!, ...(disk.mirror && { epoch: disk.mirror.epoch }) }]
      : [],
  );
  const after = all.map((disk, index) => (chosen.includes(disk) ? planned[index]! : disk));
  checkDevices(clusterOf(state), groupOfNode(state, owner.node), instance, after);
  const disks = moves.map(({ copy }) => copy);
  checkPoolQuota(
    ctx,
    facts.uuid,
    chosen.map(({ uuid }) => uuid),
    disks,
  );
  if (second !== null) needLikeSectors(ctx, { primary: owner.node, template, disks }, second);
  const hosts_keep = levelHas(clusterOf(state).feature_level, 'the former disks of an instance');
  const space = claimPoolSpace(ctx, nodes ?? [owner.node], disks);
  return { facts, moves, second, space, ...(hosts_keep && { hosts_keep }) };
}

function needDisk({ name }: InstanceFacts, disks: readonly Disk[], ref: number | string): Disk {
  const disk = /^\d+$/.test(String(ref))
    ? disks[Number(ref)]
    : disks.find((each) => each.uuid === ref || each.name === ref);
  if (disk !== undefined) return disk;
  throw wrongInput(`instance ${name} has no disk ${shorten(ref)}; see skein instance info ${name}`);
}

function needGoodReplicas({ name }: InstanceFacts, disks: readonly Disk[]): void {
  if ((nodesInSync(disks)?.size ?? 2) === 2 && !disks.some(({ mirror }) => isSuspect(mirror))) return;
  throw new OpError(
    'OpPrereqError',
    `the disks of instance ${name} can move only while both replicas are in sync; see skein instance why ${name}`,
    'wrong_state',
    because('replica-out-of-sync'),
  );
}
