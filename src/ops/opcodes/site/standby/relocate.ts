/**
 * Moves a standby (the stopped copy of another cluster's instance) off a dead host. It keeps its disks if
 * another node has them, and otherwise gets new, empty disks.
 */

import type { StateView } from '../../../../config/api.ts';
import { permitted } from '../../../../config/copies/permitted.ts';
import type { Permit } from '../../../../config/copies/rule.ts';
import { isReplicated } from '../../../../config/disk-templates.ts';
import { nodesInSync, outlivesItsHost } from '../../../../config/ha/protected.ts';
import { diskSerial } from '../../../../config/hypervisors/disk-serial.ts';
import type { Instance, Node } from '../../../../config/model.ts';
import { kindServes } from '../../../../config/storage/pool-kinds.ts';
import { isOnNode, poolOnNode } from '../../../../config/storage/pools.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { pickSecond, pickTarget, pickTargetWithDisks, whyUnusable } from '../../../planning/pick-node.ts';
import { needLikeSectors } from '../../../planning/sector-sizes.ts';
import { OpError } from '../../../types.ts';
import { type InstanceFacts, instanceFacts, isLost, needInstance, needNode } from '../../common/lookup.ts';
import { withoutPlace } from '../../disk/copied-pool.ts';
import { announceRemoval, removeFormer } from '../../disk/former-disks.ts';
import { makeNewDisks, type NewDisk, placed, planNewDisks, requestsLike } from '../../disk/new-disks.ts';
import { planDisks } from '../../instance/instance-spec.ts';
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

/** Whether enough other nodes have all of the standby's named pools, and those can hold the template. */
function canKeepPools(state: StateView, { disks, owner }: Instance, template: string): boolean {
  const pools = disks
    .flatMap((uuid) => poolOnNode(state, state.get('disks', uuid)!, owner.node) ?? [])
    .filter(({ origin }) => origin === 'named');
  if (pools.length === 0) return true;
  const { group } = needNode(state, owner.node);
  const nodes = state
    .list('nodes')
    .filter((node) => node.uuid !== owner.node && node.group === group && whyUnusable(node).length === 0)
    .filter(({ uuid }) => pools.every((pool) => isOnNode(pool, uuid) && kindServes(pool.kind, template)));
  return nodes.length >= (isReplicated(template) ? 2 : 1);
}

/**
 * If too few nodes are left for the standby's disk template or pools, it gets others, because a slower guest
 * or one without redundancy is better than no guest.
 */
async function planRebuild(
  ctx: RunContext,
  instance: Instance,
): Promise<{ node: Node; disks: readonly NewDisk[] }> {
  const { state } = ctx;
  const own = instance.disk_template;
  const usable = usableTemplates(state);
  const template = isReplicated(own) && !usable.includes(own) ? (usable[0] ?? own) : own;
  const keeps_pools = canKeepPools(state, instance, template);
  // Without the disks, placement ignores their pools. The nodes still check their space.
  const sought = keeps_pools ? instance : { ...instance, disks: [] };
  const { node } = await pickTargetWithDisks(ctx, sought, null);
  const second = isReplicated(template)
    ? (await pickSecond(ctx, sought, [node.uuid, instance.owner.node])).uuid
    : null;
  if (keeps_pools) return { node, disks: planNewDisks(ctx, instance, template, node.uuid, second) };
  const requests = requestsLike(state, instance, template, {}).map(({ params = {}, ...request }, at) => ({
    ...request,
    params: withoutPlace(params),
    serial: diskSerial(instance.disks[at]!),
  }));
  const home = { uuid: instance.uuid, name: instance.name, sub_directory: null };
  const nodes = second === null ? null : [node.uuid, second];
  const disks = planDisks(state, node.uuid, template, home, requests, nodes, ctx.draw.uuid);
  if (second !== null) needLikeSectors(ctx, { primary: node.uuid, template, disks }, second);
  return { node, disks };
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
  const { node, disks } = keeps_disks
    ? { ...(await pickTarget(ctx, instance, null, false)), disks: null }
    : await planRebuild(ctx, instance);
  return {
    facts,
    target: { uuid: node.uuid, name: node.name, boot: node.boot },
    disks,
  };
}

/**
 * Moves the standby if its node is dead or offline, and otherwise does nothing. Returns whether the standby
 * has got new, empty disks.
 * @param verify Throws unless the received backup from which the new disks will be written can be read.
 * @param permit Returns the permit for giving up the disks, once `verify` has passed.
 */
export async function leaveDeadHost(
  ctx: RunContext,
  uuid: string,
  node: string,
  may_rebuild: boolean,
  verify: () => Promise<void>,
  permit: () => Permit,
): Promise<boolean> {
  const answers = await ctx.probe(node);
  const move = await ctx.learn('move', () =>
    answers && !needNode(ctx.state, node).offline ? null : planMove(ctx, uuid, may_rebuild),
  );
  if (move === null) return false;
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
    return false;
  }
  const { dev_type, mirror } = disks[0]!;
  await makeNewDisks(ctx, facts, placed(facts.name, disks), target.uuid, mirror?.nodes[1] ?? null, null);
  const others = facts.disks[0]?.others ?? [];
  await announceRemoval(ctx, facts.disks, [node, ...others]);
  await commitOnLoss(ctx, node, facts, (evidence) =>
    permitted(permit(), {
      type: 'instance-disks',
      time: ctx.wall(),
      ...subject,
      disk_template: dev_type,
      disks,
      owner: { ...owner, evidence },
    }),
  );
  await ctx.log(`it has new ${dev_type} disks`, 'warning');
  await removeFormer(ctx, facts.disks, node, others);
  return true;
}
