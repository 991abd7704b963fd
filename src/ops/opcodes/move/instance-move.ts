/**
 * Moves an instance with local disks to another node. The guest is stopped, the disks are copied, and the
 * guest is started on the target if it was running. To keep the guest running, use a migration instead.
 *
 * The move is recorded as a migration. Until the copies are complete, the source node owns the instance, and
 * any failure rolls everything back and restarts the guest there. From the Raft log entry that changes the
 * owner, the target's disks are the valid ones. The source deletes its disks only while the target proves
 * that it has them, if necessary by itself after the job (src/node/local/disks/leftovers.ts). A guest that
 * has not run on the target goes back if the target cannot start it or is lost (move-back.ts).
 */

import { isLocal } from '../../../config/disk-templates.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Migration, Owner } from '../../../config/model.ts';
import { because, infoOf } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv, targetName } from '../../hooks/declare-hooks.ts';
import { flag, integer, name, nullable, optional, parser } from '../../params.ts';
import { pickTargetWithDisks } from '../../planning/pick-node.ts';
import { wayToNode } from '../../planning/way-to-node.ts';
import { toMove } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { compression } from '../backup/transfer-params.ts';
import {
  chosenLocks,
  clusterOf,
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  moveLocks,
  needInstance,
  needNode,
  refOf,
} from '../common/lookup.ts';
import { needRecordedSizes } from '../disk/whole-volumes.ts';
import { startGuest, stopGuest } from '../instance/instance-steps.ts';
import { awaitDown } from '../instance/need-down.ts';
import { checkMoveInProject } from '../project/project-limits.ts';
import { asOpError } from './failover-start.ts';
import { policyOfMove } from './instance-failover.ts';
import {
  awaitOldCopies,
  dropOldCopies,
  needMovableSnapshots,
  type OldCopy,
  sendSnapshots,
} from './local-snapshots.ts';
import { killOn, type Return, startPausedOrReturn } from './move-back.ts';
import { isReserved, moveReservation } from './reservation-move.ts';
import { cannotTake, needsOn, problemsOn } from './target-check.ts';

const parse = parser({
  ...instance_ref,
  target_node: nullable(name),
  target_node_uuid: nullable(name),
  shutdown_timeout: optional(integer(0, 86_400), 120),
  ignore_ipolicy: optional(flag, false),
  compress: compression,
  // Ignored, because a local disk has only one copy, so there is no consistency to check.
  ignore_consistency: { ...optional(flag, false), unused: true },
});

interface MoveParams {
  readonly instance: string;
  readonly target: string;
  readonly shutdown_timeout: number;
  readonly ignore_ipolicy: boolean;
  readonly compress: boolean;
}

interface Plan {
  readonly facts: InstanceFacts;
  readonly target: { readonly uuid: string; readonly name: string; readonly boot: number };
  readonly warning: string;
  readonly ignored: string | null;
  /** The instance goes back if it does not start. Earlier releases cannot resume those steps. */
  readonly may_return?: true;
}

export const instanceMove: Opcode<MoveParams> = {
  id: 'OP_INSTANCE_MOVE',
  version: 2,
  rights: 'cluster',
  hooks: instanceHooks('instance-move', {
    env: (scene) => ({
      ...paramEnv({ SHUTDOWN_TIMEOUT: 'shutdown_timeout' }, { shutdown_timeout: 120 })(scene),
      TARGET_NODE: targetName(scene),
    }),
  }),
  parse(input) {
    const { instance_name, instance_uuid, target_node, target_node_uuid, ...rest } = parse(input);
    return {
      ...rest,
      instance: refOf('instance_name', instance_name, instance_uuid),
      target: refOf('target_node', target_node, target_node_uuid),
    };
  },
  summary: (given) => summary('OP_INSTANCE_MOVE', given.instance),
  locks: (given, state) => moveLocks(state, given.instance, given.target),
  locksLeft: chosenLocks,
  async run(ctx: RunContext, given) {
    if (isReserved(ctx, given.instance)) return moveReservation(ctx, given, 'primary');
    const plan = await ctx.learn('plan', () => makePlan(ctx, given));
    const { facts, target } = plan;
    ctx.foretell({ target: target.uuid });
    ctx.intend(toMove(facts.uuid, target.uuid, false));
    if (plan.warning) await ctx.log(plan.warning, 'warning');
    if (plan.ignored) await ctx.log(plan.ignored, 'warning');
    await needRecordedSizes(ctx, facts);
    await checkTarget(ctx, plan);
    const old_copies = await sendSnapshots(ctx, facts, target);
    // The target is checked again, because the snapshots may have used up the space for the disks, and the
    // guest must not be stopped in vain.
    if (old_copies.length > 0) await checkTarget(ctx, plan);
    await endGuest(ctx, facts, given.shutdown_timeout);
    const epoch = await copyDisks(ctx, plan, given.compress, plan.may_return ? [] : old_copies);
    // The new owner is recorded now, which a rollback cannot undo.
    ctx.pointOfNoReturn();
    await ctx.log(`instance ${facts.name} now belongs to node ${target.name} (epoch ${epoch})`);
    const back = plan.may_return ? await startPausedOrReturn(ctx, facts, target, epoch) : null;
    if (back !== null) throw await finishReturn(ctx, plan, back, old_copies);
    const failure = await startThere(ctx, plan, epoch);
    const kept = await clearNode(ctx, plan, facts.owner.node, old_copies);
    if (kept !== null) await ctx.log(kept, 'warning');
    if (failure !== null) throw failure;
    if (kept !== null && !(await ctx.probe(target.uuid)))
      throw new OpError(
        'OpExecError',
        `node ${target.name} was lost just after instance ${facts.name} had moved there; ${kept}`,
        'environment_error',
        because('node-lost'),
      );
    return null;
  },
};

async function makePlan(ctx: RunContext, given: MoveParams): Promise<Plan> {
  const facts = instanceFacts(ctx.state, given.instance);
  const { name: instance_name, disk_template, node_name, node_offline } = facts;
  const instance = needInstance(ctx.state, facts.uuid);
  if (!isLocal(disk_template))
    throw new OpError(
      'OpPrereqError',
      `instance ${instance_name} has disk template ${disk_template}, but move only copies local disks; ${wayToNode(ctx.state, instance, needNode(ctx.state, given.target))}`,
      'wrong_state',
    );
  if (node_offline)
    throw new OpError(
      'OpPrereqError',
      `node ${node_name} of instance ${instance_name} is marked offline, so its disks cannot be read`,
      'wrong_state',
    );
  needMovableSnapshots(ctx.state, facts);
  const { node: target, warning } = await pickTargetWithDisks(ctx, instance, given.target);
  checkMoveInProject(ctx.state, instance, target);
  const may_return =
    facts.admin_state === 'up' && levelHas(clusterOf(ctx.state).feature_level, 'a move that goes back');
  return {
    facts,
    target: { uuid: target.uuid, name: target.name, boot: target.boot },
    warning,
    ignored: policyOfMove(ctx, facts, target, given.ignore_ipolicy),
    ...(may_return && { may_return }),
  };
}

async function checkTarget(ctx: RunContext, { facts, target }: Plan): Promise<void> {
  const { check } = await ctx.learn('needs', () => needsOn(ctx.state, facts.uuid, target.uuid));
  const if_down = facts.admin_state === 'up' ? {} : { memory_mib: 0, paths_of: {} };
  const needs = { check: { ...check, ...if_down, new_disks: facts.disks }, disks: [] };
  const problems = await problemsOn(ctx, 'check', target.uuid, needs);
  if (problems.length > 0) throw cannotTake(target.name, facts.name, problems);
}

async function endGuest(ctx: RunContext, facts: InstanceFacts, timeout_s: number): Promise<void> {
  if (facts.admin_state !== 'up') return awaitDown(ctx, facts);
  // If the host has rebooted, the guest no longer runs, and a rollback cannot restart it: the instance's
  // epoch (its ownership counter) is valid for only one boot of the host.
  const restart_epoch = facts.owner.boot === facts.node_boot ? facts.owner.epoch : null;
  if (await stopGuest(ctx, facts, timeout_s, restart_epoch)) return;
  throw new OpError(
    'OpExecError',
    `node ${facts.node_name} went down while instance ${facts.name} was being stopped`,
    'environment_error',
  );
}

/**
 * Copies the disks and changes the owner. Returns the new value of the instance's ownership counter (epoch).
 */
async function copyDisks(
  ctx: RunContext,
  { facts, target }: Plan,
  compress: boolean,
  old_copies: readonly OldCopy[],
): Promise<number> {
  const { uuid, name: instance_name, owner, disks } = facts;
  // The answer of this step is not needed. Its purpose is that the source host stores the undo, from which it
  // later deletes the disks if they are no longer needed.
  await ctx.step(
    'hold',
    owner.node,
    'instance.state',
    { instance: uuid, hypervisor: facts.hypervisor },
    { undo: { verb: 'instance.stay', args: { instance: uuid, epoch: owner.epoch, disks } } },
  );
  const to = { node: target.uuid, boot: target.boot };
  const [begun] = await ctx.commit(
    'begin',
    [{ type: 'migration-begin', time: ctx.wall(), uuid, if_epoch: owner.epoch, ...to, job: ctx.job }],
    [{ type: 'migration-end', time: ctx.wall(), uuid, job: ctx.job }],
  );
  const { epoch } = begun as Migration;
  let copied_bytes = 0;
  for (const disk of disks) {
    const { uuid: disk_uuid, index } = disk.spec;
    // Unlike `disk.remove`, this undo first checks which node owns the instance.
    const undo = {
      verb: 'instance.unreceive',
      args: { instance: uuid, name: instance_name, epoch, disks: [disk] },
    } as const;
    await ctx.step(`create-${index}`, target.uuid, 'disk.create', { disk: disk_uuid }, { undo });
    await ctx.log(`copying disk ${index} (${disk.spec.size} MiB) from ${facts.node_name} to ${target.name}`);
    const args = { disk: disk_uuid, from: owner.node, ...(compress && { compress }) };
    copied_bytes += (await ctx.step(`copy-${index}`, target.uuid, 'disk.copy', args)).copied_bytes;
  }
  const mib = Math.round(copied_bytes / (1 << 20));
  const text = `stopped, and ${mib} MiB copied from node ${facts.node_name}, by job ${ctx.job}`;
  const [given] = await ctx.commit('owner', [
    {
      type: 'instance-owner',
      time: ctx.wall(),
      uuid,
      if_epoch: owner.epoch,
      ...to,
      evidence: { kind: 'migrated', text },
    },
    ...dropOldCopies(ctx, old_copies),
  ]);
  return (given as Owner).epoch;
}

/**
 * Starts the guest on the target. Returns the error if that fails, and null if the guest runs or is not meant
 * to run.
 */
async function startThere(
  ctx: RunContext,
  { facts, target, may_return }: Plan,
  epoch: number,
): Promise<OpError | null> {
  if (facts.admin_state !== 'up') return null;
  try {
    await startGuest(ctx, facts, target.uuid, epoch, { hvparams: {}, paused: false, undo: false });
    return null;
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    // The process of the trial start may be what has failed, so the next attempt gets a new one.
    if (may_return) await killOn(ctx, 'stop-paused', facts, target.uuid).catch(asOpError);
    const text = `instance ${facts.name} was moved to node ${target.name}, but did not start there: ${error.message}`;
    return new OpError(error.kind, text, error.ecode, infoOf(error));
  }
}

/**
 * Deletes the disks and the snapshots on the node that the instance has left. Returns why the node keeps them
 * for now, or null.
 */
async function clearNode(
  ctx: RunContext,
  { facts, may_return }: Plan,
  node: string,
  copies: readonly OldCopy[],
): Promise<string | null> {
  if (may_return && copies.length > 0) await ctx.commit('drop-snapshots', dropOldCopies(ctx, copies));
  await awaitOldCopies(ctx, copies);
  for (const { template, spec } of facts.disks) {
    const args = { template, disk: spec };
    const left = await ctx.step(`clear-${spec.index}`, node, 'disk.remove', args, { tolerate_lost: true });
    if (left) return left.kept;
  }
  return null;
}

/** Starts the guest on its former node, and returns the error with which the move ends. */
async function finishReturn(
  ctx: RunContext,
  plan: Plan,
  { epoch, cause }: Return,
  old_copies: readonly OldCopy[],
): Promise<OpError> {
  const { facts, target } = plan;
  const options = { hvparams: {}, paused: false, undo: false };
  const failure = await startGuest(ctx, facts, facts.owner.node, epoch, options).catch(asOpError);
  const snapshots = new Set(old_copies.map(({ snapshot }) => snapshot));
  const sent = [...snapshots].map((snapshot) => ({ snapshot, node: target.uuid }));
  // The target repeats a failed removal by itself, and that failure must not hide the cause.
  const leftover = await clearNode(ctx, plan, target.uuid, sent).catch(asOpError);
  if (leftover) await ctx.log(typeof leftover === 'string' ? leftover : leftover.message, 'warning');
  const again = failure ? `; it did not start there either: ${failure.message}` : '';
  const text = `instance ${facts.name} did not start on node ${target.name}, and is back on node ${facts.node_name}: ${cause.message}${again}`;
  return new OpError(cause.kind, text, cause.ecode, infoOf(cause));
}
