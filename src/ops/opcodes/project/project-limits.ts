/**
 * The extra rules that instance opcodes apply to an instance of a project (a tenant): its quota, its networks
 * and its node groups.
 */

import type { StateView } from '../../../config/api.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import { withoutTraffic } from '../../../config/firewall/filter-params.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { withSourceCheck } from '../../../config/projects/boundaries.ts';
import { allowsNode, needAllowedNode, needProject } from '../../../config/projects/lookup.ts';
import { poolRises } from '../../../config/projects/pool-usage.ts';
import type { CountedVolume } from '../../../config/projects/usage.ts';
import { because } from '../../../errors/error-info.ts';
import { isDryRun } from '../../engine/dry-run.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { commitIfAny } from '../../engine/optional-steps.ts';
import { wrongInput } from '../../params.ts';
import { clusterOf, needNetwork, needNode } from '../common/lookup.ts';
import { asOpError, refuseEarly } from '../common/refusals.ts';
import { eachFamily, type NicRequest } from '../instance/instance-spec.ts';

/**
 * Whether the instance belongs to a project. This need not be recorded with `ctx.learn`, because it cannot
 * change while the job holds the instance's lock.
 */
export const isInProject = ({ state }: RunContext, instance_uuid: string): boolean =>
  state.get('instances', instance_uuid)?.project !== undefined;

/**
 * Reserves the quota for these commands now, so that no other job can take it. This is for jobs that do their
 * work before they commit.
 */
export async function holdQuotaFor(
  ctx: RunContext,
  instance_uuid: string,
  commands: readonly JobCommand[],
): Promise<void> {
  if (!isInProject(ctx, instance_uuid)) return;
  // The times are set to 0, because a new leader that resumes the job compares its nested commands with the
  // recorded ones, including their times.
  const timeless = commands.map((command) => ({ ...command, time: 0 }));
  await ctx.commit('hold-quota', [
    { type: 'quota-hold', time: ctx.wall(), job: ctx.job, op: ctx.op, commands: timeless },
  ]);
}

/** Reserves the quota of the storage pools in which `next` will replace the disks with the UUIDs `former`. */
export async function holdPoolQuota(
  ctx: RunContext,
  instance_uuid: string,
  former: readonly string[],
  next: readonly CountedVolume[],
): Promise<void> {
  if (!isInProject(ctx, instance_uuid)) return;
  if (isDryRun(ctx)) return checkPoolQuota(ctx, instance_uuid, former, next);
  await commitIfAny(ctx, 'hold-pool-quota', () => poolHolds(ctx, instance_uuid, former, next));
}

/** Refuses what {@link holdPoolQuota} would refuse, but reserves nothing. */
export function checkPoolQuota(...args: Parameters<typeof holdPoolQuota>): void {
  for (const hold of poolHolds(...args)) refuseEarly(args[0], hold);
}

function poolHolds(
  ctx: RunContext,
  instance_uuid: string,
  former: readonly string[],
  next: readonly CountedVolume[],
): readonly JobCommand[] {
  const { state, job, op } = ctx;
  const project = state.get('projects', state.get('instances', instance_uuid)?.project ?? '');
  if (project === undefined) return [];
  const rises = poolRises(
    clusterOf(state),
    project,
    former.flatMap((uuid) => state.get('disks', uuid) ?? []),
    next,
  );
  if (rises.size === 0) return [];
  return [
    {
      type: 'pool-quota-hold',
      time: ctx.wall(),
      job,
      op,
      project: project.name,
      pools: Object.fromEntries(rises),
    },
  ];
}

/**
 * Gives a NIC of a project's instance a source check (a packet filter that lets it send only from its own
 * addresses), and the IP addresses that the check needs. A NIC without a network gets the project's first
 * network.
 */
export function nicInProject(
  state: StateView,
  name: string | null | undefined,
  request: NicRequest,
): NicRequest {
  if (!name) return request;
  const project = asOpError(() => needProject(state, name));
  const network = request.network ?? project.networks[0];
  if (network === undefined)
    throw wrongInput(
      `project ${name} has no network, so its instances cannot have NICs; an administrator can give it one with skein project modify ${name} --networks NETWORK`,
      because('project-refuses'),
    );
  if (Object.keys(withoutTraffic(request.nicparams)).length > 0)
    throw wrongInput(
      `a NIC in project ${name} cannot set mode, link or vlan; choose a network of the project`,
      because('project-refuses'),
    );
  const from_pool = request.default_ips ?? (request.network === null && request.ips.length === 0);
  return withSourceCheck({
    ...request,
    network,
    ips: from_pool ? eachFamily(needNetwork(state, network)) : request.ips,
  });
}

/** The nodes that placement must leave out, each with the reason. */
export function nodesOutsideProject(
  state: StateView,
  project: string | null | undefined,
): readonly (readonly [string, string])[] {
  if (!project) return [];
  return state
    .list('nodes')
    .filter((node) => !allowsNode(state, project, node))
    .map(({ uuid }) => [uuid, `is outside the node groups of project ${project}`]);
}

/**
 * Refuses a move to a node group that the project may not use. An instance may always move within its current
 * group, so that its node can be evacuated.
 * @throws OpError if the move is not allowed.
 */
export function checkMoveInProject(state: StateView, instance: Instance, target: Node): void {
  if (target.group !== needNode(state, instance.owner.node).group)
    asOpError(() => needAllowedNode(state, instance.project, target));
}
