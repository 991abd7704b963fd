/** Scenarios for jobs on nodes. resume.test.ts interrupts each of them at every step. */
import assert from 'node:assert/strict';
import { node_uuid } from './fake-world.ts';
import type { Scenario } from './scenario.ts';

export const node_scenarios: readonly Scenario[] = [
  {
    name: 'node modify',
    op: { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n3', drained: true },
    check: (w) => assert.equal(w.state.get('nodes', node_uuid(3))!.drained, true),
  },
  {
    name: 'node modify with a new address and name',
    op: { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n3', primary_ip: '192.0.2.33', new_name: 'third' },
    check(w) {
      const { name, primary_ip } = w.state.get('nodes', node_uuid(3))!;
      assert.deepEqual([name, primary_ip], ['third', '192.0.2.33']);
    },
  },
  {
    name: 'node remove',
    op: { OP_ID: 'OP_NODE_REMOVE', node_name: 'n3' },
    check: (w) => assert.deepEqual([w.state.get('nodes', node_uuid(3)), w.removed_members], [undefined, [3]]),
  },
  {
    name: 'maintenance of a node',
    op: { OP_ID: 'OP_MAINTENANCE_RUN', nodes: ['n1'] },
    prepare: (w) => {
      w.addInstance('web', { template: 'sharedfile' });
      w.addInstance('db', { template: 'file' });
    },
    check: (w) => {
      const { boot, drained } = w.state.get('nodes', node_uuid(1))!;
      assert.deepEqual([boot, drained], [2, false]);
      assert.deepEqual(
        [...w.nodes].map(([, node]) => [...node.guests.keys()].sort()),
        [['db', 'web'], [], []],
      );
    },
  },
  {
    name: 'test of a watchdog',
    op: { OP_ID: 'OP_NODE_FENCE_TEST', node_name: 'n2' },
    prepare: (w) => {
      const watchdog = { identity: 'iTCO_wdt', timeout_ms: 5_000, time_only: '', test: null };
      w.apply({ type: 'node-watchdog', time: 1, uuid: node_uuid(2), boot: 1, watchdog });
    },
    check: (w) => {
      const { boot, watchdog } = w.state.get('nodes', node_uuid(2))!;
      assert.deepEqual([boot, watchdog?.test?.boot], [2, 1]);
    },
  },
  {
    name: 'evacuation of a node with three moves',
    op: { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'all', allow_restart: true },
    prepare: (w) => {
      w.addInstance('web', { template: 'sharedfile' });
      w.addInstance('db', { template: 'sharedfile', hypervisor: 'lxc' });
      w.addInstance('idle', { template: 'diskless', up: false });
      w.addInstance('other', { template: 'file', node: node_uuid(2) });
    },
    check: (w) => {
      const owners = w.state.list('instances').map(({ name, owner }) => [name, owner.node] as const);
      assert.ok(
        owners.every(([, node]) => node !== node_uuid(1)),
        JSON.stringify(owners),
      );
      const running = [...w.nodes].flatMap(([, node]) => [...node.guests.keys()]).sort();
      assert.deepEqual(running, ['db', 'other', 'web']);
    },
  },
  {
    name: 'draining a node with two guests',
    op: { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'primary-only', skein_drain: true },
    prepare: (w) => {
      w.addInstance('web');
      w.addInstance('idle', { up: false });
    },
    check: (w) => {
      assert.equal(w.state.get('nodes', node_uuid(1))!.drained, true);
      for (const { owner, home } of w.state.list('instances')) {
        assert.notEqual(owner.node, node_uuid(1));
        assert.equal(home, node_uuid(1));
      }
    },
  },
  {
    name: 'a host that goes down',
    op: { OP_ID: 'OP_NODE_GO_DOWN', node_name: 'n1', shutdown_timeout: 1 },
    prepare: (w) => {
      w.addInstance('web');
      w.addInstance('local', { template: 'file' });
      w.addInstance('idle', { up: false });
    },
    check: (w) => {
      const { drained, returns } = w.state.get('nodes', node_uuid(1))!;
      assert.deepEqual([drained, returns], [true, 'undrained']);
      const home = node_uuid(1);
      for (const one of w.state.list('instances')) {
        const away = one.owner.node !== home;
        assert.equal(away, one.name === 'web', one.name);
        assert.equal(one.home, one.name === 'idle' ? undefined : home, one.name);
        assert.equal(one.admin_state, one.name === 'idle' ? 'down' : 'up');
      }
      assert.deepEqual([...w.nodes.get(home)!.guests.keys()], []);
    },
  },
  {
    name: 'undraining a node that two left',
    op: { OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n1' },
    prepare: (w) => {
      w.apply({ type: 'node-set', time: 1, uuid: node_uuid(1), changes: { drained: true } });
      for (const [name, up] of [
        ['web', true],
        ['idle', false],
      ] as const) {
        w.addInstance(name, { node: node_uuid(2), up });
        const { uuid } = w.state.list('instances').find((one) => one.name === name)!;
        w.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes: { home: node_uuid(1) } });
      }
      w.addInstance('other', { node: node_uuid(2) });
    },
    check: (w) => {
      assert.equal(w.state.get('nodes', node_uuid(1))!.drained, false);
      assert.deepEqual(
        w.state
          .list('instances')
          .map(({ name, owner, home }) => [name, owner.node === node_uuid(1), home])
          .sort(),
        [
          ['idle', true, undefined],
          ['other', false, undefined],
          ['web', true, undefined],
        ],
      );
    },
  },
  {
    name: 'migration of a node with two guests',
    op: { OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1', target_node: 'n3' },
    prepare: (w) => {
      w.addInstance('web');
      w.addInstance('db');
      w.addInstance('idle', { up: false });
    },
    check: (w) => {
      const migrations = w.state
        .list('jobs')
        .filter(({ ops }) => ops[0]!.input.OP_ID === 'OP_INSTANCE_MIGRATE');
      assert.deepEqual(w.job(1).ops[0]!.result, { jobs: migrations.map(({ id }) => [true, id]) });
      assert.deepEqual(
        [...w.nodes].map(([, node]) => [...node.guests.keys()].sort()),
        [[], [], ['db', 'web']],
      );
    },
  },
  {
    name: 'switching two nodes off',
    op: { OP_ID: 'OP_OOB_COMMAND', command: 'power-off', node_names: ['n2', 'n3'], ignore_status: true },
    prepare: (w) => w.apply({ type: 'cluster-set', time: 1, changes: { ndparams: { oob_program: '/oob' } } }),
    check: (w) =>
      assert.deepEqual(
        w.state.list('nodes').map(({ powered }) => powered),
        [undefined, false, false],
      ),
  },
  {
    name: 'powercycle',
    op: { OP_ID: 'OP_NODE_POWERCYCLE', node_name: 'n2' },
    check: (w) => assert.deepEqual(new Set(w.calls.map(({ verb }) => verb)), new Set(['node.reboot'])),
  },
  {
    name: 'storage units',
    op: { OP_ID: 'OP_NODE_QUERY_STORAGE', output_fields: ['node', 'used'], nodes: ['n2'] },
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, [['n2', 10]]),
  },
  {
    name: 'volumes',
    op: { OP_ID: 'OP_NODE_QUERYVOLS', output_fields: ['name'] },
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, []),
  },
];
