/**
 * Prepares the migration of a mirrored guest to a node that has no replica. As in `disk move`, the guest gets
 * new disks while the old ones stay in sync, but their secondary replicas are on the target
 * (docs/internals/live-conversion.md).
 *
 * The switch of the disks is no point of no return, because the migration that follows needs its rollback.
 * That is safe, because each undo action of the copy keeps the disks that the Raft log names.
 */

import { disksOf } from '../../../config/copies/survivors.ts';
import { isSuspect } from '../../../config/disks/apply-move.ts';
import { newReplicaObstacle } from '../../../config/disks/new-replica.ts';
import type { Instance } from '../../../config/model.ts';
import { because, infoOf } from '../../../errors/error-info.ts';
import { isDryRun } from '../../engine/dry-run.ts';
import type { RunContext } from '../../engine/op-context.ts';
import type { PoolClaim } from '../../placement-types.ts';
import { claimPoolSpace } from '../../planning/pool-claims.ts';
import { wayByReplacement } from '../../planning/way-to-node.ts';
import { holdersOf, spaceOf, toMove } from '../../preview/intentions.ts';
import type { Intention } from '../../preview/preview-types.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { needInstance } from '../common/lookup.ts';
import { checkPrimaryReplicas } from '../disk/check-primary.ts';
import { checkNodes, copyAndSwitch, liveMoveProblem, type Move } from '../disk/instance-move-disk.ts';
import { settleAndRemove } from '../disk/live-convert.ts';
import { type NewDisk, planNewDisks } from '../disk/new-disks.ts';
import { refuseIfForbidden } from '../disk/secondary-permit.ts';
import { nodeName } from '../snapshot/snapshot-lookup.ts';
import type { Target } from './target-check.ts';

export interface NewReplica {
  readonly disks: readonly NewDisk[];
  /** The name of the present secondary node, or null if there is none. */
  readonly replaces: string | null;
  /** What the user can do if the guest's host cannot make the copy. */
  readonly other_way: string;
}

type Named = Pick<Target, 'uuid' | 'name'>;

function cannotCopy(name: string, target: Named, other_way: string, cause: string | OpError): OpError {
  const why = typeof cause === 'string' ? cause : cause.message;
  const text = `instance ${name} has no replica on node ${target.name}, and cannot get one beside its present replicas: ${why}; ${other_way}`;
  return typeof cause === 'string'
    ? new OpError('OpPrereqError', text, 'wrong_state')
    : new OpError('OpPrereqError', text, cause.ecode, infoOf(cause));
}

/** Plans the new disks, and claims their space on both nodes. Call it inside `ctx.learn`. */
export function planNewReplica(
  ctx: RunContext,
  instance: Instance,
  target: Named,
): { readonly new_replica: NewReplica; readonly space: readonly PoolClaim[] } {
  const { state } = ctx;
  const { name, owner, disk_template } = instance;
  const present = disksOf(state, instance);
  refuseIfForbidden(ctx, instance, 'drop');
  if (present.some(({ mirror }) => isSuspect(mirror)))
    throw new OpError(
      'OpPrereqError',
      `the disks of instance ${name} cannot be copied, because a replica may have wrong data; see skein instance why ${name}`,
      'wrong_state',
      because('replica-out-of-sync'),
    );
  const other_way = wayByReplacement(state, instance, target);
  const obstacle = newReplicaObstacle(state, instance);
  if (obstacle !== null) throw cannotCopy(name, target, other_way, obstacle);
  const disks = planNewDisks(ctx, instance, disk_template, owner.node, target.uuid);
  // The target is checked alone first, because the other way would not help if it is full.
  claimPoolSpace(ctx, [target.uuid], disks);
  const second = present[0]?.mirror?.nodes.find((node) => node !== owner.node);
  const new_replica = { disks, replaces: second === undefined ? null : nodeName(state, second), other_way };
  try {
    return { new_replica, space: claimPoolSpace(ctx, [owner.node, target.uuid], disks) };
  } catch (error) {
    throw error instanceof OpError ? cannotCopy(name, target, other_way, error) : error;
  }
}

/** Asks the guest's host whether it can make the copy. */
async function checkCopy(
  ctx: RunContext,
  facts: InstanceFacts,
  target: Named,
  { disks, other_way }: NewReplica,
): Promise<Move> {
  await checkPrimaryReplicas(ctx, facts.uuid);
  const moves = disks.map((copy, index) => ({ index, copy }));
  const plan = { facts, moves, second: target.uuid, changes_second: true } as const;
  const move = await checkNodes(ctx, plan, null).catch((error: unknown) => {
    throw error instanceof OpError ? cannotCopy(facts.name, target, other_way, error) : error;
  });
  const problem = await liveMoveProblem(ctx, move);
  if (problem !== null) throw cannotCopy(facts.name, target, other_way, problem);
  return move;
}

function describePlan(
  { name, node_name }: InstanceFacts,
  target: Named,
  { disks, replaces }: NewReplica,
): readonly string[] {
  const size_mib = disks.reduce((sum, { size }) => sum + size, 0);
  return [
    `a new replica of instance ${name} will be filled on node ${target.name}; it needs ${size_mib} MiB there, and as much on node ${node_name} during the copy`,
    ...(replaces === null
      ? []
      : [`the replica on node ${replaces} will be deleted when the new one is in sync`]),
    `instance ${name} will then migrate from node ${node_name} to node ${target.name}, and node ${node_name} will be its secondary`,
  ];
}

export const toMigrateWithNewReplica =
  (uuid: string, target: Named, { disks }: NewReplica): Intention =>
  (preview) => {
    const { state } = preview.cluster;
    const { name, owner } = needInstance(state, uuid);
    const text = `fill a new replica of instance ${name} on node ${target.name}, beside its present replicas`;
    const needs = spaceOf(state, [owner.node, target.uuid], disks);
    preview.add({ kind: 'create', instance: name, to: target.uuid, text, needs });
    for (const node of holdersOf(state, uuid).filter((each) => each !== owner.node))
      preview.add({
        kind: 'delete',
        instance: name,
        text: `delete the replica of instance ${name} on node ${nodeName(state, node)} when the new one is in sync`,
        frees: spaceOf(state, [node], disks),
      });
    preview.cluster.setSecondary(uuid, target.uuid);
    return toMove(uuid, target.uuid, true)(preview);
  };

/** Makes the target the secondary node of the running instance. */
export async function fillNewReplica(
  ctx: RunContext,
  facts: InstanceFacts,
  target: Named,
  new_replica: NewReplica,
): Promise<void> {
  const move = await checkCopy(ctx, facts, target, new_replica);
  // A dry run prints its intention instead.
  for (const line of isDryRun(ctx) ? [] : describePlan(facts, target, new_replica)) await ctx.log(line);
  const settle = await copyAndSwitch(ctx, move);
  await ctx.log(`node ${target.name} is now the secondary of instance ${facts.name}, and is in sync`);
  if (await settleAndRemove(ctx, facts, settle, move.former, move.others)) return;
  throw new OpError(
    'OpExecError',
    `instance ${facts.name} was not migrated, because node ${facts.node_name} has not released its old disks; see skein instance why ${facts.name}`,
    'environment_error',
  );
}
