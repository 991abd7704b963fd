/** Tests the path from the files and settings of hosts to the findings of `cluster verify`. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Disk } from '../../../config/model.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { aCluster, aNode, sceneState } from '../../../ops/testing/placement-state.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { verified } from '../../services/problems/testing/verify.ts';
import { ballooning_off } from '../memory/testing/off.ts';
import { verifyNode } from './inspect-host.ts';
import { checkNode, storageOfNode } from './node.ts';

const detached = (uuid: string, node: string | null): Disk => ({
  uuid,
  name: null,
  serial_no: 1,
  ctime: 0,
  mtime: 0,
  size: 1,
  instance: '',
  iv_name: '',
  mode: 'rw',
  dev_type: node === null ? 'sharedfile' : 'file',
  logical_id: ['loop', `/srv/${uuid}`],
  detached: { node, from: 'gone' },
});
const state = sceneState({
  cluster: aCluster({ file_storage_dir: '/srv', shared_file_storage_dir: '' }),
  nodes: [aNode('n1'), aNode('n2'), aNode('witness', { vm_capable: false })],
  disks: [detached('own', 'u-n1'), detached('shared', null)],
});

async function host(name: string, files: readonly string[], wall_s = 0, version = '1') {
  const info = async ({ logical_id: [, path] }: DiskSpec) => ({ path, exists: files.includes(String(path)) });
  const { file_storage_dir, shared_file_storage_dir } = state.get('cluster', 'cluster')!;
  const pools = async () =>
    [file_storage_dir, shared_file_storage_dir].map((location) => ({ location, free_mib: 1_000 }));
  const storage = new Map(
    ['file', 'sharedfile'].map((template) => [template, { info, pools, list: async () => files }]),
  );
  const hypervisor = {
    capabilities: () => ({ available: true }),
    list: () => [],
    resources: () => ({ free_memory_mib: 1_000 }),
  };
  const report = await verifyNode({
    certificate: async () => null,
    state,
    version,
    node_uuid: `u-${name}`,
    hash: () => ({ index: 1, hash: '' }),
    env: { wall_s: () => wall_s },
    drivers: {
      storage,
      hypervisors: new Map([['fake', hypervisor]]),
      network: new Map([['bridged', { check: async () => undefined }]]),
    },
    measures: {},
  } as unknown as ActionWorld);
  return [`u-${name}`, report];
}

const said = async (...hosts: ReturnType<typeof host>[]) =>
  verified(state, { answers: Object.fromEntries(await Promise.all(hosts)) })
    .filter(([, , type]) => type === 'node')
    .map(([, , , name, text]) => `${name} ${text.split(';')[0]}`);

test('a detached disk is reported where it is missing, and its file is not called orphaned', async () => {
  assert.deepEqual(await said(host('n1', ['/srv/shared']), host('n2', ['/srv/stray']), host('witness', [])), [
    'n1 is missing the detached disk own: /srv/own',
    'n2 is missing the detached disk shared: /srv/shared',
    'n2 has the orphaned file /srv/stray, which belongs to no known disk',
  ]);
});

test('a wrong clock and differing versions are reported', async () => {
  const hosts = [
    host('n1', ['/srv/own', '/srv/shared']),
    host('n2', ['/srv/shared'], 150),
    host('witness', [], -151, '2'),
  ];
  assert.deepEqual(
    (await said(...hosts)).filter((line) => !line.includes('orphaned')),
    [
      'n1 runs version 1',
      'n2 runs version 1',
      'witness runs version 2',
      'witness clock is off by 301 s (maximum: 150 s)',
    ],
  );
});

test('a node refuses new disks whose volumes it could not create with exactly their size', async () => {
  const capabilities = () => ({ available: true });
  const plain = {
    capabilities,
    info: () => ({ exists: false }),
    fit: (_disks: unknown, round: boolean) => (round ? [32] : Promise.reject(new Error('not whole extents'))),
  };
  const fake = {
    capabilities,
    validate: () => undefined,
    list: () => [],
    resources: () => ({ free_memory_mib: 1 }),
  };
  const drivers = { storage: new Map([['plain', plain]]), hypervisors: new Map([['fake', fake]]) };
  const new_disks = [{ template: 'plain', spec: { size: 16 } as DiskSpec }];
  const needs = {
    hypervisor: 'fake',
    disk_template: 'plain',
    os: '',
    memory_mib: 0,
    hvparams: {},
    nics: [],
    new_disks,
  };
  const { problems } = await checkNode(
    { state, drivers, memory: ballooning_off } as unknown as ActionWorld,
    needs,
    {} as ActionContext,
  );
  assert.deepEqual(problems, ['not whole extents']);
});

test("the directory of one instance reports its file system's space, although it is not a pool", async () => {
  const measures = { disk: async () => ({ total: 900, free: 700 }), usedBy: async () => 16 };
  const world = { state, drivers: { storage: new Map() }, measures } as unknown as ActionWorld;
  const space = await storageOfNode(world, { directory: '/srv/web1' }, {} as ActionContext);
  assert.deepEqual(space, { size: 900, used: 16, free: 700 });
});
