/** What the opcodes on backups share: finding a target, a node that can use it, and a backup in it. */

import type { StateView } from '../../../config/api.ts';
import type { BackupTarget } from '../../../config/backups.ts';
import type { LockRequest, Node } from '../../../config/model.ts';
import { checkInstanceName } from '../../../config/validate.ts';
import type { BackupEntry } from '../../../drivers/backup-store/types.ts';
import type { BackupRef, SeriesRef } from '../../backup-verbs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import type { StoredBackup } from '../../node-verbs.ts';
import { type Param, shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { cluster_shared, findInstance } from '../common/lookup.ts';

const id_pattern = /^\d{8}T\d{6}Z-[0-9a-f]{6}$/;

export const backup_id: Param<string> = {
  expected: 'the ID of a backup, such as 20260301T021500Z-4f9a1c',
  required: true,
  read: (value) => (typeof value === 'string' && id_pattern.test(value) ? value : undefined),
  schema: { type: 'string', pattern: id_pattern.source },
};

/** Backups are filed under the instance's name, and outlive the instance. */
export const seriesName = (state: StateView, ref: string): string => findInstance(state, ref)?.name ?? ref;

export const targetLock = (target: string, exclusive: boolean): LockRequest => ({
  name: `backup-target/${target}`,
  exclusive,
});

/** @param exclusive for jobs that add or remove files */
export function seriesLocks(
  state: StateView,
  target: string,
  ref: string,
  exclusive: boolean,
): readonly LockRequest[] {
  return [
    cluster_shared,
    targetLock(target, false),
    { name: `backup/${target}/${seriesName(state, ref)}`, exclusive },
  ];
}

export const isUsable = (node: Node): boolean => !node.offline && node.health === 'member';

/** @throws OpError if there is none, or if its node is not available */
export function needTarget(state: StateView, name: string): BackupTarget {
  const target = state.get('backup_targets', name);
  if (target === undefined)
    throw new OpError(
      'OpPrereqError',
      `there is no backup target ${shorten(name)}; see skein backup target list`,
      'unknown_entity',
    );
  const node = target.node === null ? null : state.get('nodes', target.node);
  if (node === null || (node !== undefined && isUsable(node))) return target;
  const why = node === undefined ? 'a node that was removed' : `node ${node.name}, which is offline or down`;
  throw new OpError('OpPrereqError', `backup target ${name} is on ${why}`, 'wrong_state');
}

export interface PlacedSeries {
  readonly series: SeriesRef;
  /** The node that reads and changes it. */
  readonly node: string;
}

/** One recorded step. The instance's own node is preferred, which spreads the work. */
export function placeSeries(
  ctx: RunContext,
  step: string,
  target: string,
  ref: string,
): Promise<PlacedSeries> {
  return ctx.learn(step, () => {
    const { state } = ctx;
    const name = seriesName(state, ref);
    const wrong = checkInstanceName(name);
    if (wrong !== null) throw wrongInput(wrong);
    const usable = state
      .list('nodes')
      .flatMap((each) => (isUsable(each) && each.vm_capable ? [each.uuid] : []));
    const preferred = [findInstance(state, name)?.owner.node, ctx.ports.leader()];
    const node =
      needTarget(state, target).node ?? preferred.find((each) => usable.includes(each ?? '')) ?? usable[0];
    if (node === undefined)
      throw new OpError('OpPrereqError', 'no node that runs instances is online', 'wrong_state');
    return { series: { target, name }, node };
  });
}

/** The backups of an instance in a target, oldest first. */
export async function listSeries(
  ctx: RunContext,
  step: string,
  target: string,
  ref: string,
): Promise<readonly BackupEntry[]> {
  const { series, node } = await placeSeries(ctx, `${step}-node`, target, ref);
  return ctx.step(step, node, 'backup.list', series);
}

export interface LocatedBackup extends Omit<StoredBackup, 'id'> {
  readonly backup: BackupRef;
  readonly node: string;
}

/** @param id null: the newest */
export async function locateBackup(
  ctx: RunContext,
  target: string,
  ref: string,
  id: string | null,
): Promise<LocatedBackup> {
  const { series, node } = await placeSeries(ctx, 'find-node', target, ref);
  const found = await ctx.step('find', node, 'backup.find', { ...series, id });
  return {
    backup: { ...series, id: found.id },
    node,
    settings: found.settings,
    same_cluster: found.same_cluster,
  };
}

export const mebibytes = (bytes: number): string => `${(bytes / (1 << 20)).toFixed(1)} MiB`;
