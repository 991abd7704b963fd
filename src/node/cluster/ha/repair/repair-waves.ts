/**
 * Divides the repairs after a large failure into waves. Every node applies every step of every repair, and
 * overload shows only seconds after its cause. If all repairs began at once, healthy nodes could lose their
 * leases before the leader had any reason to slow down.
 */
import type { HaParams } from '../../../../config/model.ts';

/**
 * The size of the first wave is this number divided by the number of nodes. Small clusters rarely fill that
 * wave.
 */
const first_wave_work = 3_200;
const min_wave_size = 4;
/**
 * Without overload, a wave lasts two lease renewal intervals: one for its entries to reach the nodes, and one
 * for their renewals to show the load.
 */
const wave_in_renewals = 2;

export interface WaveView {
  readonly now_ms: number;
  readonly nodes: number;
  readonly ha: Pick<HaParams, 'renew_ms' | 'lease_ms'>;
  readonly is_overloaded: boolean;
}

/** Returns how many of the wanted repairs may begin now, and counts them as begun. Call it in every pass. */
export type AdmitRepairs = (wanted: number, view: WaveView) => number;

interface Wave {
  readonly size: number;
  readonly begun_ms: number;
  admitted: number;
  saw_overload: boolean;
}

function isOver({ begun_ms }: Wave, { now_ms, ha, is_overloaded }: WaveView): boolean {
  // The wait is bounded, so that repair continues if the load has another cause.
  return now_ms - begun_ms >= (is_overloaded ? ha.lease_ms : wave_in_renewals * ha.renew_ms);
}

function nextSize(last: Wave | null, nodes: number): number {
  const first = Math.max(min_wave_size, Math.floor(first_wave_work / nodes));
  if (last === null || last.admitted < last.size) return first;
  return last.saw_overload ? Math.max(min_wave_size, Math.floor(last.size / 2)) : 2 * last.size;
}

export function createRepairWaves(): AdmitRepairs {
  let wave: Wave | null = null;
  return (wanted, view) => {
    if (wave !== null && view.is_overloaded) wave.saw_overload = true;
    if (wave === null || isOver(wave, view)) {
      const size = nextSize(wave, view.nodes);
      wave = wanted === 0 ? null : { size, begun_ms: view.now_ms, admitted: 0, saw_overload: false };
    }
    if (wave === null) return 0;
    const admitted = Math.min(wanted, wave.size - wave.admitted);
    wave.admitted += admitted;
    return admitted;
  };
}
