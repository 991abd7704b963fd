import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceAdd, now, stateWith, three_nodes } from '../../../../../config/testing/fixtures.ts';
import { verified } from '../../testing/verify.ts';

function warning(sizes_gib: readonly number[], changes = {}, template = 'diskless', cluster = {}): string {
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: now, changes: { enabled_hypervisors: ['fake', 'kvm'], ...cluster } },
    ...sizes_gib.map((gib, at) =>
      instanceAdd(`web${at}`, template, {
        hypervisor: 'kvm',
        nics: [],
        beparams: { maxmem: gib * 1024, minmem: 128 },
        ...changes,
      }),
    ),
  );
  return verified(state, { codes: ['ENODEHV'] }).join();
}

test('a cluster that never set a limit has 32 MiB/s, which is too slow for a large guest or for many', () => {
  assert.equal(warning([9]), '');
  assert.match(warning([10]), /^WARNING,ENODEHV,node,node1,needs 320 s .* after 300 s/);
  assert.match(warning([8, 8, 8, 8, 8]), /^WARNING/);
});

test('guests that have no limit, or that a shutdown does not migrate, do not count', () => {
  assert.equal(warning([512], { hvparams: { migration_bandwidth: 0 } }), '');
  assert.equal(warning([512], { hypervisor: 'fake' }), '');
  assert.equal(warning([512], { admin_state: 'down' }), '');
  assert.equal(warning([512], {}, 'file'), '');
});

test('a larger host_shutdown_ms is advised, and counts, only as far as systemd waits', () => {
  assert.match(warning([10]), /raise the HA parameter host_shutdown_ms, or remove/);
  const an_hour = { ha: { host_shutdown_ms: 3_600_000 } };
  assert.equal(warning([40], {}, 'diskless', an_hour), '');
  assert.match(warning([64], {}, 'diskless', an_hour), /needs 2048 s .* after 1320 s.* skein node drain/);
});
