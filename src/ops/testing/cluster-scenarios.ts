/**
 * Scenarios for jobs on the whole cluster, on tags and for debugging. resume.test.ts interrupts each of them
 * at every step.
 */
import assert from 'node:assert/strict';
import { node_uuid } from './fake-world.ts';
import { type Scenario, web, withWeb } from './scenario.ts';

export const cluster_scenarios: readonly Scenario[] = [
  {
    name: 'import',
    op: {
      OP_ID: 'OP_CLUSTER_IMPORT',
      objects: [
        {
          type: 'instance-add',
          instance: {
            uuid: 'theirs',
            name: 'web',
            primary_node: node_uuid(2),
            os: '',
            hypervisor: 'fake',
            hvparams: {},
            beparams: {},
            osparams: {},
            admin_state: 'down',
            admin_state_source: 'admin',
            disk_template: 'diskless',
            disks: [],
            nics: [],
            tags: [],
          },
          disks: [],
          kept: { theirs: { serial_no: 9, ctime: 5, mtime: 6 } },
        },
      ],
    },
    check: (w) => assert.deepEqual([web(w)?.uuid, web(w)?.serial_no, web(w)?.ctime], ['theirs', 9, 5]),
  },
  {
    name: 'search of tags',
    op: { OP_ID: 'OP_TAGS_SEARCH', pattern: '^a' },
    prepare: (w) =>
      w.apply({ type: 'tags', time: 1, kind: 'node', uuid: node_uuid(2), add: ['ab', 'ba'], remove: [] }),
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, [['/nodes/n2', 'ab']]),
  },
  {
    name: 'group modify',
    op: {
      OP_ID: 'OP_GROUP_SET_PARAMS',
      group_name: 'default',
      alloc_policy: 'last_resort',
      ipolicy: { 'vcpu-ratio': 2 },
    },
    check: (w) => {
      const [group] = w.state.list('groups');
      assert.deepEqual([group?.alloc_policy, group?.ipolicy], ['last_resort', { 'vcpu-ratio': 2 }]);
    },
  },
  {
    name: 'cluster modify',
    op: {
      OP_ID: 'OP_CLUSTER_SET_PARAMS',
      max_running_jobs: 7,
      beparams: { vcpus: 3 },
      ha: { autorepair: 'off' },
      balancing: { moves_per_hour: 2 },
    },
    check: (w) =>
      assert.deepEqual(
        [
          w.state.list('cluster')[0]!.max_running_jobs,
          w.state.list('cluster')[0]!.ha.autorepair,
          w.state.list('cluster')[0]!.balancing?.moves_per_hour,
        ],
        [7, 'off', 2],
      ),
  },
  {
    name: 'cluster modify, to shorter leases',
    op: { OP_ID: 'OP_CLUSTER_SET_PARAMS', ha: { lease_ms: 5_000, guard_slack_ms: 1_000 } },
    check: (w) => {
      const { lease_ms, guard_slack_ms, margin_ms } = w.state.list('cluster')[0]!.ha;
      assert.deepEqual([lease_ms, guard_slack_ms, margin_ms], [5_000, 1_000, 3_000]);
    },
  },
  {
    name: 'cluster verify',
    op: { OP_ID: 'OP_CLUSTER_VERIFY' },
    prepare: withWeb(),
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, [true, []]),
  },
  {
    name: 'cluster upgrade, back',
    op: { OP_ID: 'OP_CLUSTER_UPGRADE', level: 1 },
    check: (w) => {
      assert.equal(w.state.list('cluster')[0]!.feature_level, 1);
      assert.deepEqual(
        [...w.nodes.values()].map(({ flushed }) => flushed),
        [1, 1, 1],
        'no older version finds a newer log',
      );
    },
  },
  {
    name: 'cluster destroy',
    op: { OP_ID: 'OP_CLUSTER_DESTROY' },
    nodes: 1,
    check: () => undefined,
    ends_cluster: true,
  },
  {
    name: 'tags set',
    op: { OP_ID: 'OP_TAGS_SET', kind: 'node', name: 'n1', tags: ['a', 'b'] },
    check: (w) => assert.deepEqual(w.state.get('nodes', node_uuid(1))!.tags, ['a', 'b']),
  },
  {
    name: 'tags del',
    op: { OP_ID: 'OP_TAGS_DEL', kind: 'cluster', tags: ['x'] },
    prepare: (w) =>
      w.apply({ type: 'tags', time: 1, kind: 'cluster', uuid: '', add: ['x', 'y'], remove: [] }),
    check: (w) => assert.deepEqual(w.state.list('cluster')[0]!.tags, ['y']),
  },
  {
    name: 'tags get',
    op: { OP_ID: 'OP_TAGS_GET', kind: 'cluster' },
    check: (w) => assert.deepEqual(w.job(1).ops[0]!.result, []),
  },
  {
    name: 'delay',
    op: { OP_ID: 'OP_TEST_DELAY', duration: 0.1, on_nodes: ['n1', 'n2'], repeat: 2 },
    check: (w) => assert.equal(new Set(w.calls.map((call) => JSON.stringify(call.key))).size, 4),
  },
  {
    name: 'test-jobqueue',
    op: { OP_ID: 'OP_TEST_JQUEUE', log_messages: ['one', 'two', 'one'] },
    check: (w) =>
      assert.deepEqual(
        w.job(1).ops[0]!.log.map(([, , , text]) => text),
        ['one', 'two', 'one'],
      ),
  },
  {
    name: 'test-allocator',
    op: { OP_ID: 'OP_TEST_ALLOCATOR', direction: 'in', mode: 'allocate', name: 'new' },
    check: (w) => assert.match(String(w.job(1).ops[0]!.result), /"type":"allocate","name":"new"/),
  },
  {
    name: 'test-osparams',
    op: { OP_ID: 'OP_TEST_OS_PARAMS', osparams_secret: { pin: 'sealed1:abc' } },
    check: (w) => assert.match(JSON.stringify(w.state.list('jobs')[0]?.ops[0]?.log), /OS parameters: pin/),
  },
];
