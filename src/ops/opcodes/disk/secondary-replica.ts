/** Waits for the secondary replicas of mirrored disks to be in sync, and explains why they are not. */

import { secondaryRefusal } from '../../../config/copies/secondary.ts';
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
  /** The reason, worded to follow a prefix such as `instance web1: `. */
  readonly text: string;
  /** True if the wait timed out, so the replica should have been in sync by now. */
  readonly late: boolean;
}

/** The resync rate in MiB/s that the timeout assumes. A slower resync is not waited for. */
const min_rate_mib_s = 4;
const grace_ms = 600_000;
/**
 * How long a resync may be unable to proceed before `waitForSync` gives up. It gives a guest that has just
 * been started time to appear in its node's report.
 */
const idle_ms = 5_000;

/**
 * Waits until an instance may be started from either replica. Resolves to null in that case, and otherwise to
 * the reason why it may not.
 * @param name A step name that is unique within the opcode.
 * @param isEnough The wait ends when this has been true for `enough_ms`.
 * @param holds_lock Whether the opcode holds the instance's lock. The resync of a stopped instance waits for
 * that lock.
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
    const timeout_ms = grace_ms + (size_mib / min_rate_mib_s) * 1_000;
    let last_text = '';
    const isOver = (): boolean => {
      if (isInSync(ctx, uuid) || hindrance(ctx, uuid, holds_lock) !== null) return true;
      const text = waitingText(ctx, uuid);
      // Only changes are sent as progress, because this function runs for every report of every node.
      if (text !== last_text) ctx.progress({ text, done: null, total: null, unit: '', eta_s: null });
      last_text = text;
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
    return { text: hindrance(ctx, uuid, holds_lock) ?? notYet(ctx, uuid), late: false };
  });
}

function notYet(ctx: RunContext, uuid: string): string {
  const [problem] = reported(ctx, uuid).flatMap((one) => one.problem ?? []);
  return `its secondary replica is not in sync yet${problem ? ` (${problem})` : ''}`;
}

/** Returns why a wait for the resync would be in vain as things are now, or null. */
export function resyncObstacle(ctx: RunContext, uuid: string): string | null {
  if (isInSync(ctx, uuid)) return null;
  return hindrance(ctx, uuid, false) ?? (canCopy(ctx, uuid) ? null : notYet(ctx, uuid));
}

function disksOf({ state }: RunContext, uuid: string): readonly Disk[] {
  return state.get('instances', uuid)?.disks.flatMap((disk) => state.get('disks', disk) ?? []) ?? [];
}

const isInSync = (ctx: RunContext, uuid: string): boolean => (nodesInSync(disksOf(ctx, uuid))?.size ?? 0) > 1;

/** Returns what the instance's primary node reports about its disks that are out of sync. */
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

/** Returns why the instance's secondary replica will never be in sync, or null if it may be. */
export function neverCopied(ctx: RunContext, uuid: string): string | null {
  const text = copiesNoDisks(ctx.state.get('instances', uuid)?.hypervisor ?? '');
  return reported(ctx, uuid).some(({ problem }) => problem === text) ? text : null;
}

const isStoppedMirror = ({ admin_state, disk_template }: Instance): boolean =>
  admin_state !== 'up' && usesDiskGate(disk_template);

/** Returns why waiting for the resync is pointless, or null if waiting makes sense. */
function hindrance(ctx: RunContext, uuid: string, holds_lock: boolean): string | null {
  const instance = ctx.state.get('instances', uuid);
  if (instance === undefined) return 'it was removed';
  const disks = disksOf(ctx, uuid);
  if (nodesInSync(disks) === null || disks.some(({ mirror }) => mirror?.nodes.length === 1))
    return 'it has no secondary replica';
  const forbidden = secondaryRefusal(ctx.state, instance, 'resync');
  if (forbidden !== null) return forbidden.message;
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
 * Implements the parameter `wait_for_sync`, at the end of an opcode that has done its work. The opcode holds
 * the instance's lock, which a repair would wait for. It therefore gives up with a warning if the resync
 * cannot proceed.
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
 * Whether a resync can proceed: the guest runs (DRBD and stopped instances do not need that), neither node is
 * lost, and no problem has been reported.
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
