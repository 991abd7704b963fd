/** A device of a pool fails its resets, stops answering or disappears, or a host releases devices slowly. */

import type { Knobs } from '../../kit/knobs.ts';
import { device_faults } from '../host/devices.ts';
import type { FaultScene } from './fault-scene.ts';

/** Without a watchdog, fencing relies on a killed process being gone within the grace period. */
const share_of_grace = 0.1;

export function breakDevice(scene: FaultScene, knobs: Knobs): void {
  const { cluster, acts } = scene;
  const state = cluster.leader()?.member.state;
  const all = (state?.list('device_pools') ?? []).flatMap(({ members }) =>
    members.map(({ node, address }) => ({ host: state!.get('nodes', node)!.name, address })),
  );
  if (state === undefined || all.length === 0) return;
  const in_use = all.filter(({ host, address }) => cluster.devices.holderOf(host, address) !== null);
  const place = knobs.pick(in_use.length > 0 && knobs.chance(0.6) ? in_use : all);
  const duration_ms = knobs.pick([5_000, 60_000, 200_000]) * knobs.range(0.2, 1);
  const fault = knobs.pick([...device_faults, 'slow-release'] as const);
  if (fault === 'slow-release') {
    const { host } = place;
    const safe_ms = share_of_grace * state.get('cluster', 'cluster')!.ha.kill_ms;
    const most_ms = cluster.options.habits.watchdog_ms === undefined ? safe_ms : 60_000;
    acts.perform({ do: 'slow-release', host, ms: knobs.integer(1, Math.ceil(most_ms)) });
    scene.later(duration_ms, { do: 'slow-release', host, ms: 0 });
    cluster.marks.hit('fault: slow release of devices');
    return;
  }
  acts.perform({ do: 'device-fault', ...place, fault });
  scene.later(duration_ms, { do: 'device-fault', ...place, fault: null });
  if (fault === 'reset-fails') cluster.marks.hit('fault: reset of a device fails');
  else
    cluster.marks.hit(
      in_use.includes(place) ? 'fault: device lost under a guest' : 'fault: free device lost',
    );
}
