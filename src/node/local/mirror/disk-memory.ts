/**
 * The state that the mirror loop (loop.ts, which keeps the replicas of this host's guests in sync) keeps
 * about a disk between passes. It is only a cache, so losing it never endangers data. A disk's epoch is a
 * counter in the Raft log that rises when a replica goes out of sync.
 */

import type { Disk } from '../../../config/model.ts';
import type { MirrorJob, MirrorPeer } from '../../../drivers/mirror/types.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { MirroredDisk } from './disks.ts';
import { SecondaryFailures } from './failing.ts';
import { type Setbacks, stallCause } from './setbacks.ts';

export const ask_again_min_ms = 1_000;
export const ask_again_max_ms = 4_000;
/**
 * The pause before a replica that returned errors is tried again. Each attempt can stall the guest for a
 * whole write timeout.
 */
export const rest_min_ms = 2_000;
export const rest_max_ms = 300_000;

/** The progress of giving a running guest a disk's new size (growth.ts). */
export interface Growth {
  readonly size_bytes: number;
  attempts: number;
  /** When the primary replica was first seen with that size. */
  ready_at_ms?: number;
  is_checking?: boolean;
  /** The hypervisor is replacing the mirror job. */
  is_switching?: boolean;
}

export interface DiskMemory {
  growth?: Growth;
  /** The address of the secondary that agreed to accept writes, and the disk epoch for which it agreed. */
  peer: { readonly epoch: number; readonly at: MirrorPeer } | null;
  /**
   * The epoch and the secondary's address that were last given to the disk gate, which forwards the writes.
   */
  told: { readonly epoch: number; readonly at: MirrorPeer | null } | null;
  busy: boolean;
  ask_at_ms: number;
  ask_wait_ms: number;
  last_error: string;
  /**
   * The secondary replica's last storage error, or why the hypervisor cannot mirror. It is reset to '' when a
   * resync completes, when the replica is replaced, or when reconcile-disk.ts finds the replica
   * in sync and no write waiting. It can therefore outlast its cause.
   */
  problem: string;
  /** A completed resync does not clear these, because a dying disk often works between its errors. */
  readonly failures: SecondaryFailures;
  /** How long to wait before a retry after the next failure to write the secondary replica. */
  rest_ms: number;
  /**
   * The last series of failed resync attempts, which a success does not clear. It is only reported, and
   * decides nothing.
   */
  setbacks: Setbacks | null;
  /**
   * The instance's ownership counter (`owner.epoch`) at the time when the primary replica returned an error
   * to the guest, or 0 if it has returned none.
   */
  failed_in: number;
  /**
   * The hypervisor's last report, or null before the first. It is not refreshed while all of the guest's
   * disks are healthy.
   */
  job: MirrorJob | null;
  /** The resync rate that this loop last gave the hypervisor, or null if it has given none. */
  rate_bytes_s: number | null;
}

export interface MirrorLeft {
  readonly disk: string;
  readonly left_bytes: number;
  /**
   * The secondary's storage error, why the hypervisor cannot mirror, or any error in the resync of a stopped
   * instance.
   */
  readonly problem?: string;
  /**
   * Set once the secondary replica has kept failing for as long as automatic repair waits before it replaces
   * the replica of a lost host. The value is `mirror.since`, which identifies the pair of replicas.
   */
  readonly keeps_failing?: number;
  readonly stalled?: true;
  readonly stall_cause?: string;
}

export function newDiskMemory(): DiskMemory {
  return {
    peer: null,
    told: null,
    busy: false,
    ask_at_ms: 0,
    ask_wait_ms: ask_again_min_ms,
    last_error: '',
    problem: '',
    failures: new SecondaryFailures(),
    rest_ms: rest_min_ms,
    setbacks: null,
    failed_in: 0,
    job: null,
    rate_bytes_s: null,
  };
}

/** Returns whether the primary replica has returned an error that the Raft log does not record yet. */
export function isNewlyFailed({ instance, mirror }: MirroredDisk, memory: DiskMemory): boolean {
  return memory.failed_in === instance.owner.epoch && mirror.own_failed !== true;
}

export function noteProblem(
  { mirror }: MirroredDisk,
  memory: DiskMemory,
  problem: string,
  now_ms: number,
): void {
  if (problem === '') return;
  memory.problem = problem;
  if (mirror.in_sync.length < 2) memory.failures.noteError(now_ms);
}

/**
 * Returns the disk's progress if its secondary replica is resyncing, is stalled or cannot be written, and
 * otherwise null.
 */
export function progressOf(
  disk: Disk,
  memory: DiskMemory,
  now_ms: number,
  min_failing_ms: number,
): MirrorLeft | null {
  const { job, problem, failures, setbacks } = memory;
  if (disk.mirror?.in_sync.length !== 1) return null;
  const lasts = failures.isAbout(disk.mirror.since) && failures.keepsFailing(now_ms, min_failing_ms);
  const left = {
    disk: disk.uuid,
    left_bytes: job?.left_bytes ?? disk.size * bytes_per_mib,
    ...(lasts && { keeps_failing: disk.mirror.since }),
  };
  if (problem !== '') return { ...left, problem };
  const symptom = lasts
    ? (setbacks?.cause ?? 'the replica often does not respond')
    : stallCause(setbacks, now_ms);
  if (symptom !== null) return { ...left, stalled: true, stall_cause: failures.cause ?? symptom };
  return job?.state === 'copying' ? left : null;
}
