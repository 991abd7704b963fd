/**
 * Moves a forthcoming instance (a reservation of a name and of capacity) to other nodes. No host has any data
 * of it, so it is removed and added again in one Raft log entry. Its epoch, the counter of ownership changes,
 * thus stays at 1, which its later creation relies on.
 */

import { withoutData } from '../../../config/copies/permitted.ts';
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
  /**
   * The target node. If null, placement chooses one, except that the new primary node of mirrored disks is
   * their secondary node.
   */
  readonly target: string | null;
  readonly ignore_ipolicy: boolean;
}

type Role = 'primary' | 'second';

/**
 * Whether the instance is forthcoming. This need not be recorded with `ctx.learn`, because it cannot change
 * while the moving opcode holds the instance's lock.
 */
export const isReserved = ({ state }: RunContext, ref: string): boolean =>
  findInstance(state, ref)?.forthcoming === true;

/** @throws OpError if the instance cannot be reserved on the target node. */
export async function moveReservation(ctx: RunContext, given: Move, role: Role): Promise<null> {
  const { add, to, ignored } = await ctx.learn('plan', () => makePlan(ctx, given, role));
  ctx.foretell({ target: to.uuid });
  if (ignored) await ctx.log(ignored, 'warning');
  const time = ctx.wall();
  await ctx.commit('anew', [
    withoutData({ type: 'instance-remove', time, uuid: add.instance.uuid, if_epoch: 1 }),
    { type: 'instance-add', time, ...add },
  ]);
  ctx.pointOfNoReturn();
  await ctx.log(`the ${role} node of forthcoming instance ${add.instance.name} is now ${to.name}`);
  return null;
}

/** Returns the UUIDs of the primary and the secondary node after the move. */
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
    // From `facts` and `target`, other jobs see that capacity on the target is taken (choices.ts).
    facts: { uuid: found.uuid, owner: found.owner },
    target: { uuid: nodes.primary },
  };
}
