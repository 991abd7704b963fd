import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { InstancePolicy, Spec } from './cluster.ts';
import { instanceBreach, type PolicySubject } from './policy.ts';

const spec = (
  memory_mib: number,
  disk_mib: number,
  cpus: number,
  count: number,
  spindle_use: number,
): Spec => ({
  memory_mib,
  disk_mib,
  cpus,
  disk_count: count,
  nic_count: 1,
  spindle_use,
});

const policy: InstancePolicy = {
  std: spec(1_024, 1_024, 1, 1, 1),
  minmax: [
    { min: spec(512, 1_024, 1, 1, 1), max: spec(2_048, 4_096, 2, 2, 4) },
    { min: spec(8_192, 10_240, 4, 1, 1), max: spec(16_384, 20_480, 8, 4, 8) },
  ],
  disk_templates: ['plain', 'drbd', 'diskless'],
  vcpu_ratio: 4,
  spindle_ratio: 32,
  memory_ratio: 1,
};

const subject: PolicySubject = {
  memory_mib: 1_024,
  disks: [{ size_mib: 2_048, spindles: 2 }],
  vcpus: 1,
  spindle_use: 1,
  template: 'plain',
};

const breach = (changes: Partial<PolicySubject>, exclusive = false) => {
  const found = instanceBreach({ ...subject, ...changes }, policy, exclusive);
  return found === null ? null : `${found.failure}: ${found.text}`;
};

describe('instance policies', () => {
  it('lets pass what fits any of several pairs', () => {
    assert.equal(breach({}), null);
    assert.equal(
      breach({ memory_mib: 8_192, disks: [{ size_mib: 20_480, spindles: null }], vcpus: 8 }),
      null,
    );
    assert.equal(instanceBreach(subject, { ...policy, minmax: [] }, false), null);
  });

  it('says which limit of the first pair is broken, and by how much', () => {
    assert.equal(breach({ memory_mib: 64 }), 'memory: memory of 64 MiB is below the minimum of 512 MiB');
    assert.equal(
      breach({ memory_mib: 3_000 }),
      'memory: memory of 3000 MiB is above the maximum of 2048 MiB',
    );
    assert.equal(breach({ vcpus: 3 }), 'cpu: virtual CPUs of 3 is above the maximum of 2');
    assert.equal(breach({ spindle_use: 5 }), 'spindles: spindle use of 5 is above the maximum of 4');
  });

  it('looks at each disk by itself', () => {
    const disks = [
      { size_mib: 4_096, spindles: 1 },
      { size_mib: 1_000, spindles: 1 },
    ];
    assert.equal(breach({ disks }), 'disk: disk 1 of 1000 MiB is below the minimum of 1024 MiB');
    const three = Array.from({ length: 3 }, () => ({ size_mib: 2_048, spindles: 1 }));
    assert.equal(breach({ disks: three }), 'disk-count: number of disks of 3 is above the maximum of 2');
    assert.equal(breach({ disks: [], template: 'diskless' }), null);
    assert.equal(breach({ disks: [] }), 'disk-count: number of disks of 0 is below the minimum of 1');
  });

  it('counts the spindles of disks where storage is exclusive', () => {
    assert.equal(breach({ spindle_use: 99 }, true), null);
    assert.equal(
      breach({ disks: [{ size_mib: 2_048, spindles: 6 }] }, true),
      'spindles: spindles of its disks of 6 is above the maximum of 4',
    );
    assert.match(
      breach({ disks: [{ size_mib: 2_048, spindles: null }] }, true) ?? '',
      /^spindles: disk 0 has no spindle count/,
    );
  });

  it('refuses a disk template that is not allowed, as a failure of disk', () => {
    assert.equal(
      breach({ template: 'rbd' }),
      'disk: disk template rbd is not allowed: expected plain, drbd, diskless',
    );
  });
});
