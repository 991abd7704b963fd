import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../config/model.ts';
import { argsHash, canonicalJson } from './engine/args-hash.ts';
import { createJobEngine } from './engine/engine.ts';
import { checkOps } from './engine/job-gate.ts';
import { clusterOf } from './opcodes/common/lookup.ts';
import { checkCpuMask } from './opcodes/common/param-check.ts';
import { opcodes } from './opcodes/registry.ts';
import { createFakeWorld } from './testing/fake-world.ts';
import { settle } from './testing/harness.ts';
import { OpError } from './types.ts';

const create = { instance_name: 'web', mode: 'create', disks: [{ size: 10 }], nics: [], os_type: 'noop' };

/** These parameters are refused by the parser, so the job never starts and changes nothing. */
const bad: readonly [id: string, params: Record<string, unknown>, message: RegExp][] = [
  ['OP_INSTANCE_CREATE', { ...create, instance_name: 'no spaces' }, /"no spaces" is not a valid host name/],
  ['OP_INSTANCE_CREATE', { ...create, hypervisor: 'lxc' }, /lxc is not supported in this release/],
  ['OP_CLUSTER_SET_PARAMS', { enabled_hypervisors: ['kvm', 'lxc'] }, /lxc is not supported in this release/],
  [
    'OP_INSTANCE_CREATE',
    { ...create, osparams_private: { pin: 'a\0b' } },
    /invalid osparams_private \(value not shown\): expected an object whose values are strings \(without NUL\)/,
  ],
  [
    'OP_INSTANCE_CREATE',
    { ...create, mode: 'remote-import' },
    /needs source_instance_name, and source_handshake/,
  ],
  ['OP_INSTANCE_CREATE', { ...create, compress: 'gzip' }, /compress is valid only in mode remote-import/],
  ['OP_BACKUP_EXPORT', { instance_name: 'web', mode: 'remote', target_node: 'n1' }, /needs x509_key_name/],
  ['OP_BACKUP_EXPORT', { instance_name: 'web', target_node: [['h', 1]] }, /valid only in mode remote/],
  [
    'OP_INSTANCE_CREATE',
    { ...create, file_storage_dir: '../x' },
    /invalid file_storage_dir "..\/x": expected/,
  ],
  ['OP_INSTANCE_CREATE', { ...create, src_node: 'n1' }, /src_node is only valid for an import/],
  [
    'OP_INSTANCE_CREATE',
    { ...create, osparams_secret: ['hunter2'] },
    /invalid osparams_secret \(value not shown\): expected an object/,
  ],
  ['OP_INSTANCE_CREATE', { ...create, disks: [{ size: -1 }] }, /disk 0: invalid size -1: expected a size/],
  ['OP_INSTANCE_CREATE', { ...create, disks: [{ size: 1, color: 'red' }] }, /disk 0: unknown field "color"/],
  [
    'OP_INSTANCE_CREATE',
    { ...create, disks: [{ size: 1, color: ['red'] }] },
    /disk 0: "color" is .*expected a string/,
  ],
  ['OP_INSTANCE_CREATE', { ...create, nics: [{ mac: 'zz' }] }, /nic 0: "zz" is not a valid MAC address/],
  ['OP_INSTANCE_CREATE', { ...create, nics: [{ mode: 'warp' }] }, /mode is "warp": expected one of bridged/],
  ['OP_INSTANCE_CREATE', { ...create, os_type: null }, /no OS was given/],
  [
    'OP_INSTANCE_CREATE',
    { ...create, disk_template: 'tape' },
    /invalid disk_template "tape": expected one of/,
  ],
  ['OP_CLUSTER_SET_PARAMS', { enabled_disk_templates: ['plain', 'drdb'] }, /drdb(?!.*not supported)/],
  ['OP_INSTANCE_CREATE', { ...create, disk_template: 'drbd', pnode: 'n1' }, /template drbd needs two nodes/],
  [
    'OP_INSTANCE_SET_PARAMS',
    { instance_name: 'web', remote_node: 'n2', disk_template: 'file' },
    /template mirror or drbd/,
  ],
  ['OP_INSTANCE_CREATE', { ...create, disk_template: 'diskless' }, /diskless allows no disks/],
  [
    'OP_INSTANCE_CREATE',
    { ...create, disk_template: 'file', snode: 'n2' },
    /has no secondary node, but n2 was given/,
  ],
  [
    'OP_INSTANCE_CREATE',
    { ...create, disk_template: 'mirror', pnode: 'n1' },
    /the disk template mirror needs two nodes, but only n1 was given/,
  ],
  [
    'OP_INSTANCE_CREATE',
    { ...create, hypervisor: 'xen' },
    /invalid hypervisor "xen": expected one of kvm, fake/,
  ],
  ['OP_INSTANCE_CREATE', { ...create, beparams: { memory: 'lots' } }, /memory is "lots": expected a size/],
  ['OP_INSTANCE_CREATE', { ...create, beparams: { cpus: 1 } }, /unknown backend parameter "cpus"/],
  ['OP_INSTANCE_CREATE', { ...create, tags: ['bad tag'] }, /"bad tag" is not a valid tag/],
  ['OP_INSTANCE_CREATE', { ...create, dry_run: 'yes' }, /invalid dry_run "yes": expected true or false/],
  ['OP_INSTANCE_STARTUP', {}, /no instance_name was given/],
  ['OP_INSTANCE_STARTUP', { instance_name: 7 }, /invalid instance_name 7: expected a non-empty string/],
  ['OP_INSTANCE_STARTUP', { instance_name: 'web', beparams: { vcpus: 0 } }, /vcpus is 0: expected/],
  [
    'OP_INSTANCE_SHUTDOWN',
    { instance_name: 'web', timeout: -1 },
    /invalid timeout -1: expected an integer from 0/,
  ],
  [
    'OP_INSTANCE_REBOOT',
    { instance_name: 'web' },
    /reboot_type is required: expected one of soft, hard, full/,
  ],
  [
    'OP_INSTANCE_REMOVE',
    { instance_name: 'web', ignore_failure: true },
    /unknown parameter "ignore_failure"; did you mean ignore_failures\?/,
  ],
  ['OP_INSTANCE_FAILOVER', { instance_name: 'web', iallocator: 'mine' }, /invalid iallocator "mine"/],
  ['OP_INSTANCE_SET_PARAMS', { instance_name: 'web' }, /nothing to change/],
  [
    'OP_INSTANCE_SET_PARAMS',
    { instance_name: 'web', nics: [['detach', 0, {}]] },
    /invalid nics .*the verbs are add, modify, remove$/,
  ],
  [
    'OP_INSTANCE_SET_PARAMS',
    { instance_name: 'web', nics: [['add', -2, {}]] },
    /invalid nics .*expected a list/,
  ],
  [
    'OP_INSTANCE_SET_PARAMS',
    { instance_name: 'web', beparams: { vcpus: 0 } },
    /vcpus is 0: expected an integer from 1/,
  ],
  ['OP_CLUSTER_SET_PARAMS', {}, /nothing to change/],
  ['OP_CLUSTER_SET_PARAMS', { cluster_domain_secret: '' }, /cluster_domain_secret is too short: expected/],
  ['OP_CLUSTER_SET_PARAMS', { cluster_domain_secret: 'hunter2' }, /^((?!hunter2).)*too short/],
  [
    'OP_CLUSTER_SET_PARAMS',
    { max_running_jobs: 0 },
    /invalid max_running_jobs 0: expected an integer from 1/,
  ],
  ['OP_CLUSTER_SET_PARAMS', { ha: { lease: 1 } }, /unknown HA parameter "lease"/],
  ['OP_CLUSTER_SET_PARAMS', { balancing: { moves: 1 } }, /unknown balancing parameter "moves"/],
  ['OP_CLUSTER_SET_PARAMS', { balancing: { min_gain: -1 } }, /min_gain is -1: expected a number, 0 or above/],
  [
    'OP_CLUSTER_SET_PARAMS',
    { balancing: 'sometimes' },
    /invalid balancing "sometimes": expected "on", "off"/,
  ],
  ['OP_CLUSTER_SET_PARAMS', { ha: { autorepair: 'maybe' } }, /autorepair is "maybe"/],
  ['OP_CLUSTER_SET_PARAMS', { ha: { power_off: true } }, /power_off is true: expected one of no, yes/],
  [
    'OP_CLUSTER_SET_PARAMS',
    { hvparams: { kvm: { acpi: 'perhaps' } } },
    /acpi is "perhaps": expected a boolean/,
  ],
  [
    'OP_CLUSTER_SET_PARAMS',
    { hvparams: { kvm: { cpu_mask: '0;1' } } },
    /cpu_mask is "0;1": expected all, CPUs such as/,
  ],
  ['OP_CLUSTER_SET_PARAMS', { hvparams: { xen: {} } }, /unknown hypervisor "xen": expected one of kvm, fake/],
  ['OP_CLUSTER_SET_PARAMS', { drbd_helper: '/bin/x' }, /invalid drbd_helper "\/bin\/x".*without DRBD/],
  ['OP_CLUSTER_SET_PARAMS', { nicparams: { vlan: 5000 } }, /vlan is "5000": expected 10 or/],
  [
    'OP_CLUSTER_IMPORT',
    { objects: [], osparams_private: { x: {} } },
    /names x: expected one of the imported instances/,
  ],
  ['OP_CLUSTER_VERIFY', { skip_checks: ['all'] }, /invalid skip_checks \["all"\]/],
  ['OP_CLUSTER_DESTROY', { force: true }, /unknown parameter "force"/],
  [
    'OP_NODE_SET_PARAMS',
    { node_name: 'n1', offline: true, drained: true },
    /offline and drained cannot be set together/,
  ],
  ['OP_NODE_SET_PARAMS', { node_name: 'n1' }, /nothing to change/],
  ['OP_NODE_SET_PARAMS', { node_name: 'n1', secondary_ip: 'x' }, /"x" is not a valid IP address/],
  ['OP_NODE_REMOVE', {}, /no node_name was given/],
  [
    'OP_NODE_QUERY_STORAGE',
    { output_fields: ['name'], storage_type: 'tape' },
    /invalid storage_type "tape": expected one of file, sharedfile/,
  ],
  [
    'OP_NODE_QUERY_STORAGE',
    { output_fields: ['colour'] },
    /unknown output field "colour": expected any of node, type, name/,
  ],
  ['OP_NODE_ADD', { node_name: 'n9' }, /skein node add/],
  ['OP_TAGS_SET', { kind: 'nic', tags: [] }, /invalid kind "nic": expected one of/],
  ['OP_TAGS_SET', { kind: 'node', tags: ['a'] }, /name is missing/],
  ['OP_TAGS_DEL', { kind: 'cluster', tags: ['not ok'] }, /"not ok" is not a valid tag/],
  ['OP_TAGS_GET', { kind: 'instance' }, /name is missing/],
  ['OP_TEST_DELAY', { duration: 'long' }, /invalid duration "long": expected a number/],
  ['OP_WARP', {}, /"OP_WARP" is not an operation/],
];

for (const [OP_ID, params, message] of bad) {
  test(`${OP_ID} ${JSON.stringify(params).slice(0, 70)} is refused`, () => {
    assert.throws(
      () => checkOps(opcodes, [{ OP_ID, ...params }]),
      (error) => {
        assert.ok(error instanceof OpError);
        assert.match(error.message, message);
        assert.equal(error.ecode, 'wrong_input');
        return true;
      },
    );
  });
}

/**
 * These opcodes are valid but do not fit the cluster's state. They are refused when they run, and leave the
 * configuration unchanged.
 */
const unfit: readonly [op: OpInput, message: RegExp][] = [
  [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'nobody' }, /there is no instance \\"nobody\\"/],
  [{ OP_ID: 'OP_INSTANCE_CREATE', ...create, instance_name: 'up' }, /instance up already exists/],
  [{ OP_ID: 'OP_INSTANCE_CREATE', ...create, pnode: 'n9' }, /there is no node \\"n9\\"/],
  [
    { OP_ID: 'OP_INSTANCE_CREATE', ...create, hypervisor: 'kvm' },
    /hypervisor \\"kvm\\" is not enabled: expected one of fake/,
  ],
  [
    { OP_ID: 'OP_INSTANCE_CREATE', ...create, beparams: { memory: '64g' } },
    /n2: needs 65536 MiB of memory, has 4096 MiB free/,
  ],
  [
    { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'local', target_node: 'n2' },
    /cannot access disks of template file/,
  ],
  [{ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'up', target_node: 'n1' }, /is already on node n1/],
  [
    { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'up', target_node: 'n2', allow_restart: false },
    /up is running and a failover would restart it/,
  ],
  [{ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'up', offline: true }, /is running; stop it/],
  [{ OP_ID: 'OP_CLUSTER_DESTROY' }, /still has 3 instances/],
  [
    { OP_ID: 'OP_CLUSTER_SET_PARAMS', ha: { lease_ms: 100 } },
    /lease_ms must be at least three times renew_ms/,
  ],
  [
    { OP_ID: 'OP_CLUSTER_SET_PARAMS', balancing: { min_gain: 0.5 } },
    /start_gain must not be less than min_gain/,
  ],
  [{ OP_ID: 'OP_CLUSTER_SET_PARAMS', balancing: { moves_per_hour: 99 } }, /moves_per_hour/],
  [{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n1', offline: true }, /has instances that should be running/],
  [{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n1', vm_capable: false }, /still has instances/],
  [{ OP_ID: 'OP_NODE_REMOVE', node_name: 'n1' }, /still has 3 instances/],
  [{ OP_ID: 'OP_NODE_REMOVE', node_name: 'n3' }, /is unreachable, but the failover timeout has not passed/],
  [{ OP_ID: 'OP_TAGS_DEL', kind: 'instance', name: 'up', tags: ['none'] }, /has no tag none/],
  [{ OP_ID: 'OP_CLUSTER_VERIFY', group_name: 'nowhere' }, /there is no node group/],
];

for (const [op, message] of unfit) {
  test(`${op.OP_ID} is refused by the state: ${message.source}`, async () => {
    const world = createFakeWorld();
    world.addInstance('up');
    world.addInstance('down', { up: false });
    world.addInstance('local', { template: 'file' });
    world.silent.add('node-3');
    const before = (['cluster', 'groups', 'nodes', 'instances', 'disks'] as const).map(
      (table) => world.state.tableHashes()[table],
    );
    const engine = createJobEngine(world.ports(), opcodes);
    const [id] = world.submit([op]);
    engine.start(1);
    await settle(world, () => world.job(id!).end_timestamp !== null);
    engine.stop();
    assert.equal(world.job(id!).status, 'error');
    assert.match(JSON.stringify(world.job(id!).ops[0]!.result), message);
    const after = (['cluster', 'groups', 'nodes', 'instances', 'disks'] as const).map(
      (table) => world.state.tableHashes()[table],
    );
    assert.deepEqual(after, before);
    assert.deepEqual(
      world.calls.filter((call) => call.verb !== 'node.check'),
      [],
    );
  });
}

test('equal requests hash equally, whatever the order of keys; different ones do not', () => {
  assert.equal(
    argsHash('v', 'n', { a: 1, b: [{ c: 2, d: undefined }] }),
    argsHash('v', 'n', { b: [{ c: 2 }], a: 1 }),
  );
  const different = [
    argsHash('v', 'n', { a: 1 }),
    argsHash('w', 'n', { a: 1 }),
    argsHash('v', 'm', { a: 1 }),
    argsHash('v', 'n', { a: '1' }),
    argsHash('v', 'n', null),
  ];
  assert.equal(new Set(different).size, different.length);
  assert.equal(canonicalJson({ b: null, a: undefined }), '{"b":null}');
});

test('a CPU mask with an entry for each virtual CPU has as many as there are', () => {
  const cluster = clusterOf(createFakeWorld().state);
  const instance = { hypervisor: 'kvm', os: 'noop', hvparams: { cpu_mask: '0:1' }, beparams: { vcpus: 2 } };
  checkCpuMask(cluster, instance);
  assert.throws(
    () => checkCpuMask(cluster, { ...instance, beparams: { vcpus: 3 } }),
    /cpu_mask="0:1" has 2 entries: expected one entry, or one for each vCPU \(the instance has 3\)/,
  );
});

test('a refusal does not repeat what is secret', () => {
  const op = { OP_ID: 'OP_INSTANCE_CREATE', ...create, osparams_secret: { root_pw: ['hunter2'] } };
  assert.throws(
    () => opcodes.get(op.OP_ID)!.parse(op),
    ({ message }: Error) =>
      /invalid osparams_secret \(value not shown\)/.test(message) && !message.includes('hunter2'),
  );
  const many = { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: { osparams_secret: { root_pw: 'hunter2' } } };
  assert.throws(
    () => opcodes.get(many.OP_ID)!.parse(many),
    ({ message }: Error) => /\(not shown\)/.test(message) && !message.includes('hunter2'),
  );
});
