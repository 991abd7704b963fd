import assert from 'node:assert/strict';
import test from 'node:test';
import { setImmediate as settled } from 'node:timers/promises';
import { init, stateWith } from '../../../config/testing/fixtures.ts';
import { GuestNetworks } from '../../../drivers/network/guest-networks.ts';
import { startNetworkLoop } from './network-loop.ts';

function start(t) {
  const networks = new GuestNetworks({
    run_dir: '/nonexistent',
    modes: [],
    services: [],
    onWarning: () => undefined,
  });
  const updates = t.mock.method(networks, 'updateFilters').mock;
  const restorations = t.mock.method(networks, 'restoreNics').mock;
  const timers = [];
  const tick = () => timers.splice(0).map((each) => each());
  const world = { has_lease: false, networks, updates, restorations, tick };
  const deps = {
    env: {
      after(_ms, act) {
        timers.push(act);
        return () => undefined;
      },
    },
    machine: {
      state: stateWith(init),
      onChanges(handler) {
        world.change = (table) => handler(1, [{ table }]);
      },
    },
    replica: { on: () => () => undefined, status: () => ({ leader: 1 }) },
    drivers: { hypervisors: new Map() },
    node_uuid: 'node-1',
    isCurrent: () => world.has_lease,
  };
  return Object.assign(world, { loop: startNetworkLoop(deps, networks) });
}

test('a replayed log changes no filter, but changes apply from the first lease on, even if it is lost', async (t) => {
  const world = start(t);
  world.change('security_groups');
  world.tick();
  await assert.rejects(world.loop.enforced(), /has not caught up/);
  assert.equal(world.updates.callCount(), 0);
  world.has_lease = true;
  world.loop.leaseChanged();
  await settled();
  assert.equal(world.updates.callCount(), 1);
  world.has_lease = false;
  for (const table of ['security_groups', 'instances', 'networks']) world.change(table);
  await settled();
  assert.equal(world.updates.callCount(), 2);
});

test('an idle host computes no rules, unless a failure needs another attempt', async (t) => {
  const world = start(t);
  world.has_lease = true;
  await world.loop.enforced();
  world.change('jobs');
  world.tick();
  await settled();
  assert.equal(world.updates.callCount(), 1);
  await world.networks.problems.attempt('tap', 'cannot load', () => Promise.reject(new Error('no nft')));
  world.tick();
  await settled();
  assert.equal(world.updates.callCount(), 2);
});

test('the NICs of running guests are adopted and restored before the first lease', async (t) => {
  const world = start(t);
  const adoptions = t.mock.method(world.networks, 'adopt').mock;
  for (const rounds of [1, 2]) {
    world.tick();
    await settled();
    assert.deepEqual([adoptions.callCount(), world.restorations.callCount()], [1, rounds]);
  }
  assert.equal(world.updates.callCount(), 0);
});
