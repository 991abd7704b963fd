import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCli, startFakeAgent } from '../../testing/fake-agent.ts';

test('cluster upgrade names the nodes that are too old, even if one of them is the leader', async (t) => {
  const agent = await startFakeAgent();
  t.after(() => agent.close());
  agent.handle('query', () => ({
    rows: [
      { name: 'n1', version: '0.2.0', max_feature_level: 5 },
      { name: 'n2', version: '0.1.0', max_feature_level: 4 },
      { name: 'down', version: null, max_feature_level: null },
    ],
  }));
  const { status, err } = await runCli(agent.socket, ['cluster', 'upgrade']);
  assert.equal(status, 1);
  assert.match(err, /too old for feature level 5: n2 \(version 0\.1\.0, up to level 4\)\n/);
});
