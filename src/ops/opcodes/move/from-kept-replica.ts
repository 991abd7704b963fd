/**
 * The checks for `failover --from-kept-replica` (docs/runbooks/kept-replica.md). A kept replica is a former
 * secondary replica of mirrored disks that stays on its node until its replacement is in sync, so it may lack
 * writes. Automatic repair never uses this option.
 */

import type { StateView } from '../../../config/api.ts';
import { lossOfUnfinished } from '../../../config/copies/aside.ts';
import { usableAside } from '../../../config/disks/aside-replicas.ts';
import { recordedDifference } from '../../../config/disks/comparisons.ts';
import { choosableNodes } from '../../../config/disks/generations.ts';
import {
  isKeptOn,
  isOutOfSyncOn,
  keptReplicas,
  releasedHolders,
} from '../../../config/disks/kept-replicas.ts';
import { switchedTo } from '../../../config/disks/switched.ts';
import type { AsideReplica } from '../../../config/disks/tables.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance, Node } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { clusterOf, type InstanceFacts, isLost, needInstance, needNode } from '../common/lookup.ts';

export interface KeptSource {
  readonly warning: string;
  /** The UUIDs of the disks that were added after the replica was replaced. */
  readonly added: readonly string[];
}

const currentNode = (state: StateView, instance: Instance): Node =>
  needNode(state, switchedTo(state, instance) ?? instance.owner.node);

const mayBecomeLastReplica = (state: StateView, { disks }: Instance, node: Node): boolean =>
  levelHas(clusterOf(state).feature_level, 'a failover to a replica that is out of sync') &&
  isOutOfSyncOn(
    disks.flatMap((uuid) => state.get('disks', uuid) ?? []),
    node.uuid,
  );

/**
 * Whether `node` has an out-of-sync replica that is not going to be resynced, because the node with the
 * current replica is lost or the replicas are known to differ.
 */
const isLastReplica = (state: StateView, instance: Instance, node: Node): boolean =>
  mayBecomeLastReplica(state, instance, node) &&
  (isLost(currentNode(state, instance)) || recordedDifference(state, instance) !== null);

/**
 * Returns the warning about the data that the replica on `node` may lack, and the disks that it does not
 * have.
 * @throws OpError unless `node` has a replica of the instance that this option may use.
 */
export function keptSource(state: StateView, instance: Instance, node: Node): KeptSource {
  const aside = asideOn(state, instance, node.uuid);
  if (aside.length === 0 && choosableNodes(state, instance).includes(node.uuid))
    return {
      warning: `instance ${instance.name} continues from its replica on node ${node.name}, which may lack writes, and the other replica is kept; check its data, and then create a secondary replica with skein instance replace-disks ${instance.name}`,
      added: [],
    };
  if (aside.length === 0 && isLastReplica(state, instance, node))
    return {
      warning: `instance ${instance.name} continues from its replica on node ${node.name}, which was out of sync: it lacks the latest writes, and is damaged if a resync to it was unfinished; check its data, and then create a secondary replica with skein instance replace-disks ${instance.name}`,
      added: [],
    };
  if (aside.length === 0 && releasedHolders(state, instance).includes(node.uuid))
    return {
      warning: `instance ${instance.name} continues from the replica that node ${node.name} had not deleted yet: it lacks at least what was written after it was replaced; check its data, and then create a secondary replica with skein instance replace-disks ${instance.name}`,
      added: [],
    };
  const all = keptReplicas(state, instance);
  const replica = all.find((each) => each.node === node.uuid);
  if (replica === undefined) {
    const holders = all.map((each) => needNode(state, each.node).name);
    const expected = all.length === 0 ? 'no node has one' : `expected ${holders.join(' or ')}`;
    const later = mayBecomeLastReplica(state, instance, node)
      ? `; its out-of-sync replica lacks the latest writes, and can be used only if node ${currentNode(state, instance).name} is lost`
      : '';
    throw new OpError(
      'OpPrereqError',
      `node ${node.name} has no kept replica of instance ${instance.name}: ${expected}${later}`,
      'wrong_state',
    );
  }
  const risk = replica.in_sync
    ? 'it lacks whatever was written after it was replaced'
    : 'it was out of sync when it was replaced, so it is older than that and may be incomplete';
  return {
    warning: `instance ${instance.name} continues from the replica that node ${node.name} has kept: ${risk}; check its data, and then create a secondary replica with skein instance replace-disks ${instance.name}`,
    added: instance.disks.filter((uuid) => {
      const mirror = state.get('disks', uuid)?.mirror;
      const is_aside =
        aside.some(({ disk }) => disk === uuid) || (aside.length > 0 && mirror?.nodes.includes(node.uuid));
      return !is_aside && !isKeptOn(mirror, node.uuid);
    }),
  };
}

const asideOn = (state: StateView, instance: Instance, node: string): readonly AsideReplica[] =>
  usableAside(state, instance).filter((record) => record.node === node);

const rename_timeout_ms = 120_000;

/** Has the node put back the replicas that it has set aside. Without any, it records no step. */
async function returnAside(
  ctx: RunContext,
  facts: InstanceFacts,
  node: Pick<Node, 'uuid' | 'name'>,
): Promise<void> {
  const records = () => asideOn(ctx.state, needInstance(ctx.state, facts.uuid), node.uuid);
  if (ctx.upcoming() === null ? records().length === 0 : ctx.upcoming() !== 'aside-left') return;
  async function awaitEnd(step: string, status: AsideReplica['status']): Promise<void> {
    const isOver = (): boolean => records().every((record) => record.status !== status);
    const what = `node ${node.name} to rename its replica`;
    if (await ctx.learn(step, () => ctx.until(isOver, rename_timeout_ms, what))) return;
    const text = `node ${node.name} has not renamed its kept replica of instance ${facts.name} yet; check its storage, and try again`;
    throw new OpError('OpExecError', text, 'environment_error');
  }
  await awaitEnd('aside-left', 'leaving');
  await ctx.permit(() =>
    lossOfUnfinished(ctx.state, needInstance(ctx.state, facts.uuid), node.uuid, records()),
  );
  await ctx.commit('aside-return', [
    { type: 'aside-return', time: ctx.wall(), uuid: facts.uuid, node: node.uuid },
  ]);
  await awaitEnd('aside-returned', 'returning');
}

/** Makes sure that the node has a volume for every disk, before anything is stopped or given up. */
export async function prepareKeptDisks(
  ctx: RunContext,
  facts: InstanceFacts,
  node: Pick<Node, 'uuid' | 'name'>,
  added: readonly string[],
): Promise<void> {
  await returnAside(ctx, facts, node);
  for (const { template, spec } of facts.disks) {
    const disk = { disk: spec.uuid };
    if (added.includes(spec.uuid)) {
      await ctx.log(`disk ${spec.index} is newer than the kept replica, so it will be empty`, 'warning');
      const undo = { verb: 'disk.remove', args: { template, disk: spec } } as const;
      await ctx.step(`create-${spec.index}`, node.uuid, 'disk.create', disk, { undo });
      continue;
    }
    const { exists, path } = await ctx.step(`look-${spec.index}`, node.uuid, 'disk.info', disk);
    if (!exists)
      throw new OpError(
        'OpPrereqError',
        `the kept replica of disk ${spec.index} of instance ${facts.name} is missing on node ${node.name}: ${path}`,
        'environment_error',
      );
  }
}
