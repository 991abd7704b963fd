import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCli, startFakeAgent } from '../../testing/fake-agent.ts';

test('a join marks no pool whose mount may be missing, or whose disks it could declare lost', async (t) => {
  const agent = await startFakeAgent();
  t.after(() => agent.close());
  const storage_pools = [{ name: 'fast', kind: 'dir', location: '/srv/nvme', nodes: null }];
  agent.handle('cluster.join', () => ({ name: 'n2', cluster_name: 'prod' }));
  agent.handle('host.survey', () => ({ data_dir: '/nonexistent', is_on_root_file_system: true }));
  for (const [sinst_cnt, reason] of [
    [0, /no file system is mounted for/],
    [1, /already has instances/],
  ] as const) {
    agent.handle('query', () => ({ rows: [{ storage_pools, name: 'n2', vm_capable: true, sinst_cnt }] }));
    const { status, err } = await runCli(agent.socket, ['join', 'token']);
    assert.equal(status, 0, err);
    assert.match(err, reason);
    assert.match(err, /skein storage pool mark fast n2/);
  }
});
