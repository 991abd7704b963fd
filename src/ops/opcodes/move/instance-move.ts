/**
 * Takes an instance whose disks are its node's own to another node: its guest is stopped, its disks are
 * copied, and it is started there if it ran. For those that are to run on meanwhile there is migration.
 *
 * The log has it as a migration: until the copies are complete the instance is the first node's, and
 * everything is taken back if anything fails, its guest started again; from the entry that gives it to the
 * other node on, that one's disks count, and the first ones are removed, by their host itself if that is lost
 * meanwhile (src/node/local/disks/leftovers.ts).
 */

import { isLocal } from '../../../config/disk-templates.ts';
import type { Migration, Owner } from '../../../config/model.ts';
import { infoOf } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, paramEnv, targetName } from '../../hooks/declare-hooks.ts';
import { flag, integer, name, nullable, optional, parser } from '../../params.ts';
import { pickTargetWithDisks } from '../../planning/pick-node.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { compression } from '../backup/transfer-params.ts';
import {
  chosenLocks,
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  moveLocks,
  needInstance,
  refOf,
} from '../common/lookup.ts';
import { needRecordedSizes } from '../disk/whole-volumes.ts';
import { startGuest, stopGuest } from '../instance/instance-steps.ts';
import { awaitDown } from '../instance/need-down.ts';
import { checkMoveInProject } from '../project/project-limits.ts';
import { policyOfMove } from './instance-failover.ts';
import {
  awaitOldCopies,
  dropOldCopies,
  needMovableSnapshots,
  type OldCopy,
  sendSnapshots,
} from './local-snapshots.ts';
import { isReserved, moveReservation } from './reservation-move.ts';
import { cannotTake, needsOn, problemsOn } from './target-check.ts';

const parse = parser({
  ...instance_ref,
  target_node: nullable(name),
  target_node_uuid: nullable(name),
  shutdown_timeout: optional(integer(0, 86_400), 120),
  ignore_ipolicy: optional(flag, false),
  compress: compression,
  // There is one copy of each disk, and it is the one that is read.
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
    if (plan.warning) await ctx.log(plan.warning, 'warning');
    if (plan.ignored) await ctx.log(plan.ignored, 'warning');
    await needRecordedSizes(ctx, facts);
    await checkTarget(ctx, plan);
    const old_copies = await sendSnapshots(ctx, facts, target);
    // The snapshots may have taken the space for the disks, and the guest must not be stopped in vain.
    if (old_copies.length > 0) await checkTarget(ctx, plan);
    await endGuest(ctx, facts, given.shutdown_timeout);
    const epoch = await copyDisks(ctx, plan, given.compress, old_copies);
    // The log says who owns it now; going back would be another move.
    ctx.pointOfNoReturn();
    await ctx.log(`instance ${facts.name} now belongs to node ${target.name} (epoch ${epoch})`);
    const failure = await startThere(ctx, plan, epoch);
    await awaitOldCopies(ctx, old_copies);
    for (const { template, spec } of facts.disks) {
      const args = { template, disk: spec };
      await ctx.step(`clear-${spec.index}`, facts.owner.node, 'disk.remove', args, { tolerate_lost: true });
    }
    if (failure !== null) throw failure;
    return null;
  },
};

async function makePlan(ctx: RunContext, given: MoveParams): Promise<Plan> {
  const facts = instanceFacts(ctx.state, given.instance);
  const { name: instance_name, disk_template, node_name, node_offline } = facts;
  if (!isLocal(disk_template))
    throw new OpError(
      'OpPrereqError',
      `instance ${instance_name} has disk template ${disk_template}, but move only copies local disks; use skein instance migrate or skein instance failover`,
      'wrong_state',
    );
  if (node_offline)
    throw new OpError(
      'OpPrereqError',
      `node ${node_name} of instance ${instance_name} is marked offline, so its disks cannot be read`,
      'wrong_state',
    );
  needMovableSnapshots(ctx.state, facts);
  const instance = needInstance(ctx.state, facts.uuid);
  const { node: target, warning } = await pickTargetWithDisks(ctx, instance, given.target);
  checkMoveInProject(ctx.state, instance, target);
  return {
    facts,
    target: { uuid: target.uuid, name: target.name, boot: target.boot },
    warning,
    ignored: policyOfMove(ctx, facts, target, given.ignore_ipolicy),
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
  // Of a host that was restarted nothing runs, and nothing can be started there under the former boot's
  // epoch.
  const restart_epoch = facts.owner.boot === facts.node_boot ? facts.owner.epoch : null;
  if (await stopGuest(ctx, facts, timeout_s, restart_epoch)) return;
  throw new OpError(
    'OpExecError',
    `node ${facts.node_name} went down while instance ${facts.name} was being stopped`,
    'environment_error',
  );
}

/** Answers the epoch under which the instance is the other node's. */
async function copyDisks(
  ctx: RunContext,
  { facts, target }: Plan,
  compress: boolean,
  old_copies: readonly OldCopy[],
): Promise<number> {
  const { uuid, name: instance_name, owner, disks } = facts;
  // Asks nothing that is not known: its host keeps the undo, and removes its disks by it if they are of no
  // use any more.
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
    // Unlike `disk.remove` it looks whose the instance is.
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

/** null: it runs there, or is not to run. */
async function startThere(ctx: RunContext, { facts, target }: Plan, epoch: number): Promise<OpError | null> {
  if (facts.admin_state !== 'up') return null;
  try {
    await startGuest(ctx, facts, target.uuid, epoch, { hvparams: {}, paused: false, undo: false });
    return null;
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    const text = `instance ${facts.name} was moved to node ${target.name}, but did not start there: ${error.message}`;
    return new OpError(error.kind, text, error.ecode, infoOf(error));
  }
}
