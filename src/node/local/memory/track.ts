/**
 * Judges from successive readings whether a guest's balloon works. This file does no I/O. The guest is
 * trusted only as far as the host can confirm its behaviour: its driver must report, it must comply with a
 * balloon target, and the host must really get the memory back.
 */

export interface Reading {
  readonly most_mib: number;
  /** The balloon target that the guest was last given. */
  readonly target_mib: number;
  /** The size that the guest reports. */
  readonly size_mib: number;
  /** The memory that the guest occupies, as measured by the host. */
  readonly resident_mib: number;
  /** The latest statistics from the guest's balloon driver, or undefined if there are none. */
  readonly report?: { readonly age_ms: number; readonly available_mib?: number } | undefined;
}

export interface Track {
  /**
   * The state of the balloon. `silent`: no driver reports. `untested`: the guest has not complied with a
   * target yet. `stuck`: the guest has failed to comply with a target.
   */
  readonly proof: 'silent' | 'untested' | 'working' | 'stuck';
  readonly since_ms: number;
  readonly heard_ms: number;
  readonly size_mib: number;
  readonly resized_ms: number;
  /** When the guest last met its target or came closer to it by `step_mib`, and its size at that time. */
  readonly progress: { readonly at_ms: number; readonly size_mib: number };
  /** The guest's size minus the memory that it reports as available. Undefined if it does not report that. */
  readonly used_mib: number | undefined;
}

/**
 * The smallest resize that is worth making. A balloon is also tested by shrinking the guest by this amount.
 */
export const step_mib = 16;

const report_timeout_ms = 15_000;
const stall_ms = 30_000;
const retest_ms = 3_600_000;
/**
 * Statistics are ignored for this long after a resize. They are a few seconds old, so they do not match the
 * new size yet.
 */
const settle_ms = 5_000;

/**
 * Returns by how many MiB the measured memory may exceed the guest's size. The measurement includes the
 * hypervisor's own memory.
 */
const tolerance = (most_mib: number): number => 192 + most_mib / 32;

function proofOf(before: Track, now: Omit<Track, 'proof' | 'since_ms'>, reading: Reading, now_ms: number) {
  const { most_mib, target_mib, size_mib, resident_mib } = reading;
  if (now_ms - now.heard_ms > report_timeout_ms) return 'silent';
  if (resident_mib > Math.max(size_mib, target_mib) + tolerance(most_mib) && target_mib < most_mib)
    return 'stuck';
  if (before.proof !== 'silent' && now_ms - now.progress.at_ms > stall_ms) return 'stuck';
  if (size_mib <= target_mib && target_mib < most_mib) return 'working';
  // A working balloon keeps that status unless the guest has grown beyond its target. Such a guest has
  // rebooted or has taken its memory back, and must be tested again.
  if (before.proof === 'working' && size_mib <= Math.max(before.size_mib, target_mib)) return 'working';
  return before.proof === 'stuck' && now_ms - before.since_ms < retest_ms ? 'stuck' : 'untested';
}

/** @param last The previous result, or undefined for a guest that this agent has not seen before. */
export function updateTrack(last: Track | undefined, reading: Reading, now_ms: number): Track {
  const { size_mib, target_mib, report } = reading;
  const here = { at_ms: now_ms, size_mib };
  const never = Number.NEGATIVE_INFINITY;
  const before: Track = last ?? {
    proof: 'silent',
    since_ms: now_ms,
    heard_ms: never,
    used_mib: undefined,
    size_mib,
    resized_ms: never,
    progress: here,
  };
  const resized_ms = size_mib === before.size_mib ? before.resized_ms : now_ms;
  const advances =
    before.proof === 'silent' || size_mib <= target_mib || size_mib <= before.progress.size_mib - step_mib;
  const available_mib = now_ms - resized_ms >= settle_ms ? report?.available_mib : undefined;
  const now = {
    heard_ms: report === undefined ? before.heard_ms : now_ms - report.age_ms,
    size_mib,
    resized_ms,
    progress: advances ? here : before.progress,
    used_mib: available_mib === undefined ? before.used_mib : Math.max(0, size_mib - available_mib),
  };
  const proof = proofOf(before, now, reading, now_ms);
  return { ...now, proof, since_ms: proof === before.proof ? before.since_ms : now_ms };
}
