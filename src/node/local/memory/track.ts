/**
 * Whether a guest's balloon works, judged from successive readings. Pure. A guest is believed only as far as
 * the host can confirm it: its driver must report, it must follow a request, and its memory must really be
 * gone from the host.
 */

export interface Reading {
  readonly most_mib: number;
  /** What it was last asked to use. */
  readonly target_mib: number;
  /** What it says that it has. */
  readonly size_mib: number;
  /** What it occupies, as measured by the host. */
  readonly resident_mib: number;
  /** Undefined if there is no news from its balloon driver. */
  readonly report?: { readonly age_ms: number; readonly available_mib?: number } | undefined;
}

export interface Track {
  /**
   * `silent`: no driver reports. `untested`: it has not followed a request yet. `stuck`: it has failed to
   * follow one.
   */
  readonly proof: 'silent' | 'untested' | 'working' | 'stuck';
  readonly since_ms: number;
  readonly heard_ms: number;
  readonly size_mib: number;
  readonly resized_ms: number;
  /** When it last met its target or came a step closer, and its size then. */
  readonly progress: { readonly at_ms: number; readonly size_mib: number };
  /** Its size without the memory that it calls available. Undefined if it does not say. */
  readonly used_mib: number | undefined;
}

/** The smallest change that is worth making, and the size of the test of a balloon. */
export const step_mib = 16;

const silence_ms = 15_000;
const stall_ms = 30_000;
const retest_ms = 3_600_000;
/** Statistics are a few seconds old, so they do not match the size of a guest that is being resized. */
const settle_ms = 5_000;

/** The hypervisor's own memory is part of what the host measures. */
const tolerance = (most_mib: number): number => 192 + most_mib / 32;

function proofOf(before: Track, now: Omit<Track, 'proof' | 'since_ms'>, reading: Reading, now_ms: number) {
  const { most_mib, target_mib, size_mib, resident_mib } = reading;
  if (now_ms - now.heard_ms > silence_ms) return 'silent';
  if (resident_mib > Math.max(size_mib, target_mib) + tolerance(most_mib) && target_mib < most_mib)
    return 'stuck';
  if (before.proof !== 'silent' && now_ms - now.progress.at_ms > stall_ms) return 'stuck';
  if (size_mib <= target_mib && target_mib < most_mib) return 'working';
  // A guest that grows beyond its target has rebooted, or has taken its memory back.
  if (before.proof === 'working' && size_mib <= Math.max(before.size_mib, target_mib)) return 'working';
  return before.proof === 'stuck' && now_ms - before.since_ms < retest_ms ? 'stuck' : 'untested';
}

/** @param last undefined for a guest that this agent has not seen before */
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
