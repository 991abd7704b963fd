/** How much is left of an instance's resyncs, for lists, alerts and jobs. */
import { bytes_per_mib } from './quantities.ts';

interface Resync {
  readonly left_bytes: number;
  readonly left_s?: number;
}

/**
 * Returns the longest estimate, because the disks of an instance are copied at the same time. Returns null
 * unless every resync has an estimate.
 */
export function secondsLeft(resyncs: readonly Resync[]): number | null {
  const known = resyncs.flatMap(({ left_s }) => left_s ?? []);
  return known.length === 0 || known.length < resyncs.length ? null : Math.max(...known);
}

function roughly(seconds: number): string {
  if (seconds < 90) return `${Math.max(1, seconds)} s`;
  return seconds < 90 * 60 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 360) / 10} h`;
}

/** `512 MiB left`, or `512 MiB left, about 9 s`. */
export function leftText(resyncs: readonly Resync[]): string {
  const left_mib = Math.ceil(resyncs.reduce((sum, { left_bytes }) => sum + left_bytes, 0) / bytes_per_mib);
  const left_s = secondsLeft(resyncs);
  return `${left_mib} MiB left${left_s === null ? '' : `, about ${roughly(left_s)}`}`;
}
