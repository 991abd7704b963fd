/**
 * Gives a forthcoming instance other nodes. No host has anything of it, so it is entered anew, in one entry
 * and under epoch 1 again, which its making counts on.
 */

import type { Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import {
  admitReservation,
  needUsableNode,
  pickSecond,
  pickTargetWithDisks,
} from '../../planning/pick-node.ts';
import { obeyPolicy, policySubjectOf, violationsIn } from '../../planning/policy-check.ts';
import { clusterOf, findInstance, groupOfNode, needInstance, needNode } from '../common/lookup.ts';
import { planNewDisks } from '../disk/new-disks.ts';
import { asEntered, refuseRecovered } from '../instance/instance-commit.ts';
import { checkMoveInProject } from '../project/project-limits.ts';

interface Move {
  readonly instance: string;
  /** null: one is chosen; for the first node of mirrored disks their second. */
  readonly target: string | null;
  readonly ignore_ipolicy: boolean;
}

type Role = 'primary' | 'second';

/** Need not be learnt: it does not change while an op that moves the instance has its lock. */
export const isReserved = ({ state }: RunContext, ref: string): boolean =>
  findInstance(state, ref)?.forthcoming === true;

/** @throws OpError where it could not be reserved there */
export async function moveReservation(ctx: RunContext, given: Move, role: Role): Promise<null> {
  const { add, to, ignored } = await ctx.learn('plan', () => makePlan(ctx, given, role));
  ctx.foretell({ target: to.uuid });
  if (ignored) await ctx.log(ignored, 'warning');
  const time = ctx.wall();
  await ctx.commit('anew', [
    { type: 'instance-remove', time, uuid: add.instance.uuid, if_epoch: 1 },
    { type: 'instance-add', time, ...add },
  ]);
  ctx.pointOfNoReturn();
  await ctx.log(`the ${role} node of forthcoming instance ${add.instance.name} is now ${to.name}`);
  return null;
}

/** uuids. */
async function nodesFor(
  ctx: RunContext,
  found: Instance,
  { target }: Move,
  role: Role,
): Promise<{ readonly primary: string; readonly second: string | null }> {
  const primary = found.owner.node;
  const second = ctx.state.get('disks', found.disks[0] ?? '')?.mirror?.nodes[1] ?? null;
  const named = target === null ? null : needNode(ctx.state, target).uuid;
  if (role === 'primary') {
    if (second !== null && (named ?? second) === second) return { primary: second, second: primary };
    return { primary: (await pickTargetWithDisks(ctx, found, named)).node.uuid, second };
  }
  if (second === null)
    throw wrongInput(
      `instance ${found.name} has no secondary node: its disk template is ${found.disk_template}`,
    );
  if (named === primary || named === second)
    throw wrongInput(`instance ${found.name} is already on node ${target}`);
  return { primary, second: named ?? (await pickSecond(ctx, found, [primary, second])).uuid };
}

async function makePlan(ctx: RunContext, given: Move, role: Role) {
  const { state } = ctx;
  const found = needInstance(state, given.instance);
  refuseRecovered(found);
  const nodes = await nodesFor(ctx, found, given, role);
  const to = needUsableNode(needNode(state, nodes[role]!));
  checkMoveInProject(state, found, to);
  const disks = planNewDisks(ctx, found, found.disk_template, nodes.primary, nodes.second);
  await admitReservation(ctx, found, disks, nodes.primary);
  const cluster = clusterOf(state);
  const violations =
    to.group === needNode(state, found.owner.node).group
      ? []
      : violationsIn(cluster, groupOfNode(state, to.uuid), policySubjectOf(state, cluster, found));
  const changes = {
    forthcoming: true,
    primary_node: nodes.primary,
    disks: disks.map(({ uuid }) => uuid),
  } as const;
  return {
    add: {
      instance: { ...asEntered(found), ...changes },
      disks,
      boot: needNode(state, nodes.primary).boot,
      kept: { [found.uuid]: { serial_no: found.serial_no + 1, ctime: found.ctime, mtime: ctx.wall() } },
    },
    to: { uuid: to.uuid, name: to.name },
    ignored: obeyPolicy(found.name, violations, given.ignore_ipolicy),
    // By these two others see that its room there is taken (choices.ts).
    facts: { uuid: found.uuid, owner: found.owner },
    target: { uuid: nodes.primary },
  };
}
