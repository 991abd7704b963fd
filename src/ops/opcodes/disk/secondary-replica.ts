/** Second copies of mirrored disks that are being made: when they count. */

import { isReplicated, usesDiskGate, usesDrbd } from '../../../config/disk-templates.ts';
import { stoppedSyncObstacle } from '../../../config/disks/stopped-sync.ts';
import { nodesInSync } from '../../../config/ha/protected.ts';
import type { Disk, Instance } from '../../../config/model.ts';
import { leftText } from '../../../text/resync-progress.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { untilOrStuck } from '../../engine/progress-timeout.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import type { LiveNode } from '../../types.ts';

export interface Behind {
  /** After `instance web1: `. */
  readonly text: string;
  /** It runs, and should have been up to date by now. */
  readonly late: boolean;
}

/** A copy that is made more slowly is not waited for. */
const least_mib_s = 4;
const grace_ms = 600_000;
/** A guest that has just been started is in its node's report by then. */
const idle_ms = 5_000;

/**
 * Resolves when an instance may be started from either copy (null), or with what keeps it from that.
 * @param name unique within the op
 * @param isEnough nobody waits any longer when this has been true for `enough_ms`
 * @param holds_lock the op has the instance's lock, for which the resync of a stopped instance waits
 */
export function awaitSecondCopy(
  ctx: RunContext,
  name: string,
  uuid: string,
  isEnough: () => boolean = () => false,
  enough_ms = 0,
  holds_lock = false,
): Promise<Behind | null> {
  return ctx.learn(`in-sync-${name}`, async () => {
    const size_mib = disksOf(ctx, uuid).reduce((sum, { size }) => sum + size, 0);
    const timeout_ms = grace_ms + (size_mib / least_mib_s) * 1_000;
    let told = '';
    const isOver = (): boolean => {
      if (isInSync(ctx, uuid) || hindrance(ctx, uuid, holds_lock) !== null) return true;
      const text = waitingText(ctx, uuid);
      // It is asked with every report of every node.
      if (text !== told) ctx.progress({ text, done: null, total: null, unit: '', eta_s: null });
      told = text;
      return false;
    };
    const end = await untilOrStuck(ctx, isOver, {
      timeout_ms,
      what: `the secondary replica of instance ${ctx.state.get('instances', uuid)?.name ?? uuid} to be in sync`,
      isStuck: isEnough,
      stuck_ms: enough_ms,
    });
    if (isInSync(ctx, uuid)) return null;
    if (end === 'late')
      return {
        text: `its secondary replica is still out of sync after ${Math.round(timeout_ms / 60_000)} min`,
        late: true,
      };
    const [problem] = reported(ctx, uuid).flatMap((one) => one.problem ?? []);
    const not_yet = `its secondary replica is not in sync yet${problem ? ` (${problem})` : ''}`;
    return { text: hindrance(ctx, uuid, holds_lock) ?? not_yet, late: false };
  });
}

function disksOf({ state }: RunContext, uuid: string): readonly Disk[] {
  return state.get('instances', uuid)?.disks.flatMap((disk) => state.get('disks', disk) ?? []) ?? [];
}

const isInSync = (ctx: RunContext, uuid: string): boolean => (nodesInSync(disksOf(ctx, uuid))?.size ?? 0) > 1;

/** What its node says of those of its disks that are behind. */
function reported({ state, ports }: RunContext, uuid: string): NonNullable<LiveNode['mirrors']> {
  const { owner, disks = [] } = state.get('instances', uuid) ?? {};
  return ports.live(owner?.node ?? '')?.mirrors?.filter(({ disk }) => disks.includes(disk)) ?? [];
}

function waitingText(ctx: RunContext, uuid: string): string {
  const left = reported(ctx, uuid).filter(({ left_bytes }) => left_bytes > 0);
  const { name } = ctx.state.get('instances', uuid)!;
  return `resyncing the secondary replica of instance ${name}${left.length > 0 ? `: ${leftText(left)}` : ''}`;
}

/**
 * What a node reports for mirrored disks whose guests never open them. Other nodes match this text, so it
 * must not change.
 */
export const copiesNoDisks = (hypervisor: string): string => `hypervisor ${hypervisor} copies no disks`;

/** Why its second copy will never be up to date, however long one waits; null: it may be. */
export function neverCopied(ctx: RunContext, uuid: string): string | null {
  const text = copiesNoDisks(ctx.state.get('instances', uuid)?.hypervisor ?? '');
  return reported(ctx, uuid).some(({ problem }) => problem === text) ? text : null;
}

const isStoppedMirror = ({ admin_state, disk_template }: Instance): boolean =>
  admin_state !== 'up' && usesDiskGate(disk_template);

/** Why it is no use to wait; null: it is. */
function hindrance(ctx: RunContext, uuid: string, holds_lock: boolean): string | null {
  const instance = ctx.state.get('instances', uuid);
  if (instance === undefined) return 'it was removed';
  const disks = disksOf(ctx, uuid);
  if (nodesInSync(disks) === null || disks.some(({ mirror }) => mirror?.nodes.length === 1))
    return 'it has no secondary replica';
  const obstacle = isStoppedMirror(instance) ? stoppedSyncObstacle(ctx.state, instance) : null;
  if (obstacle !== null)
    return `it is stopped, and its secondary replica does not resync because ${obstacle}`;
  if (isStoppedMirror(instance) && holds_lock)
    return 'it is stopped, and its secondary replica resyncs after this job';
  if (cancelWanted(ctx)) return 'the job was canceled before its secondary replica was in sync';
  const never = neverCopied(ctx, uuid);
  return never && `its secondary replica is not in sync yet (${never})`;
}

/**
 * Parameter `wait_for_sync`, at the end of an op that has done its work. The op has the instance's lock,
 * which a repair would wait for: so it gives up, with a warning, where nothing can be copied.
 */
export async function waitForSync(
  ctx: RunContext,
  { uuid, disk_template }: { readonly uuid: string; readonly disk_template: string },
): Promise<void> {
  if (!isReplicated(disk_template)) return;
  ctx.pointOfNoReturn();
  const behind = await awaitSecondCopy(ctx, 'asked', uuid, () => !canCopy(ctx, uuid), idle_ms, true);
  if (behind !== null) await ctx.log(`not waiting for the resync of the instance: ${behind.text}`, 'warning');
}

/**
 * Whether its guest runs if it should (DRBD does not need that), both hosts are there, and none has said that
 * it cannot.
 */
export function canCopy(ctx: RunContext, uuid: string): boolean {
  const instance = ctx.state.get('instances', uuid);
  const live = ctx.ports.live(instance?.owner.node ?? '');
  const nodes = disksOf(ctx, uuid).flatMap(({ mirror }) => mirror?.nodes ?? []);
  const needs_no_guest =
    instance !== undefined && (usesDrbd(instance.disk_template) || isStoppedMirror(instance));
  return (
    (needs_no_guest || live?.guests.some((guest) => guest.uuid === uuid) === true) &&
    reported(ctx, uuid).every(({ problem }) => problem === undefined) &&
    nodes.every((node) => ctx.ports.evidence(node) === null)
  );
}
