import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCli, startFakeAgent } from '../../testing/fake-agent.ts';

test('node remove refuses a node with instances before it asks', async (t) => {
  const agent = await startFakeAgent();
  t.after(() => agent.close());
  const remove = (pinst_list: readonly string[], sinst_list: readonly string[]) => {
    agent.handle('query', () => ({ rows: [{ name: 'n2', pinst_list, sinst_list }] }));
    return runCli(agent.socket, ['node', 'remove', 'n2']);
  };
  const primary = await remove(['db', 'web'], []);
  assert.equal(primary.status, 1);
  assert.match(primary.err, /it is the primary node of db, web\nTry: skein node evacuate n2\n$/);
  assert.match((await remove([], ['db'])).err, /it is the secondary node of db\n/);
  assert.equal((await remove([], [])).status, 13, 'an empty node is asked about');
});
