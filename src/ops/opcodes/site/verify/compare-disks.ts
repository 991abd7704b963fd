/**
 * Compares the disks of a standby (the stopped copy of another cluster's instance) with the stored checksums,
 * one part at a time. Damaged disks are repaired from the recovery points, which are the backups that the
 * other cluster has sent.
 */

import type { StateView } from '../../../../config/api.ts';
import { comparisonOf, lacksComparison } from '../../../../config/sites/comparison.ts';
import type { Comparison } from '../../../../config/sites/replica.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { OpError } from '../../../types.ts';
import type { DiskPart, PointRef } from '../../../verbs/replica-verbs.ts';
import { needInstance, needNode } from '../../common/lookup.ts';
import { bringToPoint, needStandby } from '../bring-to-point.ts';
import { isHostDown } from '../standby/relocate.ts';

/**
 * The size of one part. A transfer may have to wait for one part, so it must not be large. Each part reads
 * all checksums of a disk, so it must not be small either.
 */
export const part_mib = 16_384;

interface Read {
  readonly node: string;
  readonly node_name: string;
  readonly part: DiskPart;
}

interface PartPlan {
  readonly reads: readonly Read[];
  readonly pass: NonNullable<Comparison['pass']>;
  readonly is_last: boolean;
}

/**
 * Plans the reads for the next part. Replicas that are out of sync are skipped, because the guest cannot run
 * from them.
 */
function planPart({ state, job }: RunContext, { instance, id }: PointRef, since: number): PartPlan {
  const { disks, owner } = needInstance(state, instance);
  const begun = comparisonOf(needStandby(state, instance)).pass;
  const pass = begun && begun.job >= since ? begun : { job, point: id, done_mib: 0 };
  const done_mib = pass.done_mib + part_mib;
  const reads: Read[] = [];
  let start_mib = 0;
  for (const [disk, uuid] of disks.entries()) {
    const { size, mirror } = state.get('disks', uuid)!;
    const offset_mib = Math.max(0, pass.done_mib - start_mib);
    const part = { disk, offset_mib, length_mib: Math.min(size, done_mib - start_mib) - offset_mib };
    const others = mirror?.in_sync.filter((node) => !isHostDown(state, node)) ?? [];
    if (part.length_mib > 0)
      for (const node of new Set([owner.node, ...others]))
        reads.push({ node, node_name: needNode(state, node).name, part });
    start_mib += size;
  }
  return { reads, pass: { ...pass, done_mib }, is_last: done_mib >= start_mib };
}

/**
 * Resolves to a description of the first difference, which is already recorded by then, or to null if there
 * is none.
 */
async function findDamage(ctx: RunContext, point: PointRef, reads: readonly Read[]): Promise<string | null> {
  for (const { node, node_name, part } of reads) {
    const text = `disk ${part.disk} on node ${node_name} differed from recovery point ${point.id}`;
    const { differing_bytes } = await ctx.step(
      'compare',
      node,
      'replica.verify',
      { ...point, ...part },
      {
        // The damage is committed together with the step. With a separate Raft log entry, a cancellation
        // could lose the finding.
        commit: (found) =>
          found.differing_bytes > 0
            ? [{ type: 'replica-damaged', time: ctx.wall(), ...point, job: ctx.job, text }]
            : [],
      },
    );
    if (differing_bytes > 0) return `${text} in at least ${Math.ceil(differing_bytes / 1024)} KiB`;
  }
  return null;
}

async function recordingFailure<T>(ctx: RunContext, instance: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof OpError)
      await ctx.commitNow('comparison-failed', () => [
        {
          type: 'replica-comparison-failed',
          time: ctx.wall(),
          instance,
          text: error.message.slice(0, 1_000),
        },
      ]);
    throw error;
  }
}

async function needIntact(ctx: RunContext, point: PointRef, reads: readonly Read[]): Promise<void> {
  const damage = await findDamage(ctx, point, reads);
  if (damage !== null)
    throw new OpError(
      'OpExecError',
      `${damage} even after a repair; move the standby to other storage`,
      'environment_error',
    );
}

/** Resolves to whether it was the last part. */
async function comparePart(ctx: RunContext, point: PointRef, since: number): Promise<boolean> {
  const { instance, id } = point;
  const plan = (): Promise<PartPlan> => ctx.learn('part', () => planPart(ctx, point, since));
  const { reads, pass, is_last } = await plan();
  const damage = await recordingFailure(ctx, instance, findDamage(ctx, point, reads));
  if (damage !== null) {
    await ctx.log(`${damage}, so the standby's disks are written again`, 'warning');
    await bringToPoint(ctx, instance, id, { may_rebuild: false });
    // The reads are planned again, because the repair may have left a replica out of sync.
    await recordingFailure(ctx, instance, needIntact(ctx, point, (await plan()).reads));
  }
  await ctx.commit('compared', [{ type: 'replica-compared', time: ctx.wall(), ...point, pass, is_last }]);
  return is_last;
}

function pointToCompare(state: StateView, instance: string, since: number): string | null {
  if (!lacksComparison(state, instance, since)) return null;
  const { applied, points } = needStandby(state, instance);
  return (points.find(({ id }) => id === applied) ?? points.at(-1)!).id;
}

/**
 * Compares the standby's disks. The job must hold the locks of OP_REPLICA_RECEIVE.
 * @param since A job ID. A comparison pass that an earlier job began does not count.
 * @param mayContinue Called after each part. The comparison stops if it returns false.
 */
export async function compareDisks(
  ctx: RunContext,
  instance: string,
  since: number,
  mayContinue: () => boolean,
): Promise<void> {
  const id = await ctx.learn('compared-point', () => pointToCompare(ctx.state, instance, since));
  if (id === null) return;
  // Before comparing, finish an interrupted write of the recovery point to the disks, and move the standby
  // off a dead host.
  await bringToPoint(ctx, instance, id, { may_rebuild: false });
  while (!(await comparePart(ctx, { instance, id }, since)))
    if (!(await ctx.learn('continue', mayContinue))) return;
  await ctx.log(`the standby's disks match the stored checksums`);
}
