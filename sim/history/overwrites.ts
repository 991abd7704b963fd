/**
 * For the linearizability checker, computes the time by which a value written to a register has certainly
 * been overwritten, according to the known part of a history.
 */
import type { Step } from './step.ts';

/**
 * Sets `gone` on each of `steps`: the latest time at which its value is overwritten by an operation of
 * `queue`, which must be sorted by call time.
 */
export function markOverwrites(steps: readonly Step[], queue: readonly Step[], known_to: number): void {
  const setters = queue.filter((step) => step.sets !== null && step.end < known_to);
  const first_end = new Array<number>(setters.length + 1).fill(Number.POSITIVE_INFINITY);
  for (let at = setters.length - 1; at >= 0; at--)
    first_end[at] = Math.min(setters[at]!.end, first_end[at + 1]!);
  for (const step of steps) {
    if (step.sets === null || step.gone !== Number.POSITIVE_INFINITY) continue;
    let low = 0;
    let high = setters.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (setters[middle]!.call > step.end) high = middle;
      else low = middle + 1;
    }
    step.gone = first_end[low]!;
  }
}
