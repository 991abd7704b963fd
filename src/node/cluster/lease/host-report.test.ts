import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { createHostReport } from './host-report.ts';

const space = (free_disk_mib: number) => ({ total_disk_mib: 1000, free_disk_mib });

for (const [what, reportOf] of [
  ['the default directory', space],
  ['a named pool', (free: number) => ({ ...space(500), pools: { fast: space(free) } })],
] as const)
  test(`${what} is measured for every report while it is full, and only then`, async () => {
    let [free, measured, measurements] = [0, 0, 0];
    const report = createHostReport({
      env: createTestEnv(),
      applied: () => 0,
      async facts(thorough) {
        if (thorough) [measured, measurements] = [free, measurements + 1];
        return reportOf(measured) as never;
      },
    });
    await report.refresh(1_000);
    free = 500;
    await report.refresh(1_000);
    assert.deepEqual(report.last(), reportOf(500));
    await report.refresh(1_000);
    assert.equal(measurements, 2);
  });
