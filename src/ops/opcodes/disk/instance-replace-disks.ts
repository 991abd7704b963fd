/**
 * Replaces the secondary replicas of an instance's mirrored disks, either on another node or by re-creating
 * them on the same node. Until the new replicas are in sync, only the primary replicas are valid. A running
 * guest keeps running, and its host resyncs the new replicas. The former secondary node keeps its replicas
 * until then (docs/internals/deletion.md, "Setting a replica aside").
 */

import { permitted } from '../../../config/copies/permitted.ts';
import type { SecondaryChange } from '../../../config/copies/secondary.ts';
import { isReplicated, listTemplates, usesDiskGate } from '../../../config/disk-templates.ts';
import { failed_volume } from '../../../config/disks/drbd.ts';
import { isKeptOn, isReusable } from '../../../config/disks/kept-replicas.ts';
import { openChoice } from '../../../config/ha/good-replica.ts';
import { isDisarmedForShutdown } from '../../../config/ha/planned-shutdown.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance, Node } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, targetName } from '../../hooks/declare-hooks.ts';
import { flag, integer, listOf, name, nullable, oneOf, optional, parser, wrongInput } from '../../params.ts';
import type { PoolClaim } from '../../placement-types.ts';
import { built_in_allocator, needUsableNode, pickSecond, secondWarning } from '../../planning/pick-node.ts';
import { claimNamedPoolSpace, needNamedPools } from '../../planning/pool-claims.ts';
import { needLikeSectors } from '../../planning/sector-sizes.ts';
import { disksOf, spaceOf } from '../../preview/intentions.ts';
import type { Intention } from '../../preview/preview-types.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  cluster_shared,
  clusterOf,
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  moveLocks,
  needInstance,
  needNode,
  refOf,
} from '../common/lookup.ts';
import { policyOfMove } from '../move/instance-failover.ts';
import { isReserved, moveReservation } from '../move/reservation-move.ts';
import { checkMoveInProject } from '../project/project-limits.ts';
import { carrySnapshots, snapshotsToCarry, storageFault } from '../snapshot/snapshot-copies.ts';
import { nodeName } from '../snapshot/snapshot-lookup.ts';
import { checkPrimaryReplicas } from './check-primary.ts';
import { lastingProblem } from './disk-problems.ts';
import { claimSpaceAside, fitsAside, needReadablePrimary } from './former-replica.ts';
import { replacePrimary } from './replace-primary.ts';
import { permitFor, refuseIfForbidden } from './secondary-permit.ts';

const parse = parser({
  ...instance_ref,
  mode: oneOf('replace_new_secondary', 'replace_on_secondary', 'replace_on_primary', 'replace_auto'),
  remote_node: nullable(name),
  remote_node_uuid: nullable(name),
  iallocator: nullable(built_in_allocator),
  // The secondary replicas of all disks of an instance are on the same node, so they are always replaced
  // together.
  disks: optional(listOf(integer(0, 15), 16), []),
  ignore_ipolicy: optional(flag, false),
  early_release: optional(flag, false),
  skein_repair: optional(flag, false),
});

const remove_timeout_ms = 120_000;

interface ReplaceParams {
  readonly instance: string;
  readonly mode: 'replace_new_secondary' | 'replace_on_secondary' | 'replace_on_primary' | 'replace_auto';
  /** The new secondary node. If it is null in mode `replace_new_secondary`, placement chooses a node. */
  readonly node: string | null;
  readonly ignore_ipolicy: boolean;
  /** Former replicas are deleted at once, including those that were kept before. */
  readonly early_release: boolean;
  /**
   * True if the job was submitted as a repair, because the secondary node is lost or cannot write its
   * replica. The job does nothing if that problem has gone away.
   */
  readonly skein_repair: boolean;
}

interface Plan {
  readonly space?: readonly PoolClaim[];
  readonly facts: InstanceFacts;
  /** The current secondary node, or null if there are no secondary replicas. */
  readonly from: string | null;
  readonly to: { readonly uuid: string; readonly name: string };
  /** A warning from placement about the new node. It is '' or undefined if there is none. */
  readonly warning?: string;
  /** A warning about violations of the target group's instance policy that are ignored. */
  readonly ignored?: string | null;
  /** Whether the former replicas are kept. Undefined in plans that an older version recorded. */
  readonly keeps?: boolean;
  /**
   * The UUIDs of the disks for which the node `to` still keeps a former replica, which now becomes the
   * secondary again.
   */
  readonly reused?: readonly string[];
  /** Whether the node `to` still keeps a former replica that must be deleted first. */
  readonly deletes_kept?: boolean;
  /** Set if the node `from` seems to have the space to keep its replicas beside the new ones. */
  readonly may_set_aside?: boolean;
  /** Set if the former replicas are not kept, although the user has not asked for that. */
  readonly needs_reading?: boolean;
}

export const instanceReplaceDisks: Opcode<ReplaceParams> = {
  id: 'OP_INSTANCE_REPLACE_DISKS',
  version: 2,
  hooks: instanceHooks('mirrors-replace', {
    env: (scene, { env }) => ({
      MODE: String(scene.input['mode'] ?? ''),
      NEW_SECONDARY: targetName(scene, 'remote_node'),
      OLD_SECONDARY: env['INSTANCE_SECONDARIES'] ?? '',
    }),
  }),
  rights: { kind: 'instance', verb: 'move', params: ['mode', 'remote_node', 'disks', 'early_release'] },
  parse(input) {
    const {
      instance_name,
      instance_uuid,
      mode,
      remote_node,
      remote_node_uuid,
      iallocator,
      disks,
      ignore_ipolicy,
      early_release,
      skein_repair,
    } = parse(input);
    const node = remote_node_uuid ?? remote_node;
    if (mode !== 'replace_new_secondary' && (node !== null || iallocator !== null))
      throw wrongInput(`a node cannot be specified in mode ${mode}`);
    if (node !== null && iallocator !== null)
      throw wrongInput('specify either a new secondary node or an iallocator, not both');
    if (mode === 'replace_new_secondary' && disks.length > 0)
      throw wrongInput('single disks cannot be selected: all disks move to the new secondary node');
    return {
      instance: refOf('instance_name', instance_name, instance_uuid),
      mode,
      node,
      ignore_ipolicy,
      early_release,
      skein_repair,
    };
  },
  summary: (given) => summary('OP_INSTANCE_REPLACE_DISKS', given.instance),
  locks: (given, state) =>
    state.count('instances') === 0 ? [cluster_shared] : moveLocks(state, given.instance, given.node),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    if (given.mode === 'replace_on_primary') return replacePrimary(ctx, given.instance);
    if (given.mode === 'replace_auto') {
      const found = await ctx.learn('instance', () => {
        const instance = needInstance(ctx.state, given.instance);
        if (hasFailedVolume(ctx, instance)) return { failed: true };
        return snapshotsToCarry(ctx.state, instance) ?? instance.uuid;
      });
      if (typeof found !== 'string' && 'facts' in found) {
        await carrySnapshots(ctx, found.facts, found.second);
        return null;
      }
      if (typeof found !== 'string')
        return instanceReplaceDisks.run(ctx, { ...given, mode: 'replace_on_secondary' });
      await ctx.log('nothing to replace: out-of-sync replicas resync automatically');
      return null;
    }
    if (given.mode === 'replace_new_secondary' && !given.skein_repair && isReserved(ctx, given.instance))
      return moveReservation(ctx, { ...given, target: given.node }, 'second');
    const plan = await ctx.learn('plan', () => makePlan(ctx, given));
    if (plan === null) {
      await ctx.log('nothing to replace: the secondary node is back, and its replica resyncs automatically');
      return null;
    }
    const { facts, from, to, keeps, reused = [] } = plan;
    const in_place = from === to.uuid || plan.deletes_kept === true;
    const new_disks = facts.disks.filter(({ spec }) => !reused.includes(spec.uuid));
    ctx.foretell({ target: to.uuid });
    ctx.intend(toReplace(plan));
    if (plan.warning) await ctx.log(plan.warning, 'warning');
    if (plan.ignored) await ctx.log(plan.ignored, 'warning');
    const { problems } = await ctx.step('check', to.uuid, 'node.check', {
      hypervisor: facts.hypervisor,
      disk_template: facts.disk_template,
      os: '',
      memory_mib: 0,
      hvparams: {},
      nics: [],
      ...(in_place ? {} : { new_disks }),
    });
    if (problems.length > 0)
      throw new OpError(
        'OpPrereqError',
        `node ${to.name} cannot hold the secondary replica of instance ${facts.name}: ${problems.join('; ')}`,
        'environment_error',
      );
    await checkPrimaryReplicas(ctx, facts.uuid);
    const aside = plan.may_set_aside === true && (await fitsAside(ctx, facts, to.uuid));
    if (plan.needs_reading && !aside) {
      // The reading takes long, so what would be refused afterwards is refused now.
      await permitFor(ctx, facts, changeOf(ctx, given));
      await needReadablePrimary(ctx, facts, nodeName(ctx.state, from ?? ''));
    }
    if (in_place) await removeFormer(ctx, plan, aside);
    await makeCopies(ctx, new_disks, to.uuid);
    const permit = await permitFor(ctx, facts, changeOf(ctx, given));
    // After this commit, the former replica is no longer valid.
    await ctx.commit('second', [
      permitted(permit, {
        type: 'mirror-secondary',
        time: ctx.wall(),
        uuid: facts.uuid,
        if_epoch: facts.owner.epoch,
        node: to.uuid,
        ...(keeps && ({ keep: 'all' } as const)),
      }),
    ]);
    ctx.pointOfNoReturn();
    await ctx.log(
      `the secondary replica of instance ${facts.name} is now on node ${to.name}; it can be used for failover when it is in sync (skein instance list -o name,mirror)`,
    );
    if (keeps && from !== null && (aside || !in_place))
      await ctx.log(`node ${nodeName(ctx.state, from)} keeps the former replica until then`);
    await carrySnapshots(ctx, facts, to.uuid);
    return null;
  },
};

const toReplace =
  ({ facts: { uuid, name: instance }, from, to, keeps, reused = [], ...plan }: Plan): Intention =>
  (preview) => {
    const { state } = preview.cluster;
    const disks = disksOf(state, uuid);
    function deleteOn(node: string, when: string): void {
      const text = `delete the old secondary replica of instance ${instance} on node ${nodeName(state, node)} ${when}`;
      // A replica that is kept holds its space beyond the end of the job.
      const frees = when === first ? spaceOf(state, [node], disks) : [];
      preview.add({ kind: 'delete', instance, text, frees });
    }
    const first = 'before the new one is in sync';
    const is_kept = from === to.uuid ? plan.may_set_aside : keeps;
    if (plan.deletes_kept) deleteOn(to.uuid, first);
    if (from !== null && !is_kept) deleteOn(from, first);
    preview.add({
      kind: 'create',
      instance,
      to: to.uuid,
      text: `create a secondary replica of instance ${instance} on node ${to.name}`,
      needs: spaceOf(
        state,
        [to.uuid],
        disks.filter((disk) => !reused.includes(disk.uuid)),
      ),
    });
    if (from !== null && is_kept) deleteOn(from, 'when the new one is in sync');
    preview.cluster.setSecondary(uuid, to.uuid);
  };

/**
 * A user who rebuilds the secondary, releases it early, or replaces it when asked to choose has decided for
 * the primary replicas. Repair never makes that choice.
 */
function changeOf({ state }: RunContext, given: ReplaceParams): SecondaryChange {
  const is_choice = given.early_release || openChoice(state, needInstance(state, given.instance)) !== null;
  return given.mode === 'replace_on_secondary' || (is_choice && !given.skein_repair) ? 'discard' : 'drop';
}

/** Whether DRBD has detached a volume of the secondary. */
function hasFailedVolume({ ports }: RunContext, { owner, disks }: Instance): boolean {
  const reported = ports.live(owner.node)?.mirrors ?? [];
  return reported.some(({ disk, problem }) => disks.includes(disk) && problem === failed_volume);
}

/**
 * Removes the old replicas from the node that will get the new ones, or has it set them `aside`. From before
 * the old files go until the new ones exist, the configuration has no secondary replica. Otherwise data that
 * was resynced to an old file would count as present in the new file.
 */
async function removeFormer(ctx: RunContext, { facts, to, keeps }: Plan, aside: boolean): Promise<void> {
  const { uuid, name: instance, owner } = facts;
  const keep = keeps && ({ keep: 'earlier' } as const);
  const permit = await permitFor(ctx, facts, 'discard');
  await ctx.commit('without', [
    permitted(permit, {
      type: 'mirror-secondary',
      time: ctx.wall(),
      uuid,
      if_epoch: owner.epoch,
      node: null,
      ...keep,
      ...(aside && { aside }),
    }),
  ]);
  // Canceling the job now would leave the instance without a secondary replica.
  ctx.pointOfNoReturn();
  // The node deletes its stale replicas by itself and records that it has done so, just as after it returns
  // from being lost.
  const holdsSpace = (disk: string): boolean => {
    const record = ctx.state.get('aside_replicas', disk);
    if (record?.node === to.uuid && record.status === 'released') return true;
    return ctx.state.get('disks', disk)?.mirror?.stale?.includes(to.uuid) === true;
  };
  const isGone = () => !ctx.state.get('instances', uuid)?.disks.some(holdsSpace);
  const gone = await ctx.learn('gone', () =>
    ctx.until(isGone, remove_timeout_ms, `node ${to.name} to remove its old replica`),
  );
  if (gone) return;
  throw new OpError(
    'OpExecError',
    `node ${to.name} has not removed its old replica of instance ${instance} yet, so the instance has no secondary replica; create one later with: skein instance replace-disks -n ${to.name} ${instance}`,
    'environment_error',
  );
}

async function makeCopies(ctx: RunContext, disks: InstanceFacts['disks'], node: string): Promise<void> {
  for (const { template, spec } of disks) {
    const undo = { verb: 'disk.remove', args: { template, disk: spec } } as const;
    await ctx.step(`create-${spec.index}`, node, 'disk.create', { disk: spec.uuid }, { undo });
  }
}

async function makePlan(ctx: RunContext, given: ReplaceParams): Promise<Plan | null> {
  const facts = instanceFacts(ctx.state, given.instance);
  if (facts.disks.length === 0 || !isReplicated(facts.disk_template))
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} has disk template ${facts.disk_template}, which has no replicas: expected ${listTemplates(isReplicated)}`,
      'wrong_state',
    );
  const instance = needInstance(ctx.state, facts.uuid);
  const nodes = ctx.state.get('disks', instance.disks[0] ?? '')?.mirror?.nodes ?? [];
  const from = nodes.find((node) => node !== facts.owner.node) ?? null;
  const mirrorOf = (disk: string) => ctx.state.get('disks', disk)?.mirror;
  const fails = lastingProblem(instance, mirrorOf, ctx.ports.live(facts.owner.node)) !== null;
  const isBack = (node: string): boolean =>
    ctx.ports.evidence(node) === null && !isDisarmedForShutdown(needNode(ctx.state, node));
  if (given.skein_repair && !fails && from !== null && isBack(from)) return null;
  if (changeOf(ctx, given) === 'drop') refuseIfForbidden(ctx, instance, 'drop');
  const keeps = !given.early_release && levelHas(clusterOf(ctx.state).feature_level, 'a kept replica');
  const disks = instance.disks.flatMap((uuid) => ctx.state.get('disks', uuid) ?? []);
  const replicas = { primary: facts.owner.node, template: facts.disk_template, disks };
  if (given.mode === 'replace_on_secondary') {
    if (from === null)
      throw new OpError('OpPrereqError', `instance ${facts.name} has no secondary replica`, 'wrong_state');
    const { uuid, name: node_name } = needUsableNode(needNode(ctx.state, from));
    needNamedPools(ctx, uuid, disks);
    needLikeSectors(ctx, replicas, uuid);
    const space = given.early_release ? null : claimSpaceAside(ctx, uuid, disks);
    return {
      facts,
      from,
      to: { uuid, name: node_name },
      keeps,
      needs_reading: !given.early_release,
      ...(space && { space, may_set_aside: true }),
    };
  }
  const named = given.node === null ? null : needNode(ctx.state, given.node);
  const reusedOn = (node: string): readonly string[] =>
    disks.filter((disk) => isReusable(disk, node)).map(({ uuid }) => uuid);
  // Nodes that still have an old replica are excluded, because their pending deletion could remove the new
  // replica.
  const holders = [...new Set([facts.owner.node, ...facts.disks.flatMap(({ others = [] }) => others)])];
  const taken = holders.filter((node) => reusedOn(node).length === 0);
  const is_taken = named !== null && taken.includes(named.uuid);
  const deletes_kept = is_taken && disks.some(({ mirror }) => isKeptOn(mirror, named.uuid));
  if (is_taken && !(deletes_kept && given.early_release))
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} already has a replica on node ${named.name}${deletes_kept ? ', which is kept until its successor is in sync; to delete it and create a new one there, add --early-release' : ''}`,
      'wrong_state',
    );
  // A node may lack the space for new replicas only because of those that it has set aside.
  const frees_aside =
    given.early_release &&
    disks.some(({ uuid }) => named && ctx.state.get('aside_replicas', uuid)?.node === named.uuid);
  const to = named === null ? await pickNode(ctx, instance, holders, taken) : needUsableNode(named);
  if (!given.skein_repair) checkMoveInProject(ctx.state, instance, to);
  needLikeSectors(ctx, replicas, to.uuid);
  const ignored = policyOfMove(ctx, facts, to, given.ignore_ipolicy || given.skein_repair);
  const warning = await secondWarning(ctx, instance, to);
  // A replica that is reused or deleted first already has its space on the node.
  const added = disks.map((disk) =>
    deletes_kept || frees_aside || isReusable(disk, to.uuid) ? { ...disk, size: 0 } : disk,
  );
  return {
    facts,
    space: claimNamedPoolSpace(ctx, [to.uuid], added),
    from,
    to: { uuid: to.uuid, name: to.name },
    ignored,
    warning,
    keeps,
    reused: frees_aside ? [] : reusedOn(to.uuid),
    deletes_kept: deletes_kept || frees_aside,
    needs_reading: !keeps && !given.early_release && !given.skein_repair && from !== null,
  };
}

/**
 * Chooses the new secondary node. A resync overwrites a kept replica, so a node with a kept replica is chosen
 * only if no other node is suitable.
 */
async function pickNode(
  ctx: RunContext,
  instance: Instance,
  holders: readonly string[],
  taken: readonly string[],
): Promise<Node> {
  const paths = ctx.ports.live(instance.owner.node)?.probes?.problems ?? [];
  const failing = ctx.state.list('nodes').flatMap(({ uuid, name }) => {
    const is_blocked =
      usesDiskGate(instance.disk_template) && paths.some(({ id }) => id === `mirror-port/${name}`);
    const fault = is_blocked
      ? 'the primary node cannot reach its port'
      : storageFault(ctx, uuid, instance.disks);
    return fault === null || taken.includes(uuid) ? [] : [[uuid, `cannot hold a replica: ${fault}`] as const];
  });
  try {
    return await pickSecond(ctx, instance, holders, undefined, failing);
  } catch (error) {
    if (!(error instanceof OpError) || taken.length === holders.length) throw error;
    return pickSecond(ctx, instance, taken, undefined, failing);
  }
}
