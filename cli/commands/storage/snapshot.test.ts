import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCli, startFakeAgent } from '../../testing/fake-agent.ts';
import { resetFakeCluster, serveRows } from '../../testing/fake-rows.ts';

test('the list marks snapshots that may be damaged, and has no such column otherwise', async (t) => {
  const agent = await startFakeAgent();
  t.after(() => agent.close());
  resetFakeCluster(agent);
  const instance = [{ name: 'db' }, { name: 'web' }];
  const snapshot = [
    { instance: 'db', name: 'old', may_be_damaged: true },
    { instance: 'web', name: 'new', may_be_damaged: false },
  ];
  serveRows(agent, { instance, snapshot });
  const all = await runCli(agent.socket, ['snapshot', 'list']);
  assert.match(all.out, /MayBeDamaged\ndb +old .* Y\nweb +new .* N\n/);
  assert.match(all.err, /may hold later writes without earlier ones/);

  serveRows(agent, { instance: instance.slice(1), snapshot });
  const own = await runCli(agent.socket, ['snapshot', 'list', 'web']);
  assert.deepEqual([/web +new/.test(own.out), /MayBeDamaged/.test(own.out), own.err], [true, false, '']);
});
