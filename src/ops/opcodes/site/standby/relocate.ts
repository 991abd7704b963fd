/**
 * Moves a standby (the stopped copy of another cluster's instance) off a dead host. It keeps its disks if
 * another node has them, and otherwise gets new, empty disks.
 */

import type { StateView } from '../../../../config/api.ts';
import { isReplicated } from '../../../../config/disk-templates.ts';
import { nodesInSync, outlivesItsHost } from '../../../../config/ha/protected.ts';
import type { Instance, Node } from '../../../../config/model.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { pickSecond, pickTarget, pickTargetWithDisks } from '../../../planning/pick-node.ts';
import { OpError } from '../../../types.ts';
import { type InstanceFacts, instanceFacts, isLost, needInstance, needNode } from '../../common/lookup.ts';
import { announceRemoval, removeFormer } from '../../disk/former-disks.ts';
import { makeNewDisks, type NewDisk, placed, planNewDisks } from '../../disk/new-disks.ts';
import { commitOnLoss } from '../../move/instance-failover.ts';
import { usableTemplates } from './create.ts';

interface Move {
  readonly facts: InstanceFacts;
  readonly target: Pick<Node, 'uuid' | 'name' | 'boot'>;
  /** The new disks, or null if the standby keeps its disks. */
  readonly disks: readonly NewDisk[] | null;
}

export function isHostDown(state: StateView, uuid: string): boolean {
  const node = needNode(state, uuid);
  return node.offline || isLost(node);
}

function canFailOver({ state, ports }: RunContext, instance: Instance): boolean {
  const { owner, uuid, guarded } = instance;
  const disks = instance.disks.map((disk) => state.get('disks', disk)!);
  if (!guarded && ports.evidence(owner.node, uuid)?.kind === 'horizon') return false;
  const holders = nodesInSync(disks);
  if (holders === null) return outlivesItsHost(instance, disks);
  return [...holders].some((node) => node !== owner.node && !isHostDown(state, node));
}

async function newDisksOn(ctx: RunContext, instance: Instance, node: string): Promise<readonly NewDisk[]> {
  const { state } = ctx;
  const own = instance.disk_template;
  const usable = usableTemplates(state);
  // If too few nodes are left for replicated disks, another template is used, because a guest without
  // redundancy is better than no guest.
  const template = isReplicated(own) && !usable.includes(own) ? (usable[0] ?? own) : own;
  const second = isReplicated(template) ? await pickSecond(ctx, instance, [node, instance.owner.node]) : null;
  return planNewDisks(ctx, instance, template, node, second?.uuid ?? null);
}

async function planMove(ctx: RunContext, uuid: string, may_rebuild: boolean): Promise<Move> {
  const instance = needInstance(ctx.state, uuid);
  const facts = instanceFacts(ctx.state, uuid);
  const keeps_disks = canFailOver(ctx, instance);
  if (!keeps_disks && !may_rebuild && !facts.node_offline)
    throw new OpError(
      'OpPrereqError',
      `node ${facts.node_name} of the standby is down; its recovery points are kept, and it is rebuilt on another node unless that one returns soon`,
      'wrong_state',
    );
  const { node } = await (keeps_disks
    ? pickTarget(ctx, instance, null, false)
    : pickTargetWithDisks(ctx, instance, null));
  return {
    facts,
    target: { uuid: node.uuid, name: node.name, boot: node.boot },
    disks: keeps_disks ? null : await newDisksOn(ctx, instance, node.uuid),
  };
}

/**
 * Moves the standby if its node is dead or offline, and otherwise does nothing.
 * @param verify Throws unless the received backup from which the new disks will be written can be read.
 */
export async function leaveDeadHost(
  ctx: RunContext,
  uuid: string,
  node: string,
  may_rebuild: boolean,
  verify: () => Promise<void>,
): Promise<void> {
  const answers = await ctx.probe(node);
  const move = await ctx.learn('move', () =>
    answers && !needNode(ctx.state, node).offline ? null : planMove(ctx, uuid, may_rebuild),
  );
  if (move === null) return;
  const { facts, target, disks } = move;
  if (disks !== null) await verify();
  const subject = { uuid, if_epoch: facts.owner.epoch };
  const owner = { node: target.uuid, boot: target.boot };
  await ctx.log(`node ${facts.node_name} is down, so ${facts.name} moves to node ${target.name}`, 'warning');
  if (disks === null) {
    await commitOnLoss(ctx, node, facts, (evidence) => ({
      type: 'instance-owner',
      time: ctx.wall(),
      ...subject,
      ...owner,
      evidence,
    }));
    return;
  }
  const { dev_type, mirror } = disks[0]!;
  await makeNewDisks(ctx, facts, placed(facts.name, disks), target.uuid, mirror?.nodes[1] ?? null, null);
  const others = facts.disks[0]?.others ?? [];
  await announceRemoval(ctx, facts.disks, [node, ...others]);
  await commitOnLoss(ctx, node, facts, (evidence) => ({
    type: 'instance-disks',
    time: ctx.wall(),
    ...subject,
    disk_template: dev_type,
    disks,
    owner: { ...owner, evidence },
  }));
  await ctx.log(`it has new ${dev_type} disks`, 'warning');
  await removeFormer(ctx, facts.disks, node, others);
}
