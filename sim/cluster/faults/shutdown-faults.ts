/**
 * Planned shutdowns in a random run: of any set of hosts in any order, of the whole cluster, and a failure
 * just after a reboot.
 */
import type { Knobs } from '../../kit/knobs.ts';
import type { SimHost } from '../host/sim-host.ts';
import type { FaultScene } from './fault-scene.ts';

const poll_ms = 500;
const max_polls = 240;

/** The host loses power soon after its guests run again. */
function cutPowerAfterReboot(scene: FaultScene, knobs: Knobs, host: SimHost): void {
  const { acts, cluster } = scene;
  const before = host.kernel;
  const look = (left: number): void => {
    if (!scene.on || left === 0) return;
    const runs =
      host.kernel !== before && [...(host.kernel?.guests.values() ?? [])].some(({ running }) => running);
    acts.after(runs ? knobs.exponential(3_000, 20_000) : poll_ms, () => {
      if (!runs) return look(left - 1);
      if (!scene.on || !acts.perform({ do: 'power-off', host: host.name })) return;
      cluster.marks.hit('fault: power cut after a reboot');
      scene.later(knobs.integer(5_000, 60_000), { do: 'power-on', host: host.name });
    });
  };
  look(max_polls);
}

export function shutDownHosts(scene: FaultScene, knobs: Knobs): void {
  const { acts, cluster } = scene;
  const hosts = cluster.hosts.filter(({ member }) => member !== null);
  if (hosts.length === 0) return;
  if (knobs.chance(0.5)) cutPowerAfterReboot(scene, knobs, knobs.pick(hosts));
  if (knobs.chance(0.25)) {
    const callers = knobs.chance(0.5) ? hosts : [knobs.pick(hosts)];
    for (const { name } of callers)
      acts.perform({ do: 'cluster-shutdown', host: name, timeout_s: 20, back_ms: 20_000 });
    cluster.marks.hit('fault: cluster shut down');
    return;
  }
  const share = knobs.pick([0.3, 0.6, 1]);
  const spread_ms = knobs.pick([1, 2_000, 40_000]);
  for (const { name } of hosts.filter(() => knobs.chance(share))) {
    const at_ms = knobs.integer(0, spread_ms);
    scene.later(at_ms, { do: 'planned-shutdown', host: name });
    scene.later(at_ms + knobs.integer(1_000, 45_000), { do: 'power-on', host: name });
    cluster.marks.hit('fault: planned shutdown');
  }
}
