/** Tests the cluster's pool of user IDs for QEMU (`uid_pool`), and the settings that depend on it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('ranges come and go; instances and the feature level hold them', async () => {
  const world = createFakeWorld();
  lead(world, 1);
  const run = async (op: string, more: object) => String(await runOp(world, { OP_ID: `OP_${op}`, ...more }));
  const set = (more: object) => run('CLUSTER_SET_PARAMS', more);
  const add = (disk_template: string) =>
    run('INSTANCE_CREATE', {
      instance_name: 'web',
      mode: 'create',
      disk_template,
      disks: [{ size: 128 }],
      nics: [],
      no_install: true,
      pnode: 'n1',
      hypervisor: 'kvm',
      hvparams: { security_model: 'pool', sandbox: false },
    });
  const lower = { type: 'cluster-set', time: 1, changes: { feature_level: 1 } } as const;
  await set({ enabled_hypervisors: ['fake', 'kvm'] });
  assert.match(await add('file'), /needs a UID pool/);
  for (const range of [[0, 5], [7, 6], [7]])
    assert.match(await set({ uid_pool: [range] }), /a pair of user IDs/);
  await set({ uid_pool: [[40, 49]], add_uids: [[7, 7]] });
  assert.match(await set({ remove_uids: [[41, 42]] }), /a range of the pool \(7, 40-49\)/);
  assert.match(await add('sharedfile'), /"pool" requires disk template file/);
  assert.equal(await add('file'), 'n1');
  assert.match(await set({ uid_pool: [] }), /instance web/);
  await run('INSTANCE_REMOVE', { instance_name: 'web' });
  assert.equal(world.state.foresee(lower).ok, false);
  await set({ uid_pool: [] });
  world.apply(lower);
  assert.equal(await set({ uid_pool: [] }), 'null');
  assert.match(await set({ add_uids: [[7, 7]] }), /needs feature level 2/);
});
