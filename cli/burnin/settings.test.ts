import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isComplete, readSettings, skippedByOptions } from './settings.ts';

const defaults = {
  diskSize: '64m',
  diskGrowth: '8m',
  vcpuCount: '1',
  hardware: true,
  disks: true,
  nics: true,
  privateNetwork: true,
  migrate: true,
  failover: true,
  move: true,
  snapshot: true,
  backup: true,
  importexport: true,
};
const skipped = (options) => skippedByOptions(readSettings({ ...defaults, ...options }));

test('the report names what each option leaves out', () => {
  assert.deepEqual(skipped({}), []);
  for (const [options, ...parts] of [
    [{ diskTemplate: 'file' }, 'disk templates other than file'],
    [{ nodes: 'n1,n2' }, 'nodes other than n1,n2'],
    [{ hardware: false }, 'the hardware'],
    [{ disks: false }, 'the disk templates'],
    [{ migrate: false }, 'live migration'],
    [{ failover: false }, 'planned failovers'],
    [{ move: false }, 'moves'],
    [{ snapshot: false, backup: false }, 'snapshots', 'backups'],
    [{ importexport: false }, 'backups'],
    [{ diskGrowth: '0' }, 'the growth of disks'],
    [{ privateNetwork: false }, 'a private network'],
    [{ nics: false, privateNetwork: false }, 'networks'],
  ])
    assert.deepEqual(
      skipped(options),
      parts.map((part) => `${part}, as requested`),
    );
});

test('a run on some nodes or templates is complete, unless it leaves out a step or tests no disk', () => {
  const complete = (options) => isComplete(readSettings({ ...defaults, ...options }));
  for (const options of [{}, { nodes: 'n1' }, { diskTemplate: 'file' }, { diskTemplate: 'diskless,file' }])
    assert.equal(complete(options), true, JSON.stringify(options));
  for (const options of [{ move: false }, { disks: false }, { diskTemplate: 'diskless' }])
    assert.equal(complete(options), false, JSON.stringify(options));
});
