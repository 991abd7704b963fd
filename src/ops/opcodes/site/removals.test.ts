import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isRemoved } from '../../../config/sites/life.ts';
import { reportOf } from '../../../config/sites/replica.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { web } from '../../testing/scenario.ts';
import { addProd, addStandby, pointNumber, replicaOf } from '../../testing/standby-scenarios.ts';

const instance = 'inst-web';
const remove = (w, uuid) => w.apply({ type: 'instance-remove', time: 1, uuid, if_epoch: null });
const observe = (w, reports, missing) =>
  w.apply({ type: 'site-observe', time: 1, site: 'prod', reports, missing });
const restored = {
  type: 'replica-begin',
  time: 1,
  site: 'prod',
  instance: 'new',
  identity: instance,
  epoch: 1,
  id: pointNumber(2),
  name: 'web',
};

test('an instance that gets its UUID back repeats no epoch', () => {
  const w = createFakeWorld();
  addStandby(w);
  remove(w, instance);
  w.addInstance('web', { up: false });
  assert.equal(web(w).owner.epoch, 2);
});

test('a missing record is no removal, but a successor with the same identity is', () => {
  const w = createFakeWorld();
  addStandby(w);
  observe(w, [{ ...reportOf(replicaOf(w)), role: 'primary' }], []);
  assert.throws(() => w.apply(restored), /is the same guest/);
  observe(w, [], [instance]);
  assert.equal(isRemoved(replicaOf(w)), false);
  w.apply(restored);
  assert.equal(isRemoved(replicaOf(w)), true);
});

test('only removals that the other site has answered are forgotten', () => {
  const w = createFakeWorld();
  addProd(w);
  const rule = { name: 'all', site: 'prod', tags: [], paused: false, every_s: 60, keep: 1 };
  w.apply({ type: 'replication-rule-put', time: 1, rule });
  for (let count = 0; count < 210; count++) {
    w.addInstance(`vm${count}`, { up: false });
    const [{ uuid }] = w.state.list('instances');
    w.apply({ type: 'replicas-enroll', time: 1, instances: [uuid] });
    remove(w, uuid);
    if (count > 0) observe(w, [], [uuid]);
  }
  assert.equal(w.state.count('site_replicas'), 202);
  assert.ok(w.state.get('site_replicas', 'inst-vm0'));
});
