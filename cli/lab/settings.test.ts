/** Compares the configuration of a lab's cluster with the one that `skein cluster init` creates. */
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { fillIPolicy } from '../../src/config/cluster/ipolicy.ts';
import { init_schema, initCommand } from '../../src/node/cluster/membership/init-command.ts';
import { runCli, startFakeAgent } from '../testing/fake-agent.ts';
import { nodeLayout } from './layout.ts';
import type { LabRecord } from './record.ts';
import { differences, initParams } from './settings.ts';

const dir = '/lab';
const hosts = (count: number): LabRecord['nodes'] =>
  Array.from({ length: count }, (_, at) => nodeLayout(dir, at + 1, true));
const plain: LabRecord = {
  version: 1,
  dir,
  hash: '0000',
  namespaces: true,
  hypervisor: 'kvm',
  lease: 'default',
  master_ip: '10.77.0.100',
  client: null,
  nodes: hosts(3),
};

/** Returns the configuration that the agent stores when it initializes a cluster with these parameters. */
function configurationOf(params: unknown): object {
  const ids = { cluster_uuid: 'c', group_uuid: 'g', node_uuid: 'n', peer_id: 'p' };
  const { cluster, group, node } = initCommand(
    { primary_ip: '10.77.0.1', ...init_schema.parse(params) },
    { ...ids, time: 0, addresses: [], boot: 1 },
  );
  return { ...cluster, ipolicy: fillIPolicy(cluster, null), group, node };
}

async function realConfiguration(): Promise<object> {
  const agent = await startFakeAgent();
  agent.handle('status', () => ({ name: 'n1' }));
  await runCli(agent.socket, ['cluster', 'init', 'lab']).finally(agent.close);
  return configurationOf(agent.requests.find(({ method }) => method === 'cluster.init')?.params);
}

function differingPaths(a: unknown, b: unknown, path: readonly string[] = []): readonly string[] {
  if (isDeepStrictEqual(a, b)) return [];
  if (!(a instanceof Object && b instanceof Object)) return [path.join('.')];
  return Object.keys({ ...a, ...b }).flatMap((key) =>
    differingPaths(Reflect.get(a, key), Reflect.get(b, key), [...path, key]),
  );
}

const real = await realConfiguration();
const changedIn = (record: LabRecord): readonly string[] =>
  differingPaths(real, configurationOf(initParams(record)));
const isBelow = (path: string, listed: string): boolean => `${path}.`.startsWith(`${listed}.`);

const variants: Readonly<Record<string, LabRecord>> = {
  'a plain lab': plain,
  'a lab of simulated guests': { ...plain, hypervisor: 'fake' },
  'a lab with scaled leases': { ...plain, lease: 'scaled' },
  'a lab without namespaces': { ...plain, namespaces: false, master_ip: '' },
  'a very large lab': { ...plain, nodes: hosts(51 * availableParallelism()) },
};

for (const [name, record] of Object.entries(variants)) {
  test(`${name} differs from a real new cluster exactly as listed`, () => {
    const changed = changedIn(record);
    const listed = differences.filter((each) => each.settings(record)).flatMap(({ paths }) => paths);
    const unlisted = changed.filter((path) => !listed.some((each) => isBelow(path, each)));
    const needless = listed.filter((each) => !changed.some((path) => isBelow(path, each)));
    assert.deepEqual({ unlisted, needless }, { unlisted: [], needless: [] });
  });
}

test('with real defaults, only addresses and directories differ', () => {
  assert.deepEqual(changedIn({ ...plain, real_defaults: true }).toSorted(), [
    'file_storage_dir',
    'master_ip',
    'master_netmask',
    'shared_file_storage_dir',
  ]);
});
