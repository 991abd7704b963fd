/** The scenarios of the opcodes that change device pools, and of those that give devices to instances. */

import assert from 'node:assert/strict';
import { memberName } from '../../config/devices/pools.ts';
import { type FakeWorld, node_uuid } from './fake-world.ts';
import { create, loseNode1, runsOn, type Scenario, web } from './scenario.ts';

const pool_name = 'gpu';
const address = '0000:41:00.0';
const membersOf = (w: FakeWorld) =>
  w.state.get('device_pools', pool_name)?.members.map((member) => memberName(w.state, member));
const device = { pool: pool_name, kind: 'pci', ordinal: 0 } as const;

/** Adds a pool with one device on each of n1 and n2. */
function addPool(w: FakeWorld, is_tied = false): void {
  const members = [1, 2].map((n) => ({
    uuid: `member-${n}`,
    node: node_uuid(n),
    address,
    functions: [{ address, id: '1af4:1041' }],
    model: 'PCI device',
  }));
  const pool = { uuid: 'device-pool-1', name: pool_name, kind: 'pci', is_tied, members } as const;
  w.apply({ type: 'device-pool-add', time: 1, pool });
}

function giveDevice(w: FakeWorld): void {
  addPool(w);
  w.apply({ type: 'instance-devices', time: 1, uuid: web(w)!.uuid, devices: [device] });
}

export const device_scenarios: readonly Scenario[] = [
  {
    name: 'add a device pool',
    op: { OP_ID: 'OP_DEVICE_POOL_ADD', pool_name, devices: [`n1:${address}`, `n2:${address}`] },
    check: (w) => assert.deepEqual(membersOf(w), [`n1:${address}`, `n2:${address}`]),
  },
  {
    name: 'replace a member of a device pool',
    op: {
      OP_ID: 'OP_DEVICE_POOL_SET_PARAMS',
      pool_name,
      add_devices: [`n3:${address}`],
      remove_devices: [`n1:${address}`],
    },
    prepare: addPool,
    check: (w) => assert.deepEqual(membersOf(w), [`n2:${address}`, `n3:${address}`]),
  },
  {
    name: 'remove a device pool',
    op: { OP_ID: 'OP_DEVICE_POOL_REMOVE', pool_name },
    prepare: addPool,
    check: (w) => assert.equal(membersOf(w), undefined),
  },
  {
    name: 'create an instance that is tied to a device',
    op: { ...create, skein_devices: [{ pool: pool_name }] },
    prepare: (w) => addPool(w, true),
    check: (w) => assert.deepEqual(web(w)?.devices, [{ ...device, member: 'member-2' }]),
  },
  {
    name: 'give an instance a device',
    op: {
      OP_ID: 'OP_INSTANCE_SET_PARAMS',
      instance_name: 'web',
      skein_devices: [['add', -1, { pool: pool_name }]],
    },
    prepare(w) {
      addPool(w);
      w.addInstance('web', { up: false });
    },
    check: (w) => assert.deepEqual(web(w)?.devices, [device]),
  },
  {
    name: 'take a device from an instance',
    op: { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', skein_devices: [['remove', 0]] },
    prepare(w) {
      w.addInstance('web', { up: false });
      giveDevice(w);
    },
    check: (w) => assert.equal(web(w)!.devices, undefined),
  },
  {
    name: 'fail over to the node with a spare device',
    op: { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web' },
    prepare(w) {
      loseNode1(w);
      giveDevice(w);
    },
    check: (w) => assert.deepEqual(runsOn(w), [node_uuid(2)]),
  },
];
