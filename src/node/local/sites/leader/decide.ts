/**
 * Decides which jobs the leader submits for instances that are replicated between two paired clusters
 * (sites). The jobs send an instance's changes to the other site, write received changes to a standby (the
 * stopped copy of an instance), check standbys, and start those that were promoted to primary. This file does
 * no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import { meta_key } from '../../../../config/keys.ts';
import type { Job, OpInput } from '../../../../config/model.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { needsReceive } from '../../../../config/sites/standby.ts';
import { lockedInstances } from '../../../../ops/engine/guest-effects.ts';
import { isLost } from '../../../../ops/opcodes/common/lookup.ts';
import { transferSlots } from '../../../../ops/opcodes/site/chosen.ts';
import { verifyOp } from '../../../../ops/opcodes/site/verify/replica-verify.ts';
import { backoffDelay } from '../../../../runtime/backoff.ts';
import { dueComparisons } from './comparisons.ts';

/** The last job that this leader has submitted for a task. */
export interface Attempt {
  readonly job: number;
  readonly began_ms: number;
  readonly ended_ms: number | null;
  /** The number of consecutive failed attempts. */
  readonly failures: number;
}

export interface SitesView {
  readonly state: StateView;
  readonly now_ms: number;
  readonly wall_s: number;
  /** The sites that have answered the last exchange. */
  readonly reachable: ReadonlySet<string>;
  /** The last attempt for each task, by the task's key. */
  readonly attempts: ReadonlyMap<string, Attempt>;
}

export interface Task {
  readonly key: string;
  readonly op: OpInput;
  readonly priority: number;
}

/** Ganeti's low priority, so that an administrator's job goes first. */
const low_priority = 10;
const first_retry_ms = 5_000;
export const longest_retry_ms = 300_000;

export const opOf = (job: Job): OpInput => job.ops[0]!.input;

/**
 * Returns whether a job has failed. A transfer that succeeded without a result counts as failed, because it
 * found the other site busy.
 */
export const hasFailed = (job: Job): boolean =>
  job.status !== 'success' || (opOf(job).OP_ID === 'OP_REPLICA_SEND' && job.ops[0]!.result === null);

/**
 * Returns the key of a task. It includes the epoch, which rises when the instance's primary site changes, so
 * that earlier failures do not delay the tasks after such a change.
 */
const keyOf = (kind: string, { instance, epoch }: SiteReplica): string => `${kind} ${instance} ${epoch}`;

function openOps(state: StateView, ...ids: readonly string[]): readonly OpInput[] {
  return state
    .find('jobs', 'open')
    .map(opOf)
    .filter(({ OP_ID }) => ids.includes(OP_ID));
}

function mayTry({ attempts, now_ms }: SitesView, key: string, longest_ms = longest_retry_ms): boolean {
  const last = attempts.get(key);
  if (last === undefined) return true;
  const wait_ms = last.failures === 0 ? 1_000 : backoffDelay(first_retry_ms, longest_ms, last.failures - 1);
  return last.ended_ms !== null && now_ms - last.ended_ms >= Math.min(wait_ms, longest_ms);
}

function isSending(
  { state, reachable }: SitesView,
  { role, starting, site, rule, peer }: SiteReplica,
): boolean {
  if (role !== 'primary' || starting || !reachable.has(site)) return false;
  if (state.get('sites', site)?.paused || state.get('replication_rules', rule ?? '')?.paused) return false;
  return peer === null || (peer.role === 'standby' && peer.handover === null);
}

/** For how many seconds a transfer has been due; it is negative before that. */
function overdueBy(view: SitesView, replica: SiteReplica, every_s: number): number {
  const last = view.attempts.get(keyOf('send', replica));
  if (last === undefined)
    return Math.abs(view.wall_s - ((replica.delivered ?? replica.sent)?.time ?? 0)) - every_s;
  // Prefer the leader's monotonic clock, because a wall clock may jump. After a failure the transfer is due
  // again at once, but is queued behind those that have been due for longer.
  const elapsed_s = (view.now_ms - last.began_ms) / 1000;
  // A newer point from another job, such as `replication run`, has made up for the failure.
  const is_made_up = replica.sent !== null && Math.abs(view.wall_s - replica.sent.time) < elapsed_s;
  return elapsed_s - (last.failures > 0 && !is_made_up ? 0 : every_s);
}

/**
 * Returns the instances whose transfer is due, the most overdue first. An instance that is locked or whose
 * node is down is skipped, because its job would only wait and occupy a transfer slot.
 */
function dueTransfers(view: SitesView, busy: ReadonlySet<unknown>): readonly SiteReplica[] {
  const { state } = view;
  const due = state.list('site_replicas').flatMap((replica) => {
    const instance = state.get('instances', replica.instance);
    if (!instance || replica.schedule === null || busy.has(instance.name) || !isSending(view, replica))
      return [];
    const node = state.get('nodes', instance.owner.node);
    if (!node || node.offline || isLost(node)) return [];
    const { every_s } = replica.schedule;
    const longest_ms = Math.min(longest_retry_ms, Math.max(60, every_s) * 1000);
    const late_s = overdueBy(view, replica, every_s);
    return late_s >= 0 && mayTry(view, keyOf('send', replica), longest_ms) ? [{ replica, late_s }] : [];
  });
  return due.sort((a, b) => b.late_s - a.late_s).map(({ replica }) => replica);
}

function sends(view: SitesView, locked: ReadonlySet<string>): readonly Task[] {
  const { state } = view;
  const nameOf = ({ instance }: SiteReplica): string | undefined => state.get('instances', instance)?.name;
  const sending = new Set(
    openOps(state, 'OP_REPLICA_SEND', 'OP_REPLICA_HANDOVER').map((op) => op['instance_name']),
  );
  const slots = transferSlots(state);
  // A first transfer may take hours, so one slot is kept free for incremental transfers.
  const first = state.list('site_replicas').filter((one) => one.sent === null && sending.has(nameOf(one)));
  let first_slots = Math.max(1, slots - 1) - first.length;
  return dueTransfers(view, new Set([...locked, ...sending]))
    .filter(({ sent }) => sent !== null || first_slots-- > 0)
    .slice(0, Math.max(0, slots - sending.size))
    .map((replica) => ({
      key: keyOf('send', replica),
      op: { OP_ID: 'OP_REPLICA_SEND', instance_name: nameOf(replica) },
      priority: low_priority,
    }));
}

function receives(view: SitesView, locked: ReadonlySet<string>): readonly Task[] {
  const { state } = view;
  const receiving = new Set(openOps(state, 'OP_REPLICA_RECEIVE').map((op) => op['instance_uuid']));
  const isFree = ({ instance }: SiteReplica): boolean =>
    !receiving.has(instance) && !locked.has(state.get('instances', instance)?.name ?? '');
  return state
    .list('site_replicas')
    .filter((one) => isFree(one) && needsReceive(state, one) && mayTry(view, keyOf('receive', one)))
    .slice(0, Math.max(0, transferSlots(state) - receiving.size))
    .map((replica) => ({
      key: keyOf('receive', replica),
      op: { OP_ID: 'OP_REPLICA_RECEIVE', instance_uuid: replica.instance },
      priority: low_priority,
    }));
}

/**
 * Returns the next background comparison, which covers one part of one standby. After each part, the storage
 * gets a pause as long as that part took.
 */
function comparisons(view: SitesView, locked: ReadonlySet<string>): readonly Task[] {
  const { state, attempts, now_ms } = view;
  const key = 'compare';
  const last = attempts.get(key);
  if (!mayTry(view, key) || (last && now_ms - last.ended_ms! < last.ended_ms! - last.began_ms)) return [];
  const next = dueComparisons(state, view.wall_s).find(
    ({ instance }) => !locked.has(state.get('instances', instance)!.name),
  );
  if (next === undefined) return [];
  const op = verifyOp(next.site, next.instance, (next.comparison?.finished?.job ?? 0) + 1);
  return [{ key, op: { ...op, background: true }, priority: low_priority }];
}

/**
 * Returns the task that starts promoted guests. A promotion normally starts them itself, so this is needed
 * only if it failed before that.
 */
function starts(view: SitesView): readonly Task[] {
  const { state } = view;
  if (!state.list('site_replicas').some(({ starting }) => starting) || !mayTry(view, 'start')) return [];
  if (openOps(state, 'OP_SITE_START', 'OP_SITE_PROMOTE').length > 0) return [];
  return [{ key: 'start', op: { OP_ID: 'OP_SITE_START' }, priority: 0 }];
}

export function dueTasks(view: SitesView): readonly Task[] {
  const locked = new Set(view.state.find('jobs', 'open').flatMap(lockedInstances));
  const is_drained = view.state.get('meta', meta_key)?.queue_drained;
  if (is_drained) return starts(view);
  return [...starts(view), ...receives(view, locked), ...sends(view, locked), ...comparisons(view, locked)];
}
