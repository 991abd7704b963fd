/**
 * Helpers that the backup opcodes share. They find a backup target (a directory or an S3 bucket), a node that
 * can use it, and a backup in it. A series is the set of backups that a target holds under one instance name.
 */

import type { StateView } from '../../../config/api.ts';
import { identityOf } from '../../../config/backups/backup-owner.ts';
import { type BackupTarget, duplicatesOf } from '../../../config/backups/backups.ts';
import { isConfigFolder } from '../../../config/backups/config-backup.ts';
import { jobKey } from '../../../config/keys.ts';
import type { LockRequest, Node } from '../../../config/model.ts';
import { whyReserved } from '../../../config/sites/site-target.ts';
import { checkInstanceName } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { projectOfJob } from '../../members/scope.ts';
import { flag, name, nullable, optional, type Param, shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import type { BackupRef, SeriesRef, StoredBackup } from '../../verbs/backup-verbs.ts';
import { cluster_shared, findInstance, unavailableText } from '../common/lookup.ts';
import { warnOfDoubtfulSource } from './doubt-warning.ts';

const id_pattern = /^\d{8}T\d{6}Z-[0-9a-f]{6}$/;

export const backup_id: Param<string> = {
  expected: 'the ID of a backup, such as 20260301T021500Z-4f9a1c',
  required: true,
  read: (value) => (typeof value === 'string' && id_pattern.test(value) ? value : undefined),
  schema: { type: 'string', pattern: id_pattern.source },
};

/**
 * Allows backups of another instance with the same name. Opcodes leave this parameter out of their `rights`,
 * so that it needs `cluster:modify`.
 */
export const other_instance = optional(flag, false);

/** The name that the instance had at the time of the backup, if it has been renamed since. */
export const former_name = nullable(name);

/** Backups are filed under the instance's name, and outlive the instance. */
export const seriesName = (state: StateView, ref: string): string => findInstance(state, ref)?.name ?? ref;

export const targetLock = (target: string, exclusive: boolean): LockRequest => ({
  name: `backup-target/${target}`,
  exclusive,
});

const seriesLock = (target: string, name: string): string => `backup/${target}/${name}`;

export function duplicateTargets(state: StateView, name: string): readonly string[] {
  const target = state.get('backup_targets', name);
  return target === undefined ? [] : duplicatesOf(target, state.list('backup_targets'));
}

/**
 * Returns the locks for the backups of one instance in a target. They also cover duplicates of the target,
 * which share its files.
 * @param exclusive True for jobs that add or remove files.
 */
export function seriesLocks(
  state: StateView,
  target: string,
  ref: string,
  exclusive: boolean,
): readonly LockRequest[] {
  return [
    cluster_shared,
    targetLock(target, false),
    ...[target, ...duplicateTargets(state, target)].map((each) => ({
      name: seriesLock(each, seriesName(state, ref)),
      exclusive,
    })),
  ];
}

/**
 * Checks that the job holds the lock for the backups under this name. A job that identifies its instance by
 * UUID may have requested its locks before a rename.
 * @throws OpError if the job does not hold the lock.
 */
export function needSeriesLock({ state, job }: RunContext, target: string, name: string): void {
  if (state.get('jobs', jobKey(job))?.locks.some((lock) => lock.name === seriesLock(target, name))) return;
  throw new OpError(
    'OpPrereqError',
    `instance ${name} was renamed after this job was submitted; submit the job again`,
    'wrong_state',
  );
}

/**
 * Refuses an instance name whose folder in a backup target is reserved for backups of the cluster's
 * configuration.
 * @throws OpError if the name is reserved.
 */
export function needInstanceFolder(name: string): void {
  if (isConfigFolder(name)) throw wrongInput(`the name ${name} is reserved for configuration backups`);
}

export const isUsable = (node: Node): boolean => !node.offline && node.health === 'member';

/** @throws OpError if the target does not exist, or if its node is not available. */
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
  const why =
    node === undefined ? 'a node that was removed' : `node ${node.name}, which is ${unavailableText(node)}`;
  throw new OpError('OpPrereqError', `backup target ${name} is on ${why}`, 'wrong_state');
}

/**
 * @throws OpError if the target is reserved for the replication from another cluster (a site), or for a
 * burn-in test.
 */
export function needUnreserved(state: StateView, target: string): void {
  const why = whyReserved(state.list('sites'), target);
  if (why !== null) throw wrongInput(why);
}

export interface PlacedSeries {
  readonly series: SeriesRef;
  /** The node that reads and changes this series of backups. */
  readonly node: string;
}

/**
 * Returns a node that can use the target.
 * @param preferred This node is chosen if it can use the target, which spreads the work.
 */
export function nodeForTarget(ctx: RunContext, target: string, preferred?: string): string {
  const { state } = ctx;
  const usable = state
    .list('nodes')
    .flatMap((each) => (isUsable(each) && each.vm_capable ? [each.uuid] : []));
  const node =
    needTarget(state, target).node ??
    [preferred, ctx.ports.leader()].find((each) => usable.includes(each ?? '')) ??
    usable[0];
  if (node !== undefined) return node;
  throw new OpError('OpPrereqError', 'no node that runs instances is online', 'wrong_state');
}

export interface SeriesRequest extends Pick<SeriesRef, 'pruning'> {
  readonly instance_name: string;
  readonly target: string;
  /** Whether backups of other instances that once had this name may be used too. */
  readonly other_instance?: boolean;
  readonly former_name?: string | null;
}

/**
 * Determines the series of backups and the node that accesses it, in one recorded step. The job is limited to
 * the backups of the instance that has the name now, unless `other_instance` is set. The limit is stored in
 * the series, so that a leader with an earlier release passes it on when it resumes the job.
 */
export function placeSeries(ctx: RunContext, step: string, request: SeriesRequest): Promise<PlacedSeries> {
  const { instance_name, target, pruning, former_name = null } = request;
  return ctx.learn(step, () => {
    if (pruning) needUnreserved(ctx.state, target);
    const project = projectOfJob(ctx);
    const named = findInstance(ctx.state, instance_name);
    // If the job belongs to a project (a tenant), an instance outside that project is treated as if it had
    // been removed.
    const instance = project === undefined || named?.project === project.name ? named : undefined;
    const former_names = instance?.former_names ?? [];
    if (former_name !== null && !former_names.includes(former_name))
      throw wrongInput(
        `${shorten(former_name)} is not a former name of instance ${seriesName(ctx.state, instance_name)}`,
      );
    const name = former_name ?? seriesName(ctx.state, instance_name);
    const other_names = pruning ? former_names : [];
    const wrong = checkInstanceName(name);
    if (wrong !== null) throw wrongInput(wrong);
    needInstanceFolder(name);
    for (const each of [name, ...other_names]) needSeriesLock(ctx, target, each);
    const limit = instance !== undefined && !request.other_instance && { owner: identityOf(instance) };
    return {
      series: {
        target,
        name,
        ...limit,
        ...(project && { project: project.uuid }),
        ...(pruning && { pruning }),
        ...(other_names.length > 0 && { other_names }),
      },
      node: nodeForTarget(ctx, target, instance?.owner.node),
    };
  });
}

export interface LocatedBackup extends Omit<StoredBackup, 'id'> {
  readonly backup: BackupRef;
  readonly node: string;
}

/** Finds a backup in a target. An `id` of null means the newest backup. */
export async function locateBackup(
  ctx: RunContext,
  request: SeriesRequest & { readonly id: string | null },
): Promise<LocatedBackup> {
  const { series, node } = await placeSeries(ctx, 'find-node', request);
  const { id, ...found } = await ctx.step('find', node, 'backup.find', { ...series, id: request.id });
  await warnOfDoubtfulSource(ctx, `backup ${id}`, found.doubt);
  return { ...found, backup: { ...series, id }, node };
}

export const mebibytes = (bytes: number): string => `${(bytes / (1 << 20)).toFixed(1)} MiB`;
