import assert from 'node:assert/strict';
import test from 'node:test';
import { hypervisorHas } from '../../config/hypervisors/index.ts';
import { featureOf, mirrorJobs } from './features.ts';
import { createHypervisorDrivers, type HypervisorHost } from './registry.ts';

const drivers = createHypervisorDrivers({
  run_dir: '/nonexistent',
  data_dir: '/nonexistent',
  network: new Map(),
} as unknown as HypervisorHost);

test('a missing feature is an error that names the hypervisor and the feature', async () => {
  const fake = drivers.get('fake')!;
  const message = 'hypervisor fake does not support mirrored disks';
  assert.throws(() => featureOf(fake, 'mirror'), { code: 'unsupported', message });
  assert.deepEqual(await mirrorJobs(fake, 'web1'), []);
});

test('every driver has the features that the table of hypervisors promises', () => {
  for (const [name, driver] of drivers) {
    assert.equal(driver.name, name);
    assert.equal(driver.migration !== undefined, hypervisorHas(name, 'migration'), name);
    assert.equal(driver.endHelper !== undefined, hypervisorHas(name, 'helper'), name);
  }
});
