/**
 * The remote API calls that are sent to both Ganeti and Skein, in this order. The calls of a round are sent
 * one after the other, and their jobs are awaited only at the end of the round. The calls of one round must
 * therefore not depend on each other.
 */
import type { ApiCall } from './peer.ts';

type Extra = Omit<ApiCall, 'method' | 'path' | 'body'>;

/** Builds a call from a line such as `GET /2/info`. */
function call(line: string, body?: unknown, extra: Extra = {}): ApiCall {
  const [method = '', path = ''] = line.split(' ');
  return { method, path, ...(body === undefined ? {} : { body }), ...extra };
}

export const usual_instance = {
  __version__: 1,
  mode: 'create',
  name: '',
  disk_template: 'diskless',
  disks: [],
  nics: [],
  os_type: 'noop',
  hypervisor: 'fake',
  pnode: 'n1',
  start: true,
  ip_check: false,
  name_check: false,
  conflicts_check: false,
};

const create = (name: string, more: object = {}): ApiCall =>
  call('POST /2/instances', { ...usual_instance, name, ...more });

const query_fields: Readonly<Record<string, readonly string[]>> = {
  instance: [
    'name',
    'status',
    'pnode',
    'oper_state',
    'admin_state',
    'os',
    'be/maxmem',
    'nic.count',
    'nosuch',
  ],
  node: ['name', 'role', 'offline', 'drained', 'group', 'pinst_list', 'vm_capable', 'nosuch'],
  group: ['name', 'alloc_policy', 'node_cnt', 'node_list', 'pinst_cnt'],
  network: ['name', 'network', 'gateway', 'free_count', 'group_cnt'],
  // The status is left out, because jobs of the same round may still be running.
  job: ['id', 'summary'],
  export: ['node', 'export'],
  filter: ['uuid', 'priority', 'action'],
};

const resources = [
  '/',
  '/2',
  '/version',
  '/2/features',
  '/2/info',
  '/2/os',
  '/2/tags',
  '/2/jobs',
  '/2/filters',
  '/2/groups',
  '/2/groups?bulk=1',
  '/2/groups/default',
  '/2/groups/default/tags',
  '/2/nodes',
  '/2/nodes?bulk=1',
  '/2/nodes/n1',
  '/2/nodes/n1/role',
  '/2/nodes/n1/tags',
  '/2/networks',
  '/2/networks?bulk=1',
  '/2/networks/lan',
  '/2/networks/lan/tags',
  '/2/instances',
  '/2/instances?bulk=1',
  '/2/instances/web1',
  '/2/instances/web2',
  '/2/instances/web3',
  '/2/instances/web1/tags',
  '/2/instances/web1/console',
  '/2/instances/web3/console',
  '/2/instances/web1/info',
  '/2/instances/web1/info?static=1',
  '/2/filters?bulk=1',
];

const looks: readonly ApiCall[] = [
  ...resources.map((path) => call(`GET ${path}`)),
  ...Object.entries(query_fields).flatMap(([kind, fields]) => [
    call(`GET /2/query/${kind}/fields`),
    call(`GET /2/query/${kind}?fields=${fields}`),
    call(`PUT /2/query/${kind}`, { fields }),
  ]),
  call('PUT /2/query/instance', { fields: ['name', 'console'] }),
  call('GET /2/query/lock/fields'),
  call('GET /2/nodes/n1/storage?storage_type=file&output_fields=node,type,allocatable,used'),
  call('GET /2/nodes/n1/storage?storage_type=lvm-vg&output_fields=name'),
  call('GET /2/nodes/n1/storage?storage_type=file'),
  call('PUT /2/nodes/n1/storage/modify?storage_type=file&name=x&allocatable=1'),
  call('PUT /2/nodes/n1/storage/repair?storage_type=lvm-vg&name=xenvg'),
  call('POST /2/nodes/n1/powercycle'),
  // Job 2 created the network. It is the first job that both sides have.
  call('GET /2/jobs/2'),
  call('PUT /2/query/job', { fields: ['id', 'status', 'summary'], qfilter: ['=', 'id', 2] }),
];

/** Calls that are refused at once, because of their name, method, body or user. */
const refused: readonly ApiCall[] = [
  ...['/3', '/2/', '/2/nosuch', '/2/nodes/nosuch', '/2/nodes/n1/nosuch', '/2/instances/nosuch'].map((path) =>
    call(`GET ${path}`),
  ),
  ...['/2/groups/nosuch', '/2/networks/nosuch', '/2/jobs/x', '/2/jobs/999999', '/2/filters/nosuch'].map(
    (path) => call(`GET ${path}`),
  ),
  ...['/2/nodes?bulk=x', '/2/instances?bulk=true', '/2/query/instance', '/2/query/nosuch?fields=name'].map(
    (path) => call(`GET ${path}`),
  ),
  // Try methods that these resources do not support.
  ...['/', '/2', '/version', '/2/info', '/2/features', '/2/os', '/2/jobs', '/2/nodes', '/2/nodes/n1'].flatMap(
    (path) => ['PUT', 'POST', 'DELETE'].map((method) => call(`${method} ${path}`)),
  ),
  ...['/2/tags', '/2/instances', '/2/groups', '/2/networks', '/2/nodes/n1/role', '/2/instances/web1'].flatMap(
    (path) => ['PATCH', 'OPTIONS'].map((method) => call(`${method} ${path}`)),
  ),
  ...['GET /2/modify', 'POST /2/modify', 'GET /2/redistribute-config', 'GET /2/instances/web1/startup'].map(
    (line) => call(line),
  ),
  ...['GET /2/info', 'GET /2/instances', 'PUT /2/tags?tag=x', 'GET /2/nosuch'].flatMap((line) => [
    call(line, undefined, { user: 'nobody' }),
    call(line, undefined, { user: 'stranger' }),
    call(line, undefined, { user: 'reader' }),
  ]),
  ...['PUT /2/instances/web1/startup', 'DELETE /2/instances/web1', 'POST /2/groups', 'PUT /2/modify'].map(
    (line) => call(line, undefined, { user: 'reader' }),
  ),
  ...['GET /2/query/instance?fields=name', 'GET /2/instances/web1/console', 'GET /2/jobs/1/wait'].map(
    (line) => call(line, undefined, { user: 'reader' }),
  ),
  call('POST /2/instances', undefined, { text: '{not json' }),
  call('POST /2/instances', undefined, { text: 'x=1', type: 'application/x-www-form-urlencoded' }),
  call('POST /2/instances', undefined, { text: '{}', type: 'application/json; charset=utf-8' }),
  call('POST /2/instances'),
  ...[[], 1, 'x', null, {}, { __version__: 0 }, { __version__: 2 }, { __version__: 1 }].map((body) =>
    call('POST /2/instances', body),
  ),
  ...[{ mode: 'nosuch' }, { disk_template: 'nosuch' }, { disks: 1 }, { disks: [1] }, { nics: {} }].map(
    (wrong) => create('new', wrong),
  ),
  ...[{ start: 'yes' }, { nosuch: 1 }, { beparams: [] }, { hypervisor: 'nosuch' }, { name: 5 }].map((wrong) =>
    create('new', wrong),
  ),
  ...[{}, { group_name: 5 }, { group_name: 'g', alloc_policy: 'nosuch' }, { nosuch: 1 }].map((body) =>
    call('POST /2/groups', body),
  ),
  ...[{}, { network_name: 'n' }, { network_name: 'n', network: 'x' }, { network_name: 'n', network: 5 }].map(
    (body) => call('POST /2/networks', body),
  ),
  ...['nosuch', 5, null, {}, 'master'].map((role) => call('PUT /2/nodes/n1/role', role)),
  ...[{ priority: 'x' }, { predicates: 5 }, { action: 'NOSUCH' }, { nosuch: 1 }].map((body) =>
    call('POST /2/filters', body),
  ),
  ...[{ fields: 'name' }, {}, { fields: ['name'], qfilter: ['nosuch', 'x'] }, { fields: [5] }].map((body) =>
    call('PUT /2/query/node', body),
  ),
  ...[{ nosuch: 1 }, { beparams: 5 }, { candidate_pool_size: 'x' }, []].map((body) =>
    call('PUT /2/modify', body),
  ),
  ...[{ nosuch: 1 }, { nics: 5 }, { disks: [[]] }].map((body) => call('PUT /2/instances/web1/modify', body)),
  ...['x', '-1', '0'].map((disk) => call(`POST /2/instances/web2/disk/${disk}/grow`, { amount: 'x' })),
  call('POST /2/instances/web1/reboot?type=nosuch'),
  call('PUT /2/instances/web1/rename', {}),
  call('PUT /2/instances/web1/rename', { new_name: 5 }),
];

/** Calls whose jobs fail. They change nothing, so they may run concurrently. */
const failing: readonly ApiCall[] = [
  create('web1'),
  create('new1', { os_type: 'nosuch' }),
  create('new2', { pnode: 'nosuch' }),
  create('new3', { disk_template: 'gluster', disks: [{ size: 64 }] }),
  create('new4', { disk_template: 'file', disks: [{ size: 99_999_999 }] }),
  create('new5', { beparams: { vcpus: 64 } }),
  create('new6', { hvparams: { nosuch: 1 } }),
  create('new7', { conflicts_check: true, nics: [{ ip: '10.88.0.1', network: 'lan' }] }),
  create('new8', { nics: [{ network: 'nosuch', ip: 'pool' }] }),
  create('new9', { hypervisor: 'kvm' }),
  ...['startup', 'shutdown'].map((verb) => call(`PUT /2/instances/nosuch/${verb}`)),
  call('POST /2/instances/nosuch/reboot'),
  call('DELETE /2/instances/nosuch'),
  call('PUT /2/instances/web1/rename', { new_name: 'x' }),
  call('PUT /2/instances/web3/rename', { new_name: 'web1', name_check: false, ip_check: false }),
  call('PUT /2/instances/web1/failover', {}),
  call('PUT /2/instances/web1/migrate', {}),
  call('POST /2/instances/web2/disk/7/grow', { amount: 8 }),
  call('POST /2/instances/web1/reinstall', { os: 'nosuch' }),
  call('POST /2/instances/web1/recreate-disks', {}),
  call('POST /2/instances/web1/replace-disks', { mode: 'replace_auto' }),
  call('PUT /2/instances/web1/modify', {}),
  ...['file', 'diskless'].map((disk_template) => call('PUT /2/instances/web2/modify', { disk_template })),
  call('PUT /2/instances/web2/modify', { disk_template: 'sharedfile' }),
  call('PUT /2/instances/web3/modify', { disk_template: 'file' }),
  call('PUT /2/groups/spare/rename', { new_name: 'default' }),
  call('PUT /2/groups/nosuch/rename', { new_name: 'other' }),
  call('POST /2/groups', { group_name: 'g', ndparams: { nosuch: 1 } }),
  call('POST /2/groups', { group_name: 'g', ipolicy: { 'disk-templates': ['rbd'] } }),
  ...[{ enabled_disk_templates: ['diskless'] }, { mac_prefix: 'x' }].map((body) =>
    call('PUT /2/modify', body),
  ),
  call('DELETE /2/networks/lan'),
  call('DELETE /2/groups/default'),
  call('POST /2/groups', { group_name: 'default' }),
  call('PUT /2/groups/default/rename', { new_name: 'default' }),
  call('PUT /2/groups/nosuch/modify', { alloc_policy: 'preferred' }),
  call('PUT /2/groups/default/assign-nodes', { nodes: ['nosuch'] }),
  call('POST /2/networks', { network_name: 'lan', network: '10.89.0.0/24' }),
  call('POST /2/networks', { network_name: 'gw', network: '10.89.0.0/24', gateway: '10.90.0.1' }),
  call('PUT /2/networks/lan/connect', { group_name: 'nosuch', network_mode: 'routed', network_link: 'main' }),
  call('PUT /2/nodes/n1/role', 'offline'),
  call('POST /2/nodes/n1/evacuate', { mode: 'primary-only', remote_node: 'n1' }),
  call('POST /2/nodes/nosuch/modify', { drained: true }),
  call('DELETE /2/tags?tag=nosuch'),
  call('PUT /2/instances/nosuch/tags?tag=x'),
  call('PUT /2/modify', { enabled_hypervisors: ['kvm'] }),
];

const modify = (name: string, body: object): ApiCall => call(`PUT /2/instances/${name}/modify`, body);
const one_disk = { disk_template: 'file', disks: [{ size: 16 }] };
/**
 * Commits a forthcoming instance. `pnode` is null, because Ganeti fails an assertion if a commit names the
 * node.
 */
const commit = (name: string): ApiCall => create(name, { ...one_disk, commit: true, pnode: null });

/**
 * Rounds that test forthcoming instances, detaching and attaching disks, changing a guest's memory and node,
 * and taking its address from its name.
 */
const changes: readonly (readonly ApiCall[])[] = [
  [
    create('soon', { ...one_disk, forthcoming: true }),
    create('old', { disk_template: 'file', disks: [{ size: 16 }, { size: 8, name: 'loose' }], start: false }),
    // `localhost` is the only name that resolves to the same address everywhere.
    create('localhost', { name_check: true, nics: [{ ip: 'auto' }] }),
    create('new', { nics: [{ ip: 'auto' }] }),
    commit('nosuch'),
    modify('web1', { runtime_mem: 64, force: true }),
    modify('web2', { pnode: 'nosuch' }),
    modify('web3', { pnode: 'n1' }),
  ],
  [
    ...['soon', 'localhost'].map((name) => call(`GET /2/instances/${name}`)),
    call('PUT /2/instances/soon/startup'),
    modify('old', { disks: [['detach', 'loose', {}]] }),
    ...[0, 512].map((runtime_mem) => modify('web1', { runtime_mem })),
    modify('web3', { runtime_mem: 128 }),
    commit('web2'),
  ],
  [
    commit('soon'),
    modify('old', { disks: [['attach', -1, { name: 'nosuch' }]] }),
    modify('web3', { nics: [['add', -1, { mac: '02:00:00:00:00:09', ip: '10.99.0.9' }]] }),
  ],
  [call('GET /2/instances/soon'), modify('old', { disks: [['attach', 0, { name: 'loose' }]] })],
];

export const rounds: readonly (readonly ApiCall[])[] = [
  [
    call('POST /2/networks', {
      network_name: 'lan',
      network: '10.88.0.0/24',
      gateway: '10.88.0.1',
      add_reserved_ips: ['10.88.0.5'],
      tags: ['dmz'],
    }),
    call('PUT /2/tags?tag=env:test&tag=owner:ops'),
    call('PUT /2/nodes/n1/tags?tag=rack:a'),
    call('PUT /2/groups/default/tags?tag=here'),
    call('POST /2/groups', { group_name: 'spare', alloc_policy: 'last_resort', ipolicy: {} }),
    call('PUT /2/modify', { mac_prefix: 'AA:00:0F' }),
    call('PUT /2/redistribute-config'),
  ],
  [
    call('PUT /2/networks/lan/connect', {
      group_name: 'default',
      network_mode: 'routed',
      network_link: 'main',
      network_vlan: '',
    }),
    create('web2', { disk_template: 'file', disks: [{ size: 16 }, { size: 8, name: 'data' }], tags: ['db'] }),
    create('web3', { start: false, nics: [{ mac: '02:00:00:00:00:07', ip: '10.99.0.7' }] }),
  ],
  [
    create('web1', {
      nics: [{ ip: 'pool', network: 'lan' }],
      beparams: { maxmem: 256, minmem: 128, vcpus: 2 },
    }),
  ],
  looks,
  refused,
  failing,
  ...changes,
];
