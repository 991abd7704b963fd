/** Tests that the target of a migration does not wait for a DRBD disk that has lost its source. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { because, withInfo } from '../../../errors/error-info.ts';
import { createFakeWorld, node_uuid } from '../../../ops/testing/fake-world.ts';
import { ballooning_off } from '../memory/testing/off.ts';
import { receiveInstance, unreceiveInstance } from './migration.ts';

const hang = () => new Promise(() => undefined);
const context = { signal: new AbortController().signal };

/** Creates a target whose guest can neither start nor end. */
function target(guest_state = 'starting') {
  const { state, apply, addInstance } = createFakeWorld();
  const uuid = addInstance('web', { template: 'drbd' });
  apply({ type: 'migration-begin', time: 1, uuid, if_epoch: 1, node: node_uuid(2), boot: 1, job: 1 });
  const guest = { uuid, name: 'web', epoch: 2, state: guest_state, disks: [], nics: [] };
  const status = { frozen: false };
  const driver = { list: async () => [guest], stop: hang, migration: { receive: hang } };
  const timers = [];
  let now_ms = 0;
  function after(_delay_ms, fn) {
    timers.push(fn);
    return () => undefined;
  }
  const world = {
    state,
    node_uuid: node_uuid(2),
    boot: 1,
    env: { after, now_ms: () => now_ms },
    memory: ballooning_off,
    drivers: {
      hypervisors: new Map([[state.get('instances', uuid).hypervisor, driver]]),
      storage: new Map([['drbd', { replication: { status: async () => status } }]]),
    },
  };
  /** Returns the outcome of the step after five more seconds of virtual time. */
  async function outcome(step) {
    const ended = step.then(() => 'done', String);
    for (let second = 0; second < 5; second++) {
      await setImmediate();
      now_ms += 1000;
      for (const fn of timers.splice(0)) fn();
    }
    return Promise.race([ended, setImmediate('waiting')]);
  }
  return {
    status,
    driver,
    outcome,
    receive: () => receiveInstance(world, { guest, with_disks: false, port: 0 }, context),
    undo: () => unreceiveInstance(world, { instance: uuid, name: 'web', epoch: 2, disks: [] }, context),
  };
}

test('a slow start is awaited until DRBD freezes the disk', async () => {
  const { status, outcome, receive } = target();
  const step = receive();
  assert.equal(await outcome(step), 'waiting');
  status.frozen = true;
  assert.match(await outcome(step), /lost its connection to the source node/);
});

test('the rollback does not wait for a start on a frozen disk', async () => {
  const { status, outcome, undo } = target();
  const step = undo();
  assert.equal(await outcome(step), 'waiting');
  status.frozen = true;
  assert.equal(await outcome(step), 'done');
});

test('the rollback waits for a started guest to free its memory, unless it is blocked', async () => {
  const { status, driver, outcome, undo } = target('paused');
  status.frozen = true;
  assert.equal(await outcome(undo()), 'waiting');
  driver.stop = () => Promise.reject(withInfo(new Error('blocked'), because('killed-but-blocked')));
  assert.equal(await outcome(undo()), 'done');
});
