/**
 * Tests the import of a Ganeti cluster: planning it, running the plan's jobs, and planning again after an
 * interruption.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withoutSecrets } from '../config/jobs/secrets.ts';
import { createFakeWorld, type FakeWorld } from '../ops/testing/fake-world.ts';
import { ended, lead, settle } from '../ops/testing/harness.ts';
import { parseDocument } from './document.ts';
import { exportDocument } from './export-document.ts';
import { type ImportPlan, planImport } from './import-plan.ts';
import { takeoverSteps } from './takeover-steps.ts';
import {
  ganetiDocument,
  group_uuid,
  instanceName,
  network_uuid,
  presentIn,
  uuidOf,
} from './testing/document.ts';

type Document = ReturnType<typeof ganetiDocument>;

/** Creates a fake cluster, and renames the document's nodes to match its nodes. */
function worldOf(nodes: number, document: Document): FakeWorld {
  const world = createFakeWorld(nodes);
  const changes = { enabled_hypervisors: ['fake'], enabled_disk_templates: ['file', 'mirror'] };
  world.apply({ type: 'cluster-set', time: 1, changes });
  for (const [at, node] of world.state.list('nodes').entries())
    document.nodes[uuidOf('b0b0', at)].name = node.name;
  return world;
}

const plan = (world: FakeWorld, document: Document): ImportPlan =>
  planImport(parseDocument(JSON.stringify(document)), presentIn(world.state));

/** Runs the first `most` jobs of a plan, one after the other. */
async function carryOut(world: FakeWorld, { steps }: ImportPlan, most = steps.length): Promise<void> {
  const engine = lead(world, 1);
  for (const { title, ops } of steps.slice(0, most)) {
    const [id] = world.submit(ops);
    await settle(world, () => ended(world, id!));
    const job = world.job(id!);
    assert.equal(job.status, 'success', `${title}: ${JSON.stringify(job.ops.map(({ result }) => result))}`);
  }
  engine.stop();
}

const noteOf = ({ notes }: Pick<ImportPlan, 'notes'>, pattern: RegExp): readonly string[] =>
  notes.find(({ text }) => pattern.test(text))?.about ?? [];

test('everything keeps its UUID, serial number and times; guests stay down, and their addresses theirs', async () => {
  const document = ganetiDocument(3, 8);
  const world = worldOf(3, document);
  const planned = plan(world, document);
  assert.deepEqual(planned.fates.instances, { taken: 8, there: 0, left_out: 0 });
  await carryOut(world, planned);

  const { cluster, groups, nodes, instances, disks, networks } = presentIn(world.state);
  assert.deepEqual([cluster.mac_prefix, cluster.tags], ['aa:00:07', ['prod']]);
  assert.deepEqual(cluster.hvparams, {
    kvm: { kernel_path: '/boot/vmlinuz-3-kvmU', disk_cache: 'none', soundhw: 'ac97' },
  });
  assert.equal(cluster.ipolicy?.['vcpu-ratio'], 8);
  assert.deepEqual(
    groups.map(({ uuid, name, serial_no, ipolicy }) => [uuid, name, serial_no, ipolicy]),
    [[group_uuid, 'default', 125, { 'vcpu-ratio': 6, 'disk-templates': ['file', 'mirror'] }]],
  );
  assert.deepEqual(new Set(nodes.map(({ group }) => group)), new Set([group_uuid]));
  assert.deepEqual([nodes[1]?.secondary_ip, nodes[1]?.tags], ['198.51.100.21', ['rack:r1']]);

  const first = instances.find(({ uuid }) => uuid === uuidOf('f0f0', 0))!;
  const theirs = document.instances[first.uuid];
  for (const key of ['name', 'serial_no', 'ctime', 'mtime', 'beparams', 'tags', 'os', 'disks'] as const)
    assert.deepEqual(first[key], theirs[key], key);
  assert.deepEqual(
    first.nics.map(({ uuid, mac, ip, network, slot }) => [uuid, mac, ip, network, slot]),
    [[uuidOf('9090', 0), 'aa:00:07:00:00:00', '10.20.0.2', network_uuid, 12 + first.disks.length]],
  );
  assert.deepEqual(new Set(instances.map(({ admin_state }) => admin_state)), new Set(['down']));
  assert.equal(disks.find(({ uuid }) => uuid === first.disks[0])?.serial_no, 7);
  // Addresses that imported instances use are not reserved as well. Other reserved addresses stay reserved.
  assert.deepEqual(networks[0]?.reserved, ['10.20.255.246-10.20.255.254']);
  assert.deepEqual(plan(world, document).steps, [], 'nothing is left to do');
  assert.deepEqual(
    world.calls.filter(({ verb }) => verb !== 'node.check'),
    [],
    'no node was asked to do anything',
  );
});

test("the cluster's policy keeps out what it kept out", async () => {
  const document = ganetiDocument(1, 1);
  document.cluster.ipolicy['disk-templates'] = ['plain'];
  const world = worldOf(1, document);
  const planned = plan(world, document);
  await carryOut(world, planned);
  assert.deepEqual(presentIn(world.state).cluster.ipolicy?.['disk-templates'], ['file']);
});

test('hv_state and disk_state come in and go out, as far as both know them', async () => {
  const document = ganetiDocument(3, 1);
  const world = worldOf(3, document);
  const node = document.nodes[uuidOf('b0b0', 0)];
  const stateOf = (at: number) => ({
    hv_state_static: { kvm: { mem_node: at } },
    disk_state_static: { plain: { vg: { disk_reserved: at } } },
  });
  for (const [at, each] of [document.cluster, document.nodegroups[group_uuid], node].entries())
    Object.assign(each, stateOf(at));
  Object.assign(node.hv_state_static, { lxc: { mem_node: 1 }, fake: { mem_node: -1 } });
  const planned = plan(world, document);
  for (const left of [/hv_state of lxc/, /hv_state of fake/])
    assert.deepEqual(noteOf(planned, left), [`node ${node.name}`]);
  await carryOut(world, planned);
  const out = parseDocument(
    JSON.stringify(exportDocument(presentIn(world.state), '3.0', node.name).document),
  );
  const there = [
    out.cluster,
    out.nodegroups[group_uuid]!,
    Object.values(out.nodes).find(({ name }) => name === node.name)!,
  ];
  assert.deepEqual(
    there.map(({ hv_state_static, disk_state_static }) => ({ hv_state_static, disk_state_static })),
    [0, 1, 2].map(stateOf),
  );
});

test('whoever is interrupted after any job goes on from there', async () => {
  const whole = ganetiDocument(2, 3);
  const reference = worldOf(2, whole);
  const { steps } = plan(reference, whole);
  await carryOut(reference, { ...plan(reference, whole) });
  const shapeOf = (world: FakeWorld): unknown => {
    const { cluster, groups, instances, disks, networks } = presentIn(world.state);
    const timeless = networks.map(({ serial_no: _, mtime: __, ...network }) => network);
    return { hv: cluster.hvparams, groups, disks, timeless, names: instances.map(({ name }) => name) };
  };
  for (let most = 1; most < steps.length; most++) {
    const world = worldOf(2, whole);
    await carryOut(world, plan(world, whole), most);
    await carryOut(world, plan(world, whole));
    assert.deepEqual(shapeOf(world), shapeOf(reference), `after "${steps[most - 1]?.title}"`);
    assert.deepEqual(plan(world, whole).steps, []);
  }
});

test('what has no place here is left out by name and reason, and comes when there is one', async () => {
  const document = ganetiDocument(3, 9);
  const world = worldOf(2, document);
  const at = (index: number) => document.instances[uuidOf('f0f0', index)];
  at(0).hypervisor = 'lxc';
  document.disks[at(1).disks[0]].dev_type = 'rbd';
  Object.assign(at(3), { forthcoming: true, primary_node: null, disks: [] });
  at(4).nics[0].ip = '10.99.0.1';
  document.cluster.hvparams.kvm.disk_type = 'mtd';
  at(6).name = 'not a host';
  const planned = plan(world, document);
  const named = (...indices: readonly number[]) => indices.map((index) => `instance ${instanceName(index)}`);
  assert.deepEqual(noteOf(planned, /uses the hypervisor lxc/), named(0));
  assert.deepEqual(noteOf(planned, /disk template rbd/), named(1));
  assert.deepEqual(noteOf(planned, /node3.example.com has not joined this cluster yet/), named(2, 5, 8));
  assert.deepEqual(noteOf(planned, /has no primary node/), named(3));
  assert.deepEqual(noteOf(planned, /it is detached/), [`disk ${uuidOf('d0d0', 3)}`]);
  assert.deepEqual(noteOf(planned, /10.99.0.1 is not in network lan/), named(4));
  assert.deepEqual(noteOf(planned, /"not a host" is not a valid host name/), ['instance not a host']);
  assert.deepEqual(noteOf(planned, /disk_type="mtd" is not imported/), ['the cluster']);
  assert.deepEqual(planned.fates.instances, { taken: 1, there: 0, left_out: 8 });
  await carryOut(world, planned);
  assert.deepEqual(presentIn(world.state).cluster.uid_pool, [[4000, 4019]]);
  // The addresses of instances that were not imported are reserved, so that they are not given to others.
  const reserved = presentIn(world.state).networks[0]?.reserved;
  assert.deepEqual(reserved, ['10.20.0.2-10.20.0.8', '10.20.0.10', '10.20.255.246-10.20.255.254']);

  at(0).hypervisor = 'kvm';
  const later = plan(world, document);
  assert.deepEqual(later.fates.instances, { taken: 1, there: 1, left_out: 7 });
  await carryOut(world, later);
  assert.equal(presentIn(world.state).networks[0]?.reserved[0], '10.20.0.3-10.20.0.8');
});

test('private OS parameters come beside what may be shown, and those without a value do not', async () => {
  const document = ganetiDocument(1, 2);
  const [uuid, other] = [uuidOf('f0f0', 0), uuidOf('f0f0', 1)];
  document.instances[uuid].osparams_private = { root_pw: 'hunter2', pin: 4711, gone: '<redacted>' };
  document.cluster.osparams_private_cluster = { debootstrap: { key: 'hunter3' } };
  const world = worldOf(1, document);
  const planned = plan(world, document);
  assert.deepEqual(
    noteOf(planned, /private OS parameter gone is not imported: the file does not contain its value/),
    [`instance ${instanceName(0)}`],
  );
  const ops = planned.steps.flatMap((step) => step.ops);
  // The private values must be in the parameters that the leader encrypts and that are redacted in all
  // output.
  assert.doesNotMatch(JSON.stringify([ops.map(withoutSecrets), planned.notes]), /hunter|4711/);
  await carryOut(world, planned);
  const { cluster, instances } = presentIn(world.state);
  assert.deepEqual(cluster.osparams_private_cluster, { debootstrap: { key: 'hunter3' } });
  const having = (which: string) => instances.find((each) => each.uuid === which)?.osparams_private;
  assert.deepEqual([having(uuid), having(other)], [{ root_pw: 'hunter2', pin: '4711' }, undefined]);
  const out = exportDocument(presentIn(world.state), '3.0', null);
  assert.deepEqual(noteOf(out, /private OS parameters are not exported/), [
    'the cluster',
    `instance ${instanceName(0)}`,
  ]);
  assert.deepEqual(plan(world, document).steps, []);
});

test('a NIC in a network has that one’s link: said if it had another, and written out for Ganeti', async () => {
  const document = ganetiDocument(1, 1);
  const uuid = uuidOf('f0f0', 0);
  document.instances[uuid].nics[0].nicparams = { mode: 'bridged', link: 'br-old' };
  const world = worldOf(1, document);
  const planned = plan(world, document);
  assert.deepEqual(noteOf(planned, /link "br7" from its network, but has "br-old"/), [
    `instance ${instanceName(0)}`,
  ]);
  await carryOut(world, planned);
  const out = parseDocument(JSON.stringify(exportDocument(presentIn(world.state), '3.0', null).document));
  assert.equal(out.instances[uuid]!.nics[0]!.nicparams['link'], 'br7');
});

test('an instance that was started here is nobody’s to take over any more', async () => {
  const document = ganetiDocument(1, 4);
  const world = worldOf(1, document);
  await carryOut(world, plan(world, document));
  assert.equal(plan(world, document).guests.length, 4);
  const changes = { admin_state: 'up' } as const;
  world.apply({ type: 'instance-set', time: 2, uuid: uuidOf('f0f0', 0), if_epoch: 1, changes });
  const left = plan(world, document);
  assert.deepEqual(
    left.guests.map(({ name }) => name),
    [1, 2, 3].map(instanceName),
  );
  const disk = (index: number): string => `/srv/file/${instanceName(index)}/${uuidOf('d0d0', index)}`;
  const text = takeoverSteps(left.guests).join('\n');
  assert.match(text, /^# ==== n1: 3 guests; up to 11 GiB are copied$/m);
  const stop = `gnt-instance shutdown ${instanceName(1)} && gnt-instance modify --offline --ignore-ipolicy`;
  assert.ok(text.includes(stop), text);
  assert.ok(text.includes(`dd if=/dev/xenvg/lv1.disk0 of=${disk(1)}.part`), text);
  assert.ok(text.includes(`mv -n /srv/ganeti/file-storage/vm3/3.file.disk0 ${disk(3)}`), text);
  // This instance was stopped in Ganeti, so the steps do not start it.
  assert.ok(!text.includes(`skein instance startup ${instanceName(3)}`), text);
});

test('200 nodes with 4,000 instances come in jobs of a bounded size', () => {
  const document = ganetiDocument(200, 4_000);
  const planned = plan(worldOf(200, document), document);
  assert.deepEqual(planned.fates.instances, { taken: 4_000, there: 0, left_out: 0 });
  const sizes = planned.steps.map(({ ops }) => JSON.stringify(ops).length);
  assert.ok(Math.max(...sizes) < 300_000, `the largest has ${Math.max(...sizes)} characters`);
  assert.ok(planned.steps.length < 120, `${planned.steps.length} jobs`);
});

test('confinement is switched off, by name, for instances whose disks do not allow it', async () => {
  const document = ganetiDocument(3, 8);
  Object.assign(document.cluster.hvparams.kvm, {
    use_chroot: true,
    security_model: 'user',
    security_domain: 'kvm',
  });
  const world = worldOf(3, document);
  const planned = plan(world, document);
  await carryOut(world, planned);
  const named = noteOf(planned, /use_chroot=true.*turned off/);
  assert.ok(named.length > 0);
  for (const { name, disks, hvparams } of world.state.list('instances')) {
    const { dev_type } = document.disks[disks[0]!];
    assert.equal(hvparams['security_model'], ['file', 'plain'].includes(dev_type) ? undefined : 'none');
    assert.equal(hvparams['use_chroot'], dev_type === 'drbd' ? false : undefined);
    assert.equal(named.includes(`instance ${name}`), dev_type === 'drbd');
  }
});

test('a forthcoming instance is a reservation here, without a guest to take over, and can be made', async () => {
  const document = ganetiDocument(2, 1);
  const given = Object.assign(document.instances[uuidOf('f0f0', 0)], { forthcoming: true });
  const world = worldOf(2, document);
  const planned = plan(world, document);
  assert.deepEqual([planned.guests, noteOf(planned, /no secondary replica/).length], [[], 1]);
  await carryOut(world, planned);
  assert.equal(world.state.get('instances', given.uuid)?.forthcoming, true);
  given.forthcoming = false;
  const later = plan(world, document);
  assert.deepEqual([later.guests, noteOf(later, /has since been created in Ganeti/).length], [[], 1]);
  const commit = {
    instance_name: given.name,
    mode: 'create',
    commit: true,
    start: false,
    disks: [],
    nics: [],
  };
  await carryOut(world, {
    ...later,
    steps: [{ title: 'commit', ops: [{ OP_ID: 'OP_INSTANCE_CREATE', ...commit }] }],
  });
  assert.equal(world.state.get('instances', given.uuid)!.forthcoming, undefined);
});

test('logical volumes are exported as they are, and a policy allows plain only if it is enabled', () => {
  const world = createFakeWorld(1);
  world.addInstance('web');
  const present = presentIn(world.state);
  const disk = { ...present.disks[0]!, dev_type: 'plain', logical_id: ['xenvg', 'a.disk0'] };
  const exported = (enabled_disk_templates: readonly string[], disks: typeof present.disks) => {
    const ipolicy = { 'disk-templates': ['plain'] };
    const cluster = { ...present.cluster, enabled_disk_templates, volume_group_name: 'xenvg', ipolicy };
    return JSON.parse(JSON.stringify(exportDocument({ ...present, cluster, disks }, '3.0', null).document));
  };
  const { cluster, disks } = exported(['plain'], [disk]);
  assert.deepEqual([disks[disk.uuid].dev_type, disks[disk.uuid].logical_id], ['plain', disk.logical_id]);
  assert.deepEqual([cluster.volume_group_name, cluster.ipolicy['disk-templates']], ['xenvg', ['plain']]);
  assert.deepEqual(exported(['file'], present.disks).cluster.ipolicy['disk-templates'], ['file']);
});

test('an import into a new cluster keeps the speed limit of migrations', async () => {
  const document = ganetiDocument(1, 0);
  document.cluster.hvparams.kvm.migration_bandwidth = 32;
  const world = worldOf(1, document);
  world.apply({ type: 'cluster-set', time: 1, changes: { hvparams: { kvm: { migration_bandwidth: 0 } } } });
  await carryOut(world, plan(world, document));
  assert.equal(presentIn(world.state).cluster.hvparams['kvm']?.['migration_bandwidth'], 32);
});
