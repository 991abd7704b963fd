/**
 * Faults in which a host's agent is replaced by a new process, as in an upgrade. The new agent may start
 * quickly, after the host's lease has ended, or after its guests have failed over.
 */
import { Knobs } from '../../kit/knobs.ts';
import type { FaultScene } from './fault-scene.ts';

const salt = 0x4e10;

/**
 * Starts these faults. They use a separate random generator, so that the other faults of a seed do not
 * change.
 */
export function startReloads(scene: FaultScene, calm: number): void {
  const { acts, cluster } = scene;
  const knobs = new Knobs(cluster.options.seed ^ salt);
  if (!knobs.chance(0.5)) return;
  const mean_ms = calm * knobs.range(30_000, 150_000);

  function reload(): void {
    if (!scene.on) return;
    const busy = cluster.hosts.filter((host) => (host.kernel?.guests.size ?? 0) > 0);
    const host = knobs.pick(busy.length > 0 ? busy : cluster.hosts).name;
    const ms = knobs.integer(1, knobs.pick([3_000, 20_000, 50_000]));
    if (acts.perform({ do: 'reload', host, ms })) cluster.marks.hit('fault: slow reload');
    acts.after(knobs.exponential(mean_ms), reload);
  }
  acts.after(knobs.exponential(mean_ms), reload);
}
