import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { createState } from '../../../config/store/state.ts';
import { init, instanceAdd, node, nodeJoin, submit, tokenAdd } from '../../../config/testing/fixtures.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { type QueryKind, query_kinds } from './fields/index.ts';
import { nodeRole } from './fields/node-fields.ts';
import { instanceStatus } from './instance-row.ts';
import { fieldsOf, plainRows, prepareQuery, runQuery } from './query.ts';
import { type QueryWorld, UnknownNames } from './types.ts';

type Guests = LiveNode['guests'];
const guest = (uuid: string, state = 'running') => ({
  name: uuid,
  uuid,
  epoch: 1,
  state,
  memory_mib: 128,
  vcpus: 1,
});
const reportOf = (guests: Guests, age_ms = 100): LiveNode => ({
  boot: 3,
  total_memory_mib: 4_000,
  free_memory_mib: 3_000,
  cpus: 8,
  total_disk_mib: 900,
  free_disk_mib: 500,
  guests,
  os: ['noop', 'debian+small'],
  age_ms,
});

function worldOf(commands: readonly Command[], live: Readonly<Record<string, LiveNode>> = {}): QueryWorld {
  const state = createState();
  for (const command of [init, ...commands]) {
    const result = state.apply(state.index + 1, command);
    assert.ok(result.ok, JSON.stringify(result));
  }
  return { state, live: new Map(Object.entries(live)), leader: 1, voters: [1], wall_s: 0 };
}

const two_nodes = [tokenAdd('t'), nodeJoin(2, 't')];
/** Returns the cells of the row with this name. */
const cells = (world: QueryWorld, what: QueryKind, name: string, fields: readonly string[]) =>
  prepareQuery(what, fields, null, [name]).run(world).data[0];

test('the status of an instance follows from its admin state and the report of its node', () => {
  const instanceOf = (
    admin_state: Instance['admin_state'],
    admin_state_source: Instance['admin_state_source'] = 'admin',
  ) => ({ admin_state, admin_state_source });
  const well = { offline: false };
  const report = reportOf([]);
  const [runs, paused] = [guest('i1'), guest('i1', 'paused')];
  const cases: readonly (readonly [string, ...Parameters<typeof instanceStatus>])[] = [
    ['running', instanceOf('up'), well, report, runs, false],
    ['paused', instanceOf('up'), well, report, paused, false],
    ['ERROR_down', instanceOf('up'), well, report, undefined, false],
    ['ERROR_up', instanceOf('down'), well, report, runs, false],
    ['ADMIN_down', instanceOf('down'), well, report, undefined, false],
    ['USER_down', instanceOf('down', 'user'), well, report, undefined, false],
    ['ADMIN_offline', instanceOf('offline'), well, report, undefined, false],
    ['ERROR_wrongnode', instanceOf('up'), well, report, undefined, true],
    ['ERROR_nodeoffline', instanceOf('up'), { offline: true }, report, runs, false],
    ['ERROR_nodedown', instanceOf('up'), well, undefined, undefined, false],
    ['ERROR_nodedown', instanceOf('up'), undefined, undefined, undefined, false],
    ['ADMIN_down', instanceOf('down'), well, undefined, undefined, false],
  ];
  for (const [expected, ...given] of cases) assert.equal(instanceStatus(...given), expected);
});

test('a guest that was failed over and did not start is down, and its former node is not repaired', () => {
  const evidence = { kind: 'power', text: 'off' } as const;
  const commands: readonly Command[] = [
    ...two_nodes,
    instanceAdd('web', 'diskless', { primary_node: 'node-2', admin_state: 'up' }),
    { type: 'node-health', time: 9, uuid: 'node-2', health: 'lost', reason: 'off', if_boot: 1 },
    { type: 'instance-owner', time: 9, uuid: 'instance-web', if_epoch: 1, node: 'node-1', boot: 1, evidence },
  ];
  const shown = (guests: Guests) => {
    const world = worldOf(commands, {
      'node-1': reportOf(guests),
      'node-2': reportOf([guest('instance-web')], 30_000),
    });
    return [
      ...cells(world, 'instance', 'web', ['status'])!,
      ...cells(world, 'node', 'node2', ['condition'])!,
    ].map(([, value]) => value);
  };
  assert.deepEqual(shown([]), ['ERROR_down', 'lost']);
  assert.deepEqual(shown([guest('instance-web')]), ['running', 'lost,repaired']);
});

test('a node has the role letter M, C, R, D or O, as in Ganeti', () => {
  const world = { leader: 1, voters: [1, 2] };
  const role = (change: Partial<Node>) => nodeRole({ ...node, ...change }, world);
  assert.deepEqual(
    [
      role({ member: 1 }),
      role({ member: 2 }),
      role({ member: 3 }),
      role({ member: 2, drained: true }),
      role({ member: 2, offline: true, drained: true }),
    ],
    ['M', 'C', 'R', 'D', 'O'],
  );
});

test('a cell without a value has the status unknown field, no data, unavailable or offline', () => {
  const fields = ['name', 'oper_ram', 'oper_state', 'disk.size/0', 'disk.size/7', 'colour'];
  const add = [instanceAdd('web', 'sharedfile')];
  const web = (live: Readonly<Record<string, LiveNode>>, more: readonly Command[] = []) =>
    cells(worldOf([...two_nodes, ...add, ...more], live), 'instance', 'web', fields)?.slice(1, 3);
  const world = worldOf(add, { 'node-1': reportOf([guest('instance-web')]) });
  assert.deepEqual(cells(world, 'instance', 'web', fields), [
    [0, 'web'],
    [0, 128],
    [0, true],
    [0, 1024],
    [3, null],
    [1, null],
  ]);
  assert.deepEqual(web({ 'node-1': reportOf([]) }), [
    [3, null],
    [0, false],
  ]);
  assert.deepEqual(web({}), [
    [2, null],
    [2, null],
  ]);
  // An outdated report counts as no report.
  assert.deepEqual(web({ 'node-1': reportOf([guest('instance-web')], 5_001) }), [
    [2, null],
    [2, null],
  ]);
  const offline: Command = { type: 'node-set', time: 1, uuid: 'node-1', changes: { offline: true } };
  assert.deepEqual(web({ 'node-1': reportOf([]) }, [offline]), [
    [4, null],
    [2, null],
  ]);
  assert.deepEqual(
    cells(worldOf([...two_nodes, offline], { 'node-1': reportOf([]) }), 'node', 'node1', [
      'mfree',
      'role',
      'powered',
    ]),
    [
      [4, null],
      [0, 'M'],
      [3, null],
    ],
  );
});

test('the live fields of a node come from its report, and mnode excludes free and guest memory', () => {
  const world = worldOf([], { 'node-1': reportOf([guest('i1'), guest('i2')]) });
  assert.deepEqual(
    cells(world, 'node', 'node1', ['mtotal', 'mfree', 'mnode', 'dfree', 'ctotal', 'bootid', 'sptotal']),
    [
      [0, 4_000],
      [0, 3_000],
      [0, 744],
      [0, 500],
      [0, 8],
      [0, '3'],
      [2, null],
    ],
  );
});

test('objects are selected by name, UUID, short name or glob, and unknown names are reported', () => {
  const hosts = ['web2.a.org', 'web10.a.org', 'web.b.org', 'web.c.org', 'db.b.org'];
  const world = worldOf([...two_nodes, ...hosts.map((name) => instanceAdd(name))]);
  const names = (...wanted: string[]) =>
    prepareQuery('instance', ['name'], null, wanted)
      .run(world)
      .data.map(([cell]) => cell?.[1]);
  assert.deepEqual(names(), ['db.b.org', 'web.b.org', 'web.c.org', 'web2.a.org', 'web10.a.org']);
  assert.deepEqual(names('db', 'instance-web.b.org'), ['db.b.org', 'web.b.org']);
  assert.deepEqual(names('web?', 'web1*.a'), ['web2.a.org', 'web10.a.org']);
  assert.deepEqual(names('*.b'), ['db.b.org', 'web.b.org']);
  assert.deepEqual(names('x*'), []);
  // `web` is ambiguous, because it abbreviates two names.
  assert.throws(() => names('web', 'db', 'nobody'), new UnknownNames('instance', ['web', 'nobody']));
});

test('a query needs live data only if its fields or its filter include a live field', () => {
  const live = (...given: Parameters<typeof prepareQuery>) => prepareQuery(...given).live;
  assert.equal(live('instance', ['name', 'pnode', 'admin_state'], ['==', 'os', 'noop']), false);
  assert.equal(live('instance', ['name', 'status'], null), true);
  assert.equal(live('instance', ['name'], ['!', ['?', 'oper_state']]), true);
  assert.equal(live('node', ['name', 'pinst_cnt'], null), false);
});

test('every field of every kind answers, with a status that fits its value', () => {
  const nic = { uuid: 'nic-1', name: null, mac: 'aa:00:00:00:00:01', ip: null, network: null };
  const nics = [{ ...nic, nicparams: { mode: 'routed' } }];
  const reports = { 'node-1': reportOf([guest('instance-web')]), 'node-2': reportOf([guest('instance-db')]) };
  const world = worldOf(
    [...two_nodes, instanceAdd('db'), instanceAdd('web', 'sharedfile', { nics, hypervisor: 'kvm' })],
    reports,
  );
  const rows: Record<string, number> = {};
  for (const what of query_kinds) {
    const fields = fieldsOf(what, null).map(({ name }) => name);
    const answer = runQuery(world, what, fields, null);
    rows[what] = answer.data.length;
    for (const row of answer.data)
      for (const [at, [status, value]] of row.entries())
        assert.ok(
          status === 0 ? value !== null && value !== undefined : value === null,
          `${what} ${fields[at]}`,
        );
  }
  assert.deepEqual(
    [rows['cluster'], rows['group'], rows['node'], rows['instance'], rows['disk'], rows['os']],
    [1, 1, 2, 2, 1, 2],
  );
  const fields = ['status', 'oper_ram', 'be/memory', 'vcpus', 'nic.modes', 'nic_mode', 'hv/acpi', 'hv/pae'];
  assert.deepEqual(
    plainRows(runQuery(world, 'instance', ['name', ...fields, 'colour'], ['==', 'name', 'web'])),
    [
      {
        name: 'web',
        status: 'running',
        oper_ram: 128,
        'be/memory': 256,
        vcpus: 1,
        'nic.modes': ['routed'],
        nic_mode: 'routed',
        'hv/acpi': true,
        'hv/pae': null,
      },
    ],
  );
  assert.deepEqual(cells(world, 'instance', 'db', ['status']), [[0, 'ERROR_wrongnode']]);
});

test('the cluster and its groups show the effective ipolicy, and groups also their overrides', () => {
  const world = worldOf([
    { type: 'cluster-set', time: 1, changes: { ipolicy: { 'vcpu-ratio': 2, 'spindle-ratio': 8 } } },
    { type: 'group-set', time: 1, uuid: 'group-1', changes: { ipolicy: { 'vcpu-ratio': 3 } } },
  ]);
  const [cluster] = plainRows(runQuery(world, 'cluster', ['ipolicy', 'master'], null));
  const [group] = plainRows(runQuery(world, 'group', ['ipolicy', 'custom_ipolicy'], null));
  const ratios = (policy: unknown) =>
    ['vcpu-ratio', 'spindle-ratio', 'memory-ratio'].map((key) => (policy as Record<string, number>)[key]);
  assert.deepEqual(ratios(cluster?.['ipolicy']), [2, 8, 1]);
  assert.equal(cluster?.['master'], 'node1');
  assert.deepEqual(ratios(group?.['ipolicy']), [3, 8, 1]);
  assert.deepEqual(group?.['custom_ipolicy'], { 'vcpu-ratio': 3 });
});

test('one job is looked up, without going through all that are kept', () => {
  const world = worldOf([submit('r', 2)]);
  const state = {
    get: world.state.get.bind(world.state),
    list: () => assert.fail('all jobs were listed'),
  } as unknown as QueryWorld['state'];
  const alone: QueryWorld = { ...world, state };
  assert.deepEqual(cells(alone, 'job', '2', ['id', 'status']), [
    [0, 2],
    [0, 'queued'],
  ]);
  for (const name of ['3', 'x', '02']) assert.throws(() => cells(world, 'job', name, ['id']), UnknownNames);
});

test('a Ganeti client sees the disk template mirror as drbd, and can filter by that name', () => {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const enabled = { type: 'cluster-set', time: 1, changes: { enabled_disk_templates: ['mirror'] } } as const;
  const disks = command.disks.map((each) => ({ ...each, mirror }));
  const world = worldOf([...two_nodes, enabled, { ...command, disks }]);
  const found = (template: string, ganeti: boolean) =>
    runQuery({ ...world, ganeti }, 'instance', ['disk_template'], ['==', 'disk_template', template]).data;
  assert.deepEqual([found('drbd', true), found('drbd', false)], [[[[0, 'drbd']]], []]);
  assert.deepEqual(found('mirror', false), [[[0, 'mirror']]]);
});

test('an OS query shows what all nodes have in common, and the status on each node', () => {
  const world = worldOf(two_nodes, { 'node-1': reportOf([]), 'node-2': reportOf([]) });
  const parameters = ['size', 'pin'].map((name) => ({ name, description: 'of it' }));
  const noop = {
    name: 'noop',
    path: '/os',
    api_versions: [20, 15],
    variants: [],
    parameters,
    valid: true,
    reason: '',
  };
  const definitions = new Map([
    ['node-1', [noop, { ...noop, name: 'broken', parameters: [], valid: false, reason: 'no script' }]],
    ['node-2', [{ ...noop, api_versions: [20], parameters: parameters.slice(1) }]],
  ]);
  const values = (name: string, ...fields: string[]) =>
    cells({ ...world, definitions }, 'os', name, fields)?.map(([, value]) => value);
  assert.deepEqual(values('noop', 'valid', 'api_versions', 'parameters'), [true, [20], [['pin', 'of it']]]);
  assert.deepEqual(values('broken', 'valid', 'node_status'), [
    false,
    { 'node-1': [['/os', false, 'no script', [], [], [20, 15], true]], 'node-2': [] },
  ]);
  assert.deepEqual(cells(world, 'os', 'noop', ['parameters']), [[2, null]], 'nobody was asked');
});

test('a node that has not reported its OS definitions does not make them invalid', () => {
  const with_noop = { ...reportOf([]), os: ['noop'] };
  const valid = (live: Parameters<typeof worldOf>[1], more = {}) =>
    cells({ ...worldOf(two_nodes, live), ...more }, 'os', 'noop', ['valid'])?.[0]?.[1];
  assert.equal(valid({ 'node-1': with_noop }), true);
  const both = { 'node-1': with_noop, 'node-2': { ...with_noop, os: [] } };
  assert.equal(valid(both), false);
  assert.equal(valid(both, { definitions: new Map() }), true, 'it did not answer the survey');
});

test('a filter that names objects finds what a pass through all finds', () => {
  const world = worldOf([...['w.b', 'w', 'w.a', 'x.a'].map((name) => instanceAdd(name)), submit('r', 11)]);
  const any = (field: string, ...values: unknown[]) => ['|', ...values.map((value) => ['==', field, value])];
  for (const [what, filter, expected] of [
    ['instance', any('name', 'x', 'w', 'w.a', 'none', ''), 'w,w.a,w.b,x.a'],
    ['instance', ['|', any('uuid', 'instance-w', 'x.a'), ['=~', 'name', 'b$']], 'w,w.b'],
    ['instance', ['&', any('uuid', 'instance-w', 'instance-x.a'), ['!=', 'name', 'w']], 'x.a'],
    ['job', any('id', 10, 9, 10, -1, 1.5, 1e13), '9,10'],
  ] as const) {
    for (const asked of [filter, ['!', ['!', filter]]]) {
      const { data } = prepareQuery(what, [what === 'job' ? 'id' : 'name'], asked, []).run(world);
      assert.equal(data.map(([cell]) => cell![1]).join(), expected);
    }
  }
  assert.throws(() => prepareQuery('job', ['id'], any('id', '77'), []).run(world), /cannot be compared/);
});

test('an instance is found by any address of a NIC', () => {
  const nic = { uuid: 'nic', name: null, mac: 'aa:00:00:00:00:09', network: null, nicparams: {} };
  const nics = [{ ...nic, ip: '10.0.0.2', more_ips: ['fd00::2'] }];
  const world = worldOf([instanceAdd('web', 'diskless', { nics }), instanceAdd('other')]);
  const { data } = prepareQuery(
    'instance',
    ['name', 'nic.addresses'],
    ['=[]', 'addresses', 'fd00::2'],
    [],
  ).run(world);
  assert.deepEqual(data, [
    [
      [0, 'web'],
      [0, ['10.0.0.2+fd00::2']],
    ],
  ]);
});

test('the fields show the chipset that each guest keeps, and not the default', () => {
  const defaults = (changes) => ({ type: 'cluster-set', time: 1, changes });
  const add = (name) => instanceAdd(name, 'diskless', { hypervisor: 'kvm' });
  const q35 = defaults({ hvparams: { kvm: { machine_version: 'q35' } } });
  const world = worldOf([defaults({ enabled_hypervisors: ['kvm'] }), add('older'), q35, add('recent')]);
  const rows = plainRows(runQuery(world, 'instance', ['hv/machine_version', 'machine'], null));
  assert.deepEqual(
    rows.map((row) => [row['hv/machine_version'], row.machine.chipset]),
    [
      ['pc', 'pc'],
      ['q35', 'q35'],
    ],
  );
});
