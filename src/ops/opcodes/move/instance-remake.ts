/**
 * Re-creates an instance whose data was permanently lost with its node. Empty disks are created on another
 * node and the OS is installed on them. One Raft log entry then gives the instance the new node and disks
 * (docs/reference/repair.md, "Reinstallation"). Until that entry the instance is unchanged. The old disks on
 * the lost node are never touched.
 */

import { asAsked, type JobCommand } from '../../../config/copies/permitted.ts';
import { essentialLink } from '../../../config/firewall/nic-link.ts';
import { remakeProblem, remakeView } from '../../../config/ha/recreate.ts';
import type { Evidence, Instance, Owner, Params } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { NicLink } from '../../../drivers/network/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, moveEnv } from '../../hooks/declare-hooks.ts';
import { flag, optional, parser } from '../../params.ts';
import type { PoolClaim } from '../../placement-types.ts';
import { leastMemory } from '../../planning/ballooning.ts';
import { needUsableNode, pickSecond, pickTargetWithDisks, placeWarning } from '../../planning/pick-node.ts';
import { claimNamedPoolSpace } from '../../planning/pool-claims.ts';
import { inTurn, toCreateDisks, toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  chosenLocks,
  clusterOf,
  groupOfNode,
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  moveLocks,
  needInstance,
  needNode,
  refOf,
} from '../common/lookup.ts';
import { makeNewDisks, type NewDisk, placed, planNewDisks } from '../disk/new-disks.ts';
import { startGuest } from '../instance/instance-steps.ts';
import { onlyAtCreation, osRefused } from '../instance/os-check.ts';
import { osImageIn, writeOsImage } from '../instance/os-image.ts';
import { commitOnLoss } from './instance-failover.ts';
import { cannotTake } from './target-check.ts';

const parse = parser({ ...instance_ref, skein_repair: { ...optional(flag, true), unused: true } });

/** The plan for an instance's new node and new disks. */
export interface NewPlace {
  readonly space?: readonly PoolClaim[];
  readonly facts: InstanceFacts;
  readonly os: string;
  /** The OS image for the first disk. Undefined if there is none. */
  readonly image?: string;
  readonly target: { readonly uuid: string; readonly name: string; readonly boot: number };
  /** The UUID of the secondary node, or null if the disks are not mirrored. */
  readonly second: string | null;
  /** A warning about the effect on N+1 redundancy, or '' if it does not get worse. */
  readonly warning: string;
  readonly disks: readonly NewDisk[];
  readonly memory_mib: number;
  readonly hvparams: Params;
  readonly nics: readonly NicLink[];
}

export const instanceRemake: Opcode<{ readonly instance: string }> = {
  id: 'OP_INSTANCE_REMAKE',
  version: 2,
  rights: 'internal',
  hooks: instanceHooks('instance-failover', { env: moveEnv }),
  parse(input) {
    const { instance_name, instance_uuid } = parse(input);
    return { instance: refOf('instance_name', instance_name, instance_uuid) };
  },
  summary: (given) => summary('OP_INSTANCE_REMAKE', given.instance),
  locks: (given, state) => moveLocks(state, given.instance, null),
  locksLeft: chosenLocks,
  effectOnGuest: () => 'ownership',
  async run(ctx: RunContext, given) {
    const plan = await ctx.learn('plan', () => makePlan(ctx, given.instance));
    const { facts, target, os } = plan;
    const owner = await makeThere(ctx, plan, true);
    await ctx.log(
      `instance ${facts.name} was re-created from ${plan.image ?? os} on node ${target.name} (epoch ${owner.epoch}); its old disks remain on node ${facts.node_name}`,
      'warning',
    );
    if (facts.admin_state === 'up')
      await startGuest(ctx, facts, target.uuid, owner.epoch, { hvparams: {}, paused: false, undo: false });
    return null;
  },
};

/**
 * Creates the new disks, empty or with the OS installed, and then gives the instance these disks and the new
 * node. The leader must have proof that the former node is lost and no longer runs the guest.
 */
export async function makeThere(ctx: RunContext, plan: NewPlace, install: boolean): Promise<Owner> {
  const { facts, target, second, disks } = plan;
  ctx.foretell({ target: target.uuid });
  ctx.intend(
    inTurn(
      toCreateDisks(facts.name, disks, disks[0]?.mirror?.nodes ?? [target.uuid]),
      toDelete(facts.name, `give up the disks of instance ${facts.name} on node ${facts.node_name}`),
    ),
  );
  if (plan.warning) await ctx.log(plan.warning, 'warning');
  await checkTarget(ctx, install ? plan : { ...plan, os: '' });
  const made = placed(facts.name, disks);
  await makeNewDisks(ctx, facts, made, target.uuid, second, null);
  if (install && plan.image)
    await writeOsImage(ctx, target.uuid, { instance: facts.uuid, image: plan.image, disk: made[0]! });
  else if (install)
    await ctx.step('install', target.uuid, 'os.create', {
      instance: facts.uuid,
      reinstall: true,
      osparams: {},
      disks: made,
    });
  const change = (evidence: Evidence): JobCommand =>
    asAsked({
      type: 'instance-disks',
      time: ctx.wall(),
      uuid: facts.uuid,
      if_epoch: facts.owner.epoch,
      disk_template: facts.disk_template,
      disks,
      owner: { node: target.uuid, boot: target.boot, evidence },
    });
  const owner = await commitOnLoss(ctx, facts.owner.node, facts, change);
  ctx.pointOfNoReturn();
  return owner;
}

async function makePlan(ctx: RunContext, ref: string): Promise<NewPlace> {
  const { state } = ctx;
  const instance = needInstance(state, ref);
  const problem = remakeProblem(remakeView(clusterOf(state), state), instance, ctx.wall());
  if (problem !== null)
    throw new OpError('OpPrereqError', `instance ${instance.name} ${problem}`, 'wrong_state');
  const image = osImageIn(instance.osparams);
  return { ...(await planPlace(ctx, instance, [])), ...(image !== '' && { image }) };
}

/**
 * Chooses the nodes and plans the disks. Call it inside `ctx.learn`.
 * @param nodes The names or UUIDs of the primary and the secondary node. If the list is empty, placement
 * chooses them.
 */
export async function planPlace(
  ctx: RunContext,
  instance: Instance,
  nodes: readonly string[],
): Promise<NewPlace> {
  const { state } = ctx;
  const [first = null, other] = nodes;
  const facts = instanceFacts(state, instance.uuid);
  const mirrored = facts.disks.some(({ others }) => others !== undefined);
  const { node: target, warning } = await pickTargetWithDisks(ctx, instance, first);
  const taken = [target.uuid, facts.owner.node, ...facts.disks.flatMap(({ others = [] }) => others)];
  const pick = () =>
    other === undefined
      ? pickSecond(ctx, instance, [...new Set(taken)])
      : needUsableNode(needNode(state, other));
  const second = mirrored ? (await pick()).uuid : null;
  const disks = planNewDisks(ctx, instance, instance.disk_template, target.uuid, second);
  return {
    facts,
    os: instance.os,
    target: { uuid: target.uuid, name: target.name, boot: target.boot },
    second,
    warning: second === null ? warning : await placeWarning(ctx, instance, { node: target.uuid, second }),
    disks,
    space: claimNamedPoolSpace(ctx, second === null ? [] : [second], disks),
    ...needsOf(ctx, instance, target.uuid),
  };
}

function needsOf(
  ctx: RunContext,
  instance: Instance,
  target: string,
): Pick<NewPlace, 'memory_mib' | 'hvparams' | 'nics'> {
  const cluster = clusterOf(ctx.state);
  return {
    memory_mib: instance.admin_state === 'up' ? leastMemory(ctx.state, instance, target) : 0,
    hvparams: fillHvParams(cluster, instance),
    nics: instance.nics.map((nic) => essentialLink(ctx.state, nic, groupOfNode(ctx.state, target))),
  };
}

async function checkTarget(ctx: RunContext, { facts, target, os, ...needs }: NewPlace): Promise<void> {
  const { memory_mib, nics } = needs;
  const { problems, os_problem, os_untrusted } = await ctx.step('check', target.uuid, 'node.check', {
    hypervisor: facts.hypervisor,
    disk_template: facts.disk_template,
    os,
    memory_mib,
    hvparams: { ...needs.hvparams },
    nics,
  });
  if (os_problem) throw osRefused(target.name, os_problem);
  if (os_untrusted) throw onlyAtCreation(os);
  if (problems.length > 0) throw cannotTake(target.name, facts.name, problems);
}
