/**
 * Builds and runs the child jobs that move one instance, for the operations that move many. A running guest
 * is migrated if possible, and otherwise the instance fails over.
 */
import { isLocal } from '../../config/disk-templates.ts';
import type { Cluster, Instance, OpInput } from '../../config/model.ts';
import type { Named } from '../../placement/maintenance/maintenance-plan.ts';
import type { HowItMoves } from '../../placement/model/cluster.ts';
import { awaitChild, type ChildEnd, runChild, submitChildren } from '../engine/child-jobs.ts';
import type { RunContext } from '../engine/op-context.ts';
import { canMigrate } from './can-migrate.ts';

/** Returns how the instance would be moved, according to its current configuration. */
export function howItMoves(cluster: Cluster, instance: Instance): HowItMoves {
  if (instance.admin_state !== 'up') return 'stays-down';
  return canMigrate(cluster, instance) ? 'migrates' : 'restarts';
}

/**
 * @param may_restart If false, the job fails instead of stopping the guest, even if the instance has changed
 * since it was planned.
 */
export function moveOp(instance: Named, to: Named, how: HowItMoves, may_restart: boolean): OpInput {
  const named = {
    instance_name: instance.name,
    instance_uuid: instance.uuid,
    target_node: to.name,
    target_node_uuid: to.uuid,
  };
  if (how === 'migrates') return { OP_ID: 'OP_INSTANCE_MIGRATE', ...named, allow_failover: may_restart };
  return { OP_ID: 'OP_INSTANCE_FAILOVER', ...named, ...(may_restart ? {} : { allow_restart: false }) };
}

/**
 * Returns the opcode that copies the local disks of an instance while it is stopped, or that moves an
 * instance which is only reserved (forthcoming).
 */
export const copyOp = (instance: Named, to: Named): OpInput => ({
  OP_ID: 'OP_INSTANCE_MOVE',
  instance_name: instance.name,
  instance_uuid: instance.uuid,
  target_node: to.name,
  target_node_uuid: to.uuid,
});

export const needsCopyOp = (how: HowItMoves, { forthcoming, disk_template }: Instance): boolean =>
  forthcoming === true || (how !== 'migrates' && isLocal(disk_template));

/** As {@link moveOp}, for any disks. */
export function anyMoveOp(how: HowItMoves, instance: Instance, to: Named, may_restart: boolean): OpInput {
  return needsCopyOp(how, instance) ? copyOp(instance, to) : moveOp(instance, to, how, may_restart);
}

/** Returns the move with a target that placement chooses. */
export const withoutTarget = ({ target_node: _name, target_node_uuid: _uuid, ...op }: OpInput): OpInput => op;

/** Returns the opcode that moves the secondary replica of an instance. */
export const secondaryOp = (instance: Named, to: Named, early_release: boolean): OpInput => ({
  OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
  instance_name: instance.name,
  instance_uuid: instance.uuid,
  mode: 'replace_new_secondary',
  remote_node: to.name,
  remote_node_uuid: to.uuid,
  ...(early_release && { early_release }),
});

/**
 * Runs a move whose target Skein has planned. If that node turns out to lack something, placement chooses
 * among the others. Parameters as {@link runChild}.
 */
export async function runPlannedMove(
  ctx: RunContext,
  name: string,
  op: OpInput,
  why: string,
  isEnough?: () => boolean,
  enough_ms?: number,
): Promise<ChildEnd> {
  const finish = await beginPlannedMove(ctx, name, op, why);
  return finish(isEnough, enough_ms);
}

/**
 * Submits the job of {@link runPlannedMove}. Resolves with a function that waits for the job, and tries
 * another node if the target refuses.
 */
export async function beginPlannedMove(
  ctx: RunContext,
  name: string,
  op: OpInput,
  why: string,
): Promise<(isEnough?: () => boolean, enough_ms?: number) => Promise<ChildEnd>> {
  const [job] = await submitChildren(ctx, name, [op], why);
  return async (isEnough, enough_ms) => {
    const end = await awaitChild(ctx, name, job, isEnough, enough_ms);
    if (end.info.reason !== 'node-unsuitable') return end;
    await ctx.log(`${end.problem}; trying another node`, 'warning');
    return runChild(ctx, `${name}-elsewhere`, withoutTarget(op), why, isEnough, enough_ms);
  };
}
