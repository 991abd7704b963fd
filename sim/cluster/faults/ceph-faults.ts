/** Some runs get a guest on Ceph. An OSD then dies, or one host or all of them lose their path to Ceph. */

import { Knobs } from '../../kit/knobs.ts';
import type { SimHost } from '../host/sim-host.ts';
import { smallInstance } from '../recipes/instances.ts';
import type { FaultScene } from './fault-scene.ts';

const salt = 0xcef;
/** Every host probes Ceph within this time, so that two faults do not look like one. */
const calm_ms = 80_000;
const guest_name = 'ceph1';

const hasGuest = ({ kernel }: SimHost): boolean => kernel?.guests.has(`guest/${guest_name}`) === true;

function strike(scene: FaultScene, knobs: Knobs): void {
  const { cluster, acts } = scene;
  if (!scene.on) return;
  const duration_ms = knobs.range(50_000, 240_000);
  const kind = knobs.pick(['one', 'one', 'all', 'osd'] as const);
  if (kind === 'osd') {
    acts.perform({ do: 'dead-osd', on: true });
    scene.later(duration_ms, { do: 'dead-osd', on: false });
  }
  const fault = knobs.pick(['cut', 'cut-osd'] as const);
  const spread_ms = 25_000;
  const hosts = { one: cluster.hosts.filter(hasGuest), all: cluster.hosts, osd: [] }[kind];
  for (const { name: host } of hosts) {
    acts.perform({ do: 'ceph-path', host, fault });
    scene.later(duration_ms + knobs.range(0, spread_ms), { do: 'ceph-path', host, fault: null });
  }
  cluster.marks.hit('fault: Ceph');
  acts.after(duration_ms + spread_ms + calm_ms, () => strike(scene, knobs));
}

/** Creates the guest first. Other faults often make that job fail, so it is repeated. */
export function breakCeph(scene: FaultScene, knobs: Knobs, attempt = 1): void {
  const { cluster, acts } = scene;
  if (!scene.on) return;
  if (cluster.hosts.some(hasGuest)) return void strike(scene, knobs);
  const state = cluster.leader()?.member.state;
  const enabled = state?.get('cluster', 'cluster')?.enabled_disk_templates;
  if (enabled !== undefined && state?.find('instances', `name ${guest_name}`).length === 0) {
    const enable = { OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_disk_templates: [...enabled, 'rbd'] };
    const create = { ...smallInstance(guest_name, 'rbd'), OP_ID: 'OP_INSTANCE_CREATE', no_install: true };
    const ops = enabled.includes('rbd') ? [create] : [enable, create];
    acts.perform({ do: 'submit', request: `guest-on-ceph-${attempt}`, ops });
  }
  acts.after(10_000, () => breakCeph(scene, knobs, attempt + 1));
}

export function startCephFaults(scene: FaultScene): void {
  const knobs = new Knobs(scene.cluster.options.seed ^ salt);
  if (knobs.chance(0.25)) breakCeph(scene, knobs);
}
