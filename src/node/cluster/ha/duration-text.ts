/** A duration for a message: `12 ms`, `5.1 s`, `26 s`. */
export function durationText(duration_ms: number): string {
  if (duration_ms < 1_000) return `${Math.round(duration_ms)} ms`;
  return `${Number((duration_ms / 1_000).toFixed(duration_ms < 10_000 ? 1 : 0))} s`;
}
