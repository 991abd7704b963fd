import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { createImageFileDriver } from '../../../drivers/storage/file/image-file.ts';
import { aCluster, aNode, stateOf } from '../../../ops/testing/placement-state.ts';
import { runAtOnce } from '../../base/api/paced.ts';
import { verifyCluster } from '../problems/verify-view.ts';
import { sharedFacts } from './shared-facts.ts';

const never = () => new Promise(() => undefined);
const files = createImageFileDriver('sharedfile', { allowedDirs: () => [] });

/** Returns what `cluster verify` could not check. With `expires`, every timeout passes at once. */
async function uncheckedIn({ directory = tmpdir(), driver = files, expires = false, ...parts }) {
  const cluster = aCluster({ enabled_disk_templates: ['sharedfile'], shared_file_storage_dir: directory });
  const state = stateOf({
    cluster: new Map([['cluster', cluster]]),
    nodes: new Map([['u-n1', aNode('n1')]]),
    sites: new Map([['dr', { name: 'dr', cluster_uuid: 'other' }]]),
  });
  function after(_delay_ms: number, act: () => void) {
    const timer = expires ? setImmediate(act) : undefined;
    return () => clearImmediate(timer);
  }
  const shared = await sharedFacts({
    state,
    env: { after },
    drivers: { storage: new Map([['sharedfile', driver]]) },
    sites: { ask: async () => ({ standbys: [] }) },
    liveNodes: () => new Map(),
    readBarrier: async () => undefined,
    ...parts,
  });
  const view = { state, live: new Map(), wall_s: 0, voters: [1], ...shared };
  return runAtOnce(verifyCluster(view, { scope: 'nodes', reports: [], stranded: null }))
    .map(({ line: [type, , , , text] }) => `${type} ${text}`)
    .filter((line) => line.includes('could not check'));
}

test('cluster verify says why it could not check the shared directory or the standbys', async () => {
  assert.deepEqual(await uncheckedIn({}), []);
  const lines = await uncheckedIn({
    directory: `${import.meta.filename}/shared`,
    readBarrier: () => Promise.reject(new Error('no leader')),
  });
  assert.equal(lines.length, 2);
  assert.match(lines[0], /^WARNING could not check the space in the shared directory: .*ENOTDIR/);
  assert.equal(lines[1], 'WARNING could not check whether the standbys from site dr can start: no leader');
});

test('cluster verify says that a check has timed out', async () => {
  assert.deepEqual(
    await uncheckedIn({ expires: true, driver: { ...files, pools: never }, readBarrier: never }),
    [
      'WARNING could not check the space in the shared directory: the check took more than 2 s',
      'WARNING could not check the other sites: the check took more than 30 s',
    ],
  );
});
