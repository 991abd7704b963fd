/**
 * Manages the copies of snapshots on nodes. It copies snapshots between nodes, keeps the snapshots of
 * replicated disks on both nodes, and waits for nodes to delete stale copies.
 */

import type { StateView } from '../../../config/api.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import type { Instance } from '../../../config/model.ts';
import type { CopyStatus } from '../../../config/snapshots/snapshot-schemas.ts';
import { nodesWith, snapshotsOf } from '../../../config/snapshots/snapshots.ts';
import { poolOnNode } from '../../../config/storage/pools.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { knownPoolsOn } from '../../planning/node-pools.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, instanceFacts } from '../common/lookup.ts';
import { neverCopied } from '../disk/secondary-replica.ts';
import { findSource, isReachable, nodeName } from './snapshot-lookup.ts';

const removal_timeout_ms = 300_000;

export function setCopy(ctx: RunContext, uuid: string, node: string, status: CopyStatus): JobCommand {
  return { type: 'snapshot-copy', time: ctx.wall(), uuid, node, status };
}

interface CopyOptions {
  /** A rollback of the job discards the new copy, even if it is complete. */
  readonly undo?: boolean;
  /** The job can do without the copy, so it does not wait for storage that hangs. */
  readonly optional?: boolean;
}

/** Returns the known problem that keeps this node from writing the instance's secondary replicas, or null. */
export function secondaryFault(ctx: RunContext, uuid: string, node: string): string | null {
  const { state, ports } = ctx;
  const { owner, disks = [] } = state.get('instances', uuid) ?? {};
  const behind = disks.filter((disk) => {
    const mirror = state.get('disks', disk)?.mirror;
    return mirror?.nodes.includes(node) && !mirror.in_sync.includes(node);
  });
  if (owner === undefined || behind.length === 0 || neverCopied(ctx, uuid)) return null;
  const reports = ports.live(owner.node)?.mirrors?.filter(({ disk }) => behind.includes(disk)) ?? [];
  return reports.find(({ problem }) => problem)?.problem ?? storageFault(ctx, node, disks);
}

/** A node with several pools may have a problem with one that these disks do not use. */
export function storageFault(
  { state, ports }: RunContext,
  node: string,
  disks: readonly string[],
): string | null {
  const live = ports.live(node);
  if (live?.pools === undefined)
    return live?.storage_problems?.find((text) => text !== live.shared_dir_problem) ?? null;
  const known = knownPoolsOn(state, node, live);
  const pools = disks.flatMap((uuid) => poolOnNode(state, state.get('disks', uuid)!, node) ?? []);
  return pools.map(({ name }) => known.get(name)?.report?.disk_problem).find(Boolean) ?? null;
}

/**
 * Copies a snapshot to the node `to`. Returns false if that node was lost during the copy. An incomplete copy
 * is marked for deletion.
 */
export async function copySnapshot(
  ctx: RunContext,
  uuid: string,
  from: string,
  to: string,
  { undo = false, optional = false }: CopyOptions = {},
): Promise<boolean> {
  const discard = () => [setCopy(ctx, uuid, to, 'stale')];
  await ctx.commit('snapshot-copy-begin', [setCopy(ctx, uuid, to, 'partial')], undo ? discard() : []);
  try {
    await ctx.step(
      'snapshot-copy',
      to,
      'snapshot.copy',
      { snapshot: uuid, from, ...(optional && { optional }) },
      {
        commit: () => [setCopy(ctx, uuid, to, 'complete')],
      },
    );
    return true;
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    await ctx.commit('snapshot-copy-failed', discard());
    if (await ctx.learn('snapshot-node', () => isReachable(ctx.state, to) && ctx.ports.evidence(to) === null))
      throw error;
    return false;
  }
}

/**
 * Waits until the reachable nodes have deleted their stale copies. Returns the names of the nodes that still
 * have one.
 */
export function awaitDeletion(ctx: RunContext, snapshots: readonly string[]): Promise<readonly string[]> {
  const left = (): readonly string[] =>
    snapshots.flatMap((uuid) => nodesWith(ctx.state.get('snapshots', uuid) ?? { copies: {} }, 'stale'));
  return ctx.learn('snapshots-deleted', async () => {
    const instance = ctx.state.get('instances', ctx.state.get('snapshots', snapshots[0]!)?.instance ?? '');
    // The wait ends if the instance needs a failover, because the failover needs the instance's lock, which
    // this job holds.
    const needsFailover = () =>
      instance?.admin_state === 'up' && !isReachable(ctx.state, instance.owner.node);
    const canDelete = (node: string) =>
      isReachable(ctx.state, node) && secondaryFault(ctx, instance?.uuid ?? '', node) === null;
    const isOver = () => needsFailover() || !left().some(canDelete);
    await ctx.until(isOver, removal_timeout_ms, 'the nodes to delete the volumes of snapshots');
    return [...new Set(left())].map((node) => nodeName(ctx.state, node));
  });
}

/** @throws OpError unless the node `to` has a complete copy afterwards */
export async function copyIfMissing(
  ctx: RunContext,
  uuid: string,
  to: string,
  options: CopyOptions = {},
): Promise<void> {
  const down = () =>
    new OpError(
      'OpExecError',
      `node ${nodeName(ctx.state, to)} is down`,
      'environment_error',
      because('node-down'),
    );
  await awaitDeletion(ctx, [uuid]);
  if (!(await ctx.learn('snapshot-target', () => isReachable(ctx.state, to)))) throw down();
  const from = await findSource(ctx, uuid, to);
  if (from === to || (await copySnapshot(ctx, uuid, from, to, options))) return;
  throw down();
}

/** Returns the commands that mark the copies on all nodes except `kept` as stale. */
function dropOthers(ctx: RunContext, uuid: string, kept: readonly string[]): readonly JobCommand[] {
  const nodes = Object.keys(ctx.state.get('snapshots', uuid)?.copies ?? {});
  return nodes.filter((node) => !kept.includes(node)).map((node) => setCopy(ctx, uuid, node, 'stale'));
}

/**
 * Copies all snapshots to both nodes of an instance that has a new secondary node. A failure is only a
 * warning, because the disks need their new replica in any case. The old copy of the snapshot is then kept.
 */
export async function carrySnapshots(ctx: RunContext, facts: InstanceFacts, second: string): Promise<void> {
  if (facts.snapshots === undefined) return;
  const nodes = [facts.owner.node, second];
  const all = await ctx.learn('snapshots', () =>
    snapshotsOf(ctx.state, facts.uuid).map(({ uuid, name }) => ({ uuid, name })),
  );
  for (const { uuid, name } of all) {
    try {
      for (const node of nodes) await copyIfMissing(ctx, uuid, node);
      await ctx.commitNow('snapshot-drop', () => dropOthers(ctx, uuid, nodes));
    } catch (error) {
      if (!(error instanceof OpError)) throw error;
      const again = `to try again: skein instance replace-disks --auto ${facts.name}`;
      await ctx.log(`snapshot ${name} was not copied to both nodes: ${error.message}; ${again}`, 'warning');
    }
  }
}

/**
 * The arguments for {@link carrySnapshots} if the instance has a secondary node and snapshots; otherwise
 * null.
 */
export function snapshotsToCarry(
  state: StateView,
  { uuid, owner, disks }: Instance,
): { readonly facts: InstanceFacts; readonly second: string } | null {
  const second = state.get('disks', disks[0] ?? '')?.mirror?.nodes.find((node) => node !== owner.node);
  if (second === undefined || snapshotsOf(state, uuid).length === 0) return null;
  return { facts: instanceFacts(state, uuid), second };
}
