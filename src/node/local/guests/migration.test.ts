/** Tests that the target of a migration and its rollback do not wait for storage that hangs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { because, withInfo } from '../../../errors/error-info.ts';
import { createFakeWorld, node_uuid } from '../../../ops/testing/fake-world.ts';
import { ballooning_off } from '../memory/testing/off.ts';
import { receiveInstance, stayInstance, unreceiveInstance } from './migration.ts';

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
    world,
    uuid,
    guest,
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

test('a cancellation ends the wait for a new volume', async () => {
  const { world, guest, outcome } = target();
  world.drivers.storage.get('drbd').create = hang;
  const canceled = new AbortController();
  const step = receiveInstance(world, { guest, with_disks: true, port: 0 }, canceled);
  assert.equal(await outcome(step), 'waiting');
  canceled.abort('canceled');
  assert.equal(await outcome(step), 'canceled');
});

test('the rollback waits neither for a blocked copy with local disks nor for their deletion', async () => {
  const { world, uuid, driver, outcome } = target('paused');
  const disks = [{ template: 'file', spec: { uuid: 'new', logical_id: ['loop', '/new'] } }];
  const undo = () => unreceiveInstance(world, { instance: uuid, name: 'web', epoch: 2, disks }, context);
  world.volumes = { delete: hang };
  driver.stop = () => Promise.reject(withInfo(new Error('blocked'), because('killed-but-blocked')));
  assert.equal(await outcome(undo()), 'done');
  driver.stop = driver.cleanup = world.drivers.storage.get('drbd').deactivate = async () => undefined;
  assert.equal(await outcome(undo()), 'done');
});

test("the source's rollback waits for no hung guest, and keeps an administrator's pause", async () => {
  const { world, uuid, guest, driver, outcome } = target('paused');
  const stay = () => stayInstance({ ...world, node_uuid: node_uuid(1) }, { instance: uuid, epoch: 1 });
  guest.epoch = 1;
  driver.migration.abort = hang;
  assert.equal(await outcome(stay()), 'waiting');
  guest.storage_hang = 'hung';
  assert.equal(await outcome(stay()), 'done');
  driver.migration.abort = async () => 'paused';
  driver.isPausedByAdministrator = async () => true;
  assert.equal(await outcome(stay()), 'done');
});
