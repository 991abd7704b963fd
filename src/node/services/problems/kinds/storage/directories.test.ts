import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Disk } from '../../../../../config/model.ts';
import { aCluster, aNode, anInstance, sceneState } from '../../../../../ops/testing/placement-state.ts';
import type { LiveNode } from '../../../../../ops/types.ts';
import type { StorageReport } from '../../../../../ops/verbs/host-verbs.ts';
import { verified, verifiedConfiguration } from '../../testing/verify.ts';

const nodes = [aNode('n1'), aNode('n2'), aNode('witness', { vm_capable: false })];
const cluster = aCluster({ shared_file_storage_dir: '/shared', enabled_disk_templates: ['sharedfile'] });
const aDisk = (more: Partial<Disk>) =>
  ({ uuid: 'd', instance: 'i-web', mtime: 0, logical_id: ['loop', '/d'], ...more }) as Disk;

test('a share that no disk uses gives a warning at most, unless it hangs', () => {
  const types = (disks: Disk[], found: StorageReport, name = 'n1') => {
    const answers = { [`u-${name}`]: { storage: { '/shared': found } } };
    const state = sceneState({ cluster, nodes, disks });
    return verified(state, { answers, codes: ['ENODEFILESTORAGEPATHS'] }).map(([type]) => type);
  };
  const used = [aDisk({ dev_type: 'sharedfile' })];
  for (const found of [{ problem: { kind: 'missing', text: '' } }, { not_shared_with: 'u-n2' }] as const) {
    assert.deepEqual(types([], found), ['WARNING']);
    assert.deepEqual(types(used, found), ['ERROR']);
    assert.deepEqual(types(used, found, 'witness'), []);
  }
  assert.deepEqual(types([], { problem: { kind: 'hangs', text: '' } }), ['ERROR']);
  assert.deepEqual(types(used, {}), []);
});

test('a mirror that is out of sync is an error unless it is catching up', () => {
  const said = (
    in_sync: string[],
    mirrors: NonNullable<LiveNode['mirrors']>,
    now_s = 100,
    admin_state = 'up',
  ) => {
    const disks = [aDisk({ mirror: { nodes: ['u-n1', 'u-n2'], in_sync, epoch: 1, since: 1 } })];
    const instances = [anInstance('web', 'n1', { disks: ['d'], mtime: 0, admin_state })];
    const given = { live: { 'u-n1': { mirrors } }, wall_s: now_s, codes: ['EINSTANCEFAULTYDISK'] };
    return verified(sceneState({ cluster, nodes, disks, instances }), given).join();
  };
  const copy = { disk: 'd', left_bytes: 64 << 20 };
  assert.equal(said(['u-n1', 'u-n2'], []), '');
  assert.match(said(['u-n1'], [copy]), /^WARNING.*on node n2 and is catching up \(64 MiB left\)/);
  assert.match(said(['u-n1'], [{ ...copy, stalled: true }]), /^ERROR.*no progress/);
  assert.match(
    said(['u-n1'], [{ ...copy, stalled: true, stall_cause: 'no route' }]),
    /^ERROR.*stalled.*no route/,
  );
  assert.match(said(['u-n1'], []), /^ERROR.*is not catching up/);
  assert.match(said(['u-n1'], [], 10), /^WARNING/);
  assert.match(said(['u-n1'], [], 100, 'down'), /^WARNING/);
});

test('a master IP that was deactivated is an error', () => {
  const state = sceneState({ cluster: aCluster({ master_ip: '192.0.2.1', master_ip_down: true }), nodes });
  assert.match(verifiedConfiguration(state).join('\n'), /^ERROR.*192\.0\.2\.1 is deactivated/m);
});
