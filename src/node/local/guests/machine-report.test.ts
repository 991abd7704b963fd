/** Tests what a host reports about its guests' machines, with a real QEMU. */

import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { showMachine } from '../../../config/instances/machine/shown.ts';
import { fillHvParams } from '../../../config/params.ts';
import { accept, init, instanceAdd, now, stateWith } from '../../../config/testing/fixtures.ts';
import { createKvmDriver } from '../../../drivers/hypervisor/kvm/kvm-driver.ts';
import { createUserNetworkDriver } from '../../../drivers/network/user.ts';
import { createLocalProcessKeeper } from '../../../drivers/process/testing/local-process-keeper.ts';
import { waitFor } from '../../../drivers/testing/wait-for.ts';
import { guestSpec } from './guest-spec.ts';
import { MachineReports } from './machine-report.ts';

const uuid = '6f1d3ad4-9b0e-4a6e-8a53-1f0a3c1d2b11';
const nic = (id) => ({
  uuid: `nic-${id}`,
  name: null,
  mac: `aa:00:00:00:00:0${id}`,
  ip: null,
  network: null,
  nicparams: { mode: 'user' },
});
const cluster = (changes) => ({ type: 'cluster-set', time: now, changes });
const nics = (...ids) => ({ type: 'instance-nics', time: now, uuid, nics: ids.map(nic) });

async function host(t, feature_level, given) {
  const run_dir = await mkdtemp(join(tmpdir(), 'machine-'));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    await rm(run_dir, { recursive: true });
  });
  const driver = createKvmDriver({
    run_dir,
    keeper,
    network: new Map([['user', createUserNetworkDriver()]]),
    accel: 'tcg',
    query_timeout_ms: 10_000,
  });
  const web = { uuid, hypervisor: 'kvm', beparams: { memory: 16 }, nics: [0, 1, 2].map(nic), ...given };
  const state = stateWith(
    init,
    cluster({ enabled_hypervisors: ['kvm'], feature_level }),
    instanceAdd('web', 'diskless', web),
  );
  const reports = new MachineReports({
    env: { log: () => undefined, now_ms: () => 0, wall_s: () => now },
    state,
    drivers: { hypervisors: new Map([['kvm', driver]]) },
    node_uuid: 'node-1',
    isCurrent: () => true,
    propose: async (command) => void accept(state, command),
  });
  const instance = () => state.get('instances', uuid);
  const shown = () => showMachine(instance(), fillHvParams(state.get('cluster', 'cluster'), instance()));
  async function start(hvparams = {}) {
    await driver.stop('web', 0);
    await driver.start({ ...guestSpec(state, instance(), hvparams, []), protected: false }, { paused: true });
  }
  return { state, reports, start, shown, slots: () => shown().nics.map(({ slot }) => slot) };
}

test('a guest that was started below level 7 keeps the slots and the chipset that it runs with', async (t) => {
  const { state, reports, start, shown, slots } = await host(t, 6, {});
  await start();
  for (const command of [
    nics(2, 1),
    cluster({ hvparams: { kvm: { machine_version: 'q35' } } }),
    cluster({ feature_level: 7 }),
  ])
    accept(state, command);
  assert.deepEqual(await reports.reportRunning(), []);
  assert.deepEqual([shown().chipset, slots()], ['pc', [29, 30]]);
  await start();
  await reports.reportRunning();
  assert.deepEqual(slots(), [29, 30]);
  // Another bus for one start is not recorded.
  await start({ machine_version: 'q35' });
  await reports.reportRunning();
  assert.deepEqual([shown().chipset, slots()], ['pc', [29, 30]]);
});

test('a stopped guest whose slots QEMU chooses gets those that its start would give it', async (t) => {
  const given = {
    admin_state: 'down',
    hvparams: { machine_version: 'q35' },
    osparams: { 'cloud-init': 'yes' },
  };
  const { reports, slots } = await host(t, 7, given);
  reports.wake();
  await waitFor('the slots are recorded', 60_000, () => slots()[0] !== null);
  // The display, the SCSI controller of the cloud-init volume and the balloon come first.
  assert.deepEqual(slots(), [4, 5, 6]);
});

test('a running guest keeps its identity and its names through a downgrade and another upgrade', async (t) => {
  const system_uuid = '564d0102-0304-4506-8708-090a0b0c0d0e';
  const machine = { system_uuid, cloud_init_id: uuid, disks: [], nics: [] };
  const { state, reports, start, shown } = await host(t, 7, { machine });
  accept(state, nics(3, 1, 2));
  accept(state, nics(4, 3, 2));
  await start();
  await reports.reportRunning();
  const before = shown();
  for (const feature_level of [6, 7]) accept(state, cluster({ feature_level }));
  assert.notDeepEqual(shown(), before);
  await reports.reportRunning();
  assert.deepEqual(shown(), before);
});
