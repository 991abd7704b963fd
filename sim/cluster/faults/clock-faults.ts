/**
 * Faults that set wall clocks wrong by years. This file also issues tokens, sessions and tags that expire. A
 * check (oracle O28) verifies that wrong clocks do not change how long they last.
 */
import { Knobs } from '../../kit/knobs.ts';
import { timed_kinds } from '../oracles/lifetimes.ts';
import type { FaultScene } from './fault-scene.ts';

const month_s = 30 * 86_400;

/** Sets the clock of one host or of all, while they run or for one boot, and corrects it later. */
export function setWrongClocks(scene: FaultScene, knobs: Knobs): void {
  const { acts, cluster } = scene;
  const one = (knobs.chance(0.5) && cluster.leader()?.host) || knobs.pick(cluster.hosts);
  const hosts = knobs.chance(0.4) ? [...cluster.hosts] : [one];
  const years = knobs.pick([-1, 1]) * knobs.integer(1, 30);
  const for_one_boot = knobs.chance(0.3);

  function set(by_years: number): void {
    for (const host of hosts) {
      const reboots = for_one_boot && acts.perform({ do: 'power-off', host: host.name });
      acts.perform({ do: 'wrong-clock', host: host.name, years: by_years });
      if (reboots) scene.later(knobs.integer(1_000, 5_000), { do: 'power-on', host: host.name });
    }
  }

  set(years);
  cluster.marks.hit(for_one_boot ? 'fault: boot with a wrong date' : 'fault: wall clock set by years');
  acts.after(knobs.integer(10_000, 90_000), () => {
    if (scene.on) set(0);
  });
}

export function issueTimedRecord({ acts, cluster }: FaultScene, knobs: Knobs): void {
  acts.perform({
    do: 'issue',
    host: knobs.pick(cluster.hosts).name,
    kind: knobs.pick(timed_kinds),
    for_s: knobs.chance(0.5) ? knobs.integer(10, 60) : month_s,
  });
}

/**
 * Starts the clock faults in half of the runs. `repeat` calls `strike` about every `mean_ms` while faults are
 * enabled.
 */
export function startClockFaults(
  scene: FaultScene,
  repeat: (knobs: Knobs, mean_ms: number, strike: () => void) => void,
): void {
  const knobs = new Knobs(scene.cluster.options.seed ^ 0xc10c);
  if (knobs.chance(0.5)) return;
  repeat(knobs, knobs.range(60_000, 180_000), () => setWrongClocks(scene, knobs));
  repeat(knobs, 15_000, () => issueTimedRecord(scene, knobs));
}
