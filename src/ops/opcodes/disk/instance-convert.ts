/**
 * Converts the disks of a stopped instance to another disk template (docs/reference/instance-operations.md).
 * New disks are created and filled, one Raft log entry swaps them for the old disks, and the old disks are
 * then deleted. Whichever node fails at whatever moment, the instance has a complete set of either the old or
 * the new disks. The steps for a running instance are in live-convert.ts.
 */

import type { StateView } from '../../../config/api.ts';
import { permitted } from '../../../config/copies/permitted.ts';
import { hasDisks, isLocal, isReplicated, templatesWhere } from '../../../config/disk-templates.ts';
import type { Instance, LockRequest, Node, Params } from '../../../config/model.ts';
import { followsDryShutdown } from '../../engine/dry-run.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { noNodeFits } from '../../planning/no-capacity.ts';
import {
  admissionOf,
  admitReservation,
  needUsableNode,
  pickSecond,
  runningRow,
  warningOf,
} from '../../planning/pick-node.ts';
import { newViolations, obeyPolicy, policySubjectOf, violationsIn } from '../../planning/policy-check.ts';
import { claimNamedPoolSpace } from '../../planning/pool-claims.ts';
import type { SizedDisk } from '../../planning/pool-space.ts';
import { deleteFormer, disksOf, holdersOf, nodesText, spaceOf } from '../../preview/intentions.ts';
import type { Intention } from '../../preview/preview-types.ts';
import { OpError } from '../../types.ts';
import { checkDevices } from '../common/device-check.ts';
import {
  clusterOf,
  diskLocks,
  factsOfAny,
  groupOfNode,
  type InstanceFacts,
  moveLocks,
  needInstance,
  needNode,
} from '../common/lookup.ts';
import { checkHvConflicts } from '../common/param-check.ts';
import { unusedDiscard } from '../instance/unused-discard.ts';
import { holdPoolQuota } from '../project/project-limits.ts';
import { refuseSnapshots } from '../snapshot/snapshot-lookup.ts';
import { announceRemoval, removeFormer } from './former-disks.ts';
import { checkLiveConversion, convertLive } from './live-convert.ts';
import { checkStorage, makeNewDisks, type NewDisk, placed, planNewDisks, requestsLike } from './new-disks.ts';
import { permitFor, refuseIfForbidden } from './secondary-permit.ts';
import { unusedSubDirectory } from './sub-directory.ts';
import { fitNewDisks, needRecordedSizes } from './whole-volumes.ts';

/**
 * The templates that disks can be converted from and to. As in Ganeti, `diskless` is excluded because it has
 * no disks.
 */
export const convertible = templatesWhere(hasDisks);

export interface Conversion {
  readonly instance: string;
  readonly disk_template: (typeof convertible)[number];
  /** The secondary node for mirrored disks. If null, placement chooses a node if the template needs one. */
  readonly second: string | null;
  readonly ignore_ipolicy: boolean;
  /** The storage subdirectory for the new disks, or null to keep that of the current disks. */
  readonly file_storage_dir: string | null;
  /** The disk parameters to set on each new disk. */
  readonly params: Params;
}

interface Plan {
  readonly facts: InstanceFacts;
  readonly disks: readonly NewDisk[];
  readonly second: string | null;
  /** The nodes that have secondary replicas of the old disks. */
  readonly others: readonly string[];
  readonly space?: ReturnType<typeof claimNamedPoolSpace>;
  readonly warnings: readonly string[];
}

/**
 * The locks keep every node that gets new disks or loses old ones from being removed during the conversion.
 */
export function conversionLocks(
  state: StateView,
  { instance, disk_template, second }: Conversion,
): readonly LockRequest[] {
  return isReplicated(disk_template) ? moveLocks(state, instance, second) : diskLocks(state, instance);
}

export async function convertDisks(ctx: RunContext, given: Conversion): Promise<void> {
  const plan = await ctx.learn('plan', () => makePlan(ctx, given));
  const { facts, second, others } = plan;
  ctx.intend(toConvert(plan, given.disk_template));
  for (const warning of plan.warnings) await ctx.log(warning, 'warning');
  await needRecordedSizes(ctx, facts);
  await holdPoolQuota(
    ctx,
    facts.uuid,
    facts.disks.map(({ spec }) => spec.uuid),
    plan.disks,
  );
  // A real run checks the storage only after its first change.
  if (ctx.is_dry && !facts.forthcoming)
    for (const [at, node] of nodesOf(plan).entries())
      await checkStorage(ctx, `dry-storage-${at}`, facts, node, placed(facts.name, plan.disks));
  if (facts.admin_state === 'up') return await convertLive(ctx, facts, given.disk_template, plan.disks);
  const former = facts.disks.map(({ template, spec }) => ({ template, spec }));
  const { node } = facts.owner;
  const disks = facts.forthcoming ? plan.disks : await fitNewDisks(ctx, node, facts.name, plan.disks);
  if (!facts.forthcoming) {
    // Announce the removal, so that a node that is unreachable later deletes the old disks by itself. Only
    // the nodes with old secondary replicas need this notice. Nodes that create new disks learn of the
    // removal from those steps.
    await announceRemoval(ctx, former, others);
    await makeNewDisks(ctx, facts, placed(facts.name, disks), node, second, former);
  }
  const { uuid, owner, name } = facts;
  const { disk_template } = given;
  const permit = await permitFor(ctx, facts, 'drop');
  await ctx.commit('switch', [
    permitted(permit, {
      type: 'instance-disks',
      time: ctx.wall(),
      uuid,
      if_epoch: owner.epoch,
      disk_template,
      disks,
    }),
  ]);
  ctx.pointOfNoReturn();
  if (facts.forthcoming) return;
  await ctx.log(`converted instance ${name} to disk template ${disk_template}`);
  await removeFormer(ctx, former, node, others);
}

const nodesOf = ({ facts: { owner }, second }: Plan): readonly string[] =>
  second === null ? [owner.node] : [owner.node, second];

const toConvert =
  (plan: Plan, template: string): Intention =>
  (preview) => {
    const { state } = preview.cluster;
    const { uuid, name, admin_state, forthcoming } = plan.facts;
    const how = admin_state === 'up' ? ' while it runs' : '';
    preview.add({
      kind: 'create',
      instance: name,
      text: `convert the disks of instance ${name} to ${template} on ${nodesText(state, nodesOf(plan))}${how}`,
      needs: spaceOf(state, nodesOf(plan), plan.disks),
      ...(plan.second !== null && { to: plan.second }),
    });
    if (!forthcoming) deleteFormer(preview, name, disksOf(state, uuid), holdersOf(state, uuid));
    preview.cluster.replaceDisks(uuid, template, plan.disks);
  };

async function makePlan(ctx: RunContext, given: Conversion): Promise<Plan> {
  const { state } = ctx;
  const { disk_template, second: wanted } = given;
  const found = factsOfAny(state, given.instance);
  const facts: InstanceFacts = followsDryShutdown(ctx, found.uuid)
    ? { ...found, admin_state: 'down' }
    : found;
  const refuse = (what: string): never => {
    throw new OpError('OpPrereqError', `instance ${facts.name} ${what}`, 'wrong_state');
  };
  if (facts.disk_template === disk_template)
    throw wrongInput(`instance ${facts.name} already has disk template ${disk_template}`);
  if (facts.disks.length === 0)
    throw wrongInput(
      `instance ${facts.name} has disk template ${facts.disk_template}, so it has no disks to convert`,
    );
  refuseSnapshots(state, facts, 'be converted');
  if (facts.admin_state === 'up') checkLiveConversion(state, facts, disk_template);
  const enabled = clusterOf(state).enabled_disk_templates;
  if (!enabled.includes(disk_template))
    refuse(
      `cannot be converted: disk template ${disk_template} is not enabled: expected one of ${enabled.join(', ')}`,
    );
  const instance = needInstance(state, facts.uuid);
  refuseIfForbidden(ctx, instance, 'drop');
  const changed = { ...instance, disk_template };
  checkHvConflicts(clusterOf(state), changed);
  const ignored = checkPolicy(state, instance, changed, given.ignore_ipolicy);
  const sized = requestsLike(state, instance, disk_template, given.params).map(
    ({ size_mib, params = {} }) => ({ size: size_mib, params }),
  );
  const second = isReplicated(disk_template) ? await secondFor(ctx, changed, sized, wanted) : null;
  const was_movable = !isLocal(facts.disk_template);
  const warning = was_movable && second === null ? '' : await admit(ctx, changed, sized, second);
  const disks = planNewDisks(
    ctx,
    instance,
    disk_template,
    facts.owner.node,
    second?.uuid ?? null,
    given.file_storage_dir,
    given.params,
  );
  checkDevices(clusterOf(state), groupOfNode(state, facts.owner.node), changed, disks);
  if (facts.forthcoming) await admitReservation(ctx, changed, disks);
  return {
    facts,
    disks,
    second: second?.uuid ?? null,
    others: [...new Set(facts.disks.flatMap(({ others = [] }) => others))],
    ...(!facts.forthcoming && {
      space: claimNamedPoolSpace(ctx, disks[0]!.mirror?.nodes ?? [facts.owner.node], disks),
    }),
    warnings: [
      ignored ?? '',
      warning,
      ...unusedSubDirectory(given.file_storage_dir, disks),
      ...unusedDiscard(changed),
    ].filter((text) => text !== ''),
  };
}

async function secondFor(
  ctx: RunContext,
  instance: Instance,
  disks: readonly SizedDisk[],
  wanted: string | null,
): Promise<Node> {
  const { node } = instance.owner;
  if (wanted === null) return await pickSecond(ctx, instance, [node], disks);
  const named = needUsableNode(needNode(ctx.state, wanted));
  if (named.uuid !== node) return named;
  throw new OpError(
    'OpPrereqError',
    `node ${named.name} is the primary node of instance ${instance.name}; choose another node as its secondary`,
    'wrong_state',
  );
}

/**
 * Checks the instance policy. Only violations that the conversion introduces count, and existing ones are
 * ignored.
 */
function checkPolicy(
  state: StateView,
  instance: Instance,
  changed: Instance,
  ignore: boolean,
): string | null {
  const cluster = clusterOf(state);
  const group = groupOfNode(state, instance.owner.node);
  const broken = (one: Instance) => violationsIn(cluster, group, policySubjectOf(state, cluster, one));
  return obeyPolicy(instance.name, newViolations(broken(changed), broken(instance)), ignore);
}

/**
 * Checks that the converted instance does not break N+1 redundancy, because other nodes must keep failover
 * capacity for it once it runs again. Returns a warning, or '' if there is none. Throws if the secondary node
 * cannot take the instance, or if the cluster parameter `admission` refuses it.
 */
async function admit(
  ctx: RunContext,
  changed: Instance,
  disks: readonly SizedDisk[],
  second: Node | null,
): Promise<string> {
  const { state, ports } = ctx;
  const cluster = clusterOf(state);
  const instance = runningRow(ctx, changed, disks);
  const where = { node: changed.owner.node, ...(second === null ? {} : { second: second.uuid }) };
  const ask = { type: 'admit', instance, ...where, ...admissionOf(cluster) } as const;
  let answer = await ports.placement.choose(ask, () => null);
  // A stopped instance reserves memory on its secondary node, even if its primary node lacks the capacity to
  // start it.
  if (ask.admission === 'refuse' && answer.refused.some(({ node }) => node === where.node))
    answer = await ports.placement.choose(
      { ...ask, instance: { ...instance, status: 'ADMIN_down' } },
      () => null,
    );
  if (answer.refused.some(({ node }) => node === second?.uuid))
    throw noNodeFits(`no node can hold the secondary replica of instance ${changed.name}`, answer.refused);
  // A lack of capacity on the current primary node is not reported here. The next start of the instance will
  // report it.
  return answer.refused.length > 0 ? '' : warningOf(ctx, answer);
}
