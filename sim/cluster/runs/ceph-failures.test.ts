/**
 * Breaks Ceph at random, with changes of leader but no other faults. In a run with all faults, something else
 * nearly always ends a guest before its repair is due.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Knobs } from '../../kit/knobs.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import { breakCeph } from '../faults/ceph-faults.ts';
import { FaultScene } from '../faults/fault-scene.ts';
import { quietOptions } from './quiet-cluster.ts';

const limit_s = 150;

for (const seed of [1, 2, 3, 4])
  test(`a guest works within ${limit_s} s while some host reaches Ceph (seed ${seed})`, async () => {
    const cluster = new SimCluster(quietOptions(seed, 3, (next) => void setImmediate(next), new Trace()));
    await cluster.found();
    await cluster.joinAll();
    // Actions must begin at a whole millisecond.
    await cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);
    const [scene, knobs] = [new FaultScene(cluster, new Acts(cluster)), new Knobs(seed)];
    scene.on = true;
    breakCeph(scene, knobs);
    const homes = new Set<string>();
    // A run goes on for longer if none of its faults has called for a repair yet.
    for (let second = 0, waited_s = 0; second < (homes.size > 1 ? 1_500 : 6_000); second += 1) {
      await cluster.run(1_000);
      const leader = cluster.leader()?.host.name;
      if (leader && knobs.chance(0.02)) scene.acts.perform({ do: 'transfer', host: leader });
      const able = cluster.hosts.filter(({ name }) => cluster.ceph_paths.works(name));
      const home = able.find(({ kernel }) => kernel.guests.values().some(({ running }) => running));
      if (home) homes.add(home.name);
      waited_s = home || able.length === 0 ? 0 : waited_s + 1;
      assert.ok(waited_s <= limit_s, `the guest does not work after ${second} s`);
    }
    assert.ok(homes.size > 1, 'no repair was needed');
  });
