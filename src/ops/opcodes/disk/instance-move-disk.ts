/**
 * Moves disks of an instance to another storage pool (docs/internals/live-conversion.md). As in a conversion,
 * new disks are filled, one Raft log entry swaps them for the old ones, and those are then deleted. Ganeti
 * does not have this opcode.
 */

import { permitted } from '../../../config/copies/permitted.ts';
import { usesDiskGate, usesDrbd } from '../../../config/disk-templates.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { limits } from '../../../config/limits.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { integer, listOf, name, nullable, type Param, parser, wrongInput } from '../../params.ts';
import { deleteFormer, disksOf, holdersOf, spaceOf } from '../../preview/intentions.ts';
import type { Intention } from '../../preview/preview-types.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';
import { diskLocks, instance_ref, refOf } from '../common/lookup.ts';
import { holdPoolQuota } from '../project/project-limits.ts';
import { nodeName } from '../snapshot/snapshot-lookup.ts';
import { checkPrimaryReplicas } from './check-primary.ts';
import { announceRemoval, removeFormer } from './former-disks.ts';
import { mustStop, type SettleArgs, settleAndRemove } from './live-convert.ts';
import { asCopy, type MovePlan, type MoveRequest, planMove } from './move-plan.ts';
import { checkStorage, makeNewDisks, type NewDisk } from './new-disks.ts';
import { permitFor } from './secondary-permit.ts';
import { awaitSecondCopy, canCopy } from './secondary-replica.ts';
import { fitNewDisks, needRecordedSizes } from './whole-volumes.ts';

const disk_index = integer(0, limits.disks_per_instance - 1);
const disk_ref: Param<number | string> = {
  expected: 'the index, name or UUID of a disk',
  required: true,
  read: (value) => name.read(value) ?? disk_index.read(value),
};
export const rate_limit = nullable({
  ...integer(1, 1_000_000),
  expected: 'a rate in MiB/s from 1 to 1000000',
});
const parse = parser({
  ...instance_ref,
  disks: listOf(disk_ref, limits.disks_per_instance),
  pool: name,
  rate_limit,
});

/** How long the resync of new DRBD replicas may be impossible before the job stops waiting for it. */
const idle_ms = 30_000;

export interface Move extends MovePlan {
  readonly copies: readonly NewDisk[];
  readonly made: readonly PlacedDisk[];
  readonly former: readonly PlacedDisk[];
  /** The other nodes that have replicas of the old disks. */
  readonly others: readonly string[];
  readonly limit: { readonly rate_mib_s?: number };
}

export const instanceMoveDisk: Opcode<MoveRequest> = {
  id: 'OP_INSTANCE_MOVE_DISK',
  version: 1,
  rights: { kind: 'instance', verb: 'move', params: ['disks', 'pool', 'rate_limit'] },
  parse(input) {
    const { instance_name, instance_uuid, ...rest } = parse(input);
    if (rest.disks.length === 0) throw wrongInput('disks is empty: expected at least one disk');
    return { ...rest, instance: refOf('instance_name', instance_name, instance_uuid) };
  },
  summary: (given) => summary('OP_INSTANCE_MOVE_DISK', given.instance),
  locks: (given, state) => diskLocks(state, given.instance),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    await checkPrimaryReplicas(ctx, given.instance);
    const plan = await ctx.learn('plan', () => planMove(ctx, given));
    const { facts, moves } = plan;
    ctx.intend(toMoveDisks(plan, given.pool));
    for (const { index, copy } of ctx.is_dry ? [] : moves)
      await ctx.log(`disk ${index} (${copy.size} MiB) is moving to pool ${given.pool}`);
    if (moves.length === 0) await ctx.log(`nothing to move: the disks are already in pool ${given.pool}`);
    else if (facts.forthcoming) {
      await switchDisks(
        ctx,
        plan,
        moves.map(({ copy }) => copy),
      );
      ctx.pointOfNoReturn();
    } else if (facts.admin_state === 'up') await moveLive(ctx, await checkNodes(ctx, plan, given.rate_limit));
    else await moveStopped(ctx, await checkNodes(ctx, plan, given.rate_limit));
    return null;
  },
};

const toMoveDisks =
  ({ facts: { uuid, name: instance, forthcoming }, moves }: MovePlan, pool: string): Intention =>
  (preview) => {
    const { state } = preview.cluster;
    const [disks, nodes] = [disksOf(state, uuid), holdersOf(state, uuid)];
    for (const { index, copy } of moves) {
      const text = `move disk ${index} (${copy.size} MiB) of instance ${instance} to pool ${pool}`;
      preview.add({ kind: 'create', instance, text, needs: spaceOf(state, nodes, [copy]) });
    }
    const former = moves.map(({ index }) => disks[index]!);
    if (!forthcoming && former.length > 0) deleteFormer(preview, instance, former, nodes);
  };

/** Asks the nodes before anything changes, so that a dry run makes these checks too. */
export async function checkNodes(ctx: RunContext, plan: MovePlan, rate_mib_s: number | null): Promise<Move> {
  const { facts, moves, second } = plan;
  const { node } = facts.owner;
  const old = moves.map(({ index }) => facts.disks[index]!);
  await needRecordedSizes(ctx, { ...facts, disks: old });
  const copies = await fitNewDisks(
    ctx,
    node,
    facts.name,
    moves.map(({ copy }) => copy),
  );
  const made = copies.map((copy, at) => ({
    template: copy.dev_type,
    spec: volumeSpec(copy, facts.name, moves[at]!.index),
  }));
  await holdPoolQuota(
    ctx,
    facts.uuid,
    old.map(({ spec }) => spec.uuid),
    copies,
  );
  await checkStorage(ctx, 'check-pool', facts, node, made);
  if (second !== null) await checkStorage(ctx, 'check-second-pool', facts, second, made);
  return {
    ...plan,
    copies,
    made,
    former: old.map(({ template, spec }) => ({ template, spec })),
    others: [...new Set(old.flatMap(({ others = [] }) => others))],
    limit: rate_mib_s === null ? {} : { rate_mib_s },
  };
}

async function switchDisks(ctx: RunContext, plan: MovePlan, copies: readonly NewDisk[]): Promise<void> {
  const { uuid, owner, disks, admin_state } = plan.facts;
  const live = admin_state === 'up';
  const moves = plan.moves.map(({ index, epoch }, at) => ({
    from: disks[index]!.spec.uuid,
    to: asCopy(copies[at]!),
    ...(epoch !== undefined && !live && { if_disk_epoch: epoch }),
  }));
  const permit = await permitFor(ctx, plan.facts, 'drop');
  await ctx.commit('switch', [
    permitted(permit, {
      type: 'instance-disks-move',
      time: ctx.wall(),
      uuid,
      if_epoch: owner.epoch,
      moves,
      live,
      ...(plan.changes_second && { second: plan.second! }),
    }),
  ]);
}

async function moveStopped(ctx: RunContext, move: Move): Promise<void> {
  const { facts, made, former, second, others, limit } = move;
  const { uuid, owner, disk_template } = facts;
  // Below feature level 7, a node that knows of the removal deletes its old replica when the job ends, even
  // if DRBD has not filled the new one.
  if (move.hosts_keep || !usesDrbd(disk_template)) await announceRemoval(ctx, former, others);
  await makeNewDisks(ctx, facts, made, owner.node, second, former, {
    ...limit,
    copies_second: usesDiskGate(disk_template),
  });
  await switchDisks(ctx, move, move.copies);
  ctx.pointOfNoReturn();
  const behind =
    usesDrbd(disk_template) &&
    (await awaitSecondCopy(ctx, 'copy', uuid, () => !canCopy(ctx, uuid), idle_ms, true));
  if (behind)
    await ctx.log(
      `instance ${facts.name}: ${behind.text}, so node ${nodeName(ctx.state, second!)} keeps the old volumes${move.hosts_keep ? ' until then' : '; skein cluster verify lists them'}`,
      'warning',
    );
  await removeFormer(ctx, former, owner.node, behind ? [] : others);
}

async function moveLive(ctx: RunContext, move: Move): Promise<void> {
  const problem = await liveMoveProblem(ctx, move);
  if (problem !== null) throw mustStop(move.facts, problem, 'moved');
  const settle = await copyAndSwitch(ctx, move);
  ctx.pointOfNoReturn();
  await settleAndRemove(ctx, move.facts, settle, move.former, move.others);
}

/** Returns why the disks cannot be copied while the guest runs, or null if they can. */
export async function liveMoveProblem(
  ctx: RunContext,
  { facts, made, former }: Move,
): Promise<string | null> {
  const grown = made.find(({ spec }, at) => spec.size !== former[at]!.spec.size)?.spec;
  if (grown !== undefined)
    return `disk ${grown.index} would have to grow to ${grown.size} MiB, a whole number of extents; you can also grow it first`;
  const args = { instance: facts.uuid, disks: former.map(({ spec }) => spec.uuid) };
  return (await ctx.step('may-mirror', facts.owner.node, 'disk.may-mirror', args)).problem;
}

/** Fills the new disks and enters them in the Raft log. The guest uses both sets until `disk.settle`. */
export async function copyAndSwitch(ctx: RunContext, move: Move): Promise<SettleArgs> {
  const { facts, made: disks, former, second, others, limit } = move;
  const {
    uuid: instance,
    owner: { node, epoch },
  } = facts;
  const moving = former.map(({ spec }) => spec.uuid);
  await announceRemoval(ctx, former, [node, ...others]);
  await makeNewDisks(ctx, facts, disks, node, second, null);
  const volumes = disks.map(({ spec }) => spec.uuid);
  const settle: SettleArgs = { instance, volumes, ...(second !== null && { replaced: moving }) };
  const undo = { verb: 'disk.settle', args: settle } as const;
  const args = { instance, epoch, disks, ...limit, ...(second !== null && { second }) };
  await ctx.step('mirror', node, 'disk.mirror', args, { undo });
  await switchDisks(ctx, move, move.copies);
  return settle;
}
