import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { covers } from '../../../../config/backups/backup-coverage.ts';
import { generationId } from '../../../../config/instances/generation-id.ts';
import { serialOf } from '../../../../config/instances/machine/record.ts';
import type { OpInput, Params } from '../../../../config/model.ts';
import { expiredPoints, needsReceive } from '../../../../config/sites/standby.ts';
import { blocksDowngrade } from '../../../../config/snapshots/commands.ts';
import { planSnapshotVolume } from '../../../../config/snapshots/snapshots.ts';
import {
  createFakeWorld,
  enableDrbd,
  type FakeWorld,
  type Hooks,
  leftovers,
} from '../../../testing/fake-world.ts';
import { lead, runOp, settle } from '../../../testing/harness.ts';
import { addPrimaries, hearFrom } from '../../../testing/role-scenarios.ts';
import { web } from '../../../testing/scenario.ts';
import {
  addProd,
  addStandby,
  deliver,
  pointNumber,
  receive,
  rehearse,
  replicaOf,
  sent_nic,
  sentDisk,
} from '../../../testing/standby-scenarios.ts';
import { NodeCallError } from '../../../types.ts';
import { opcodes } from '../../registry.ts';
import { isDifference } from './differences.ts';
import { guardStandby } from './guard.ts';

function world(t: TestContext, prepare: (w: FakeWorld) => void = addStandby, hooks: Hooks = {}): FakeWorld {
  const w = createFakeWorld();
  prepare(w);
  t.after(lead(w, 1, hooks).stop);
  return w;
}

const idle = (w: FakeWorld): Promise<void> => settle(w, () => w.state.find('jobs', 'open').length === 0);
const counts = ({ state }: FakeWorld): readonly number[] => [
  state.count('instances'),
  state.count('networks'),
];
const refuses = async (w: FakeWorld, op: OpInput, text: RegExp): Promise<void> =>
  assert.match(String(await runOp(w, op)), text);
const advice = /is a standby for site prod.*skein site promote prod web/;

test('every opcode on an instance is either allowed or refused on a standby', async (t) => {
  const w = world(t);
  const refused: string[] = [];
  for (const { id } of opcodes.values()) {
    if (!/^OP_(INSTANCE|SNAPSHOT|REPLICA)_|^OP_BACKUP_(?!TARGET|SCHEDULE|CONFIG)/.test(id)) continue;
    try {
      guardStandby(w.state, { OP_ID: id, instance_name: 'web' });
    } catch (error) {
      assert.match(String(error), advice);
      refused.push(id.slice(3));
    }
  }
  // The last three have no parameter that names an existing instance, so the guard never sees one.
  const expected = `BACKUP_RESTORE INSTANCE_ACTIVATE_DISKS INSTANCE_GROW_DISK INSTANCE_REBOOT INSTANCE_RECREATE_DISKS
    INSTANCE_REINSTALL INSTANCE_RELEASE INSTANCE_REMAKE INSTANCE_RENAME INSTANCE_STARTUP REPLICA_HANDOVER REPLICA_SEND
    SNAPSHOT_CREATE SNAPSHOT_ROLLBACK INSTANCE_MULTI_ALLOC INSTANCE_QUERY_DATA INSTANCE_TAKE_OVER`;
  assert.deepEqual(refused.sort(), expected.split(/\s+/).sort());
  for (const op of [
    { OP_ID: 'OP_INSTANCE_STARTUP', no_remember: true },
    { OP_ID: 'OP_INSTANCE_REINSTALL' },
    { OP_ID: 'OP_INSTANCE_SET_PARAMS', disks: [['detach', 0, {}]] },
    { OP_ID: 'OP_INSTANCE_SET_PARAMS', skein_enroll_certificates: true },
  ])
    for (const subject of [{ instance_name: 'web' }, { instance_uuid: 'inst-web' }])
      await refuses(w, { ...op, ...subject }, advice);
  assert.deepEqual(w.calls, []);
  const changes = { admin_state: 'up' } as const;
  assert.throws(
    () => w.apply({ type: 'instance-set', time: 1, uuid: 'inst-web', if_epoch: null, changes }),
    advice,
  );
});

test("a recovery point sets the guest's hardware, but not the host-level parameters", async (t) => {
  const w = world(t, addProd);
  w.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm'] } });
  const hvparams = {
    kernel_path: '/boot/other',
    kvm_extra: '-hda /dev/sda',
    sandbox: false,
    nic_type: 'e1000',
  };
  const nics = [{ link: 'br9', slot: 13, groups: [], source_check: false }];
  const guest = { hvparams, beparams: { maxmem: 256, minmem: 256 }, project: null, nics };
  const settings = {
    hypervisor: 'kvm',
    tags: ['shop', 'skein:priority:5', 'ganeti:watcher:autorepair:reinstall'],
  };
  deliver(w, 1, settings, { guest });
  assert.equal(await runOp(w, receive), pointNumber(1));
  const { os, osparams, tags, beparams } = web(w)!;
  assert.deepEqual(web(w)!.hvparams, { nic_type: 'e1000', sandbox: true });
  assert.deepEqual([os, osparams, tags, beparams['maxmem']], ['', {}, ['shop', 'skein:priority:5'], 256]);
  assert.deepEqual([web(w)!.nics[0]!.slot, web(w)!.nics[0]!.nicparams], [13, {}]);
  assert.match(String(replicaOf(w).warnings), /kernel_path.*kvm_extra.*autorepair:reinstall/);
  await runOp(w, {
    OP_ID: 'OP_INSTANCE_SET_PARAMS',
    instance_name: 'web',
    hvparams: { kernel_path: '/boot/own' },
  });
  deliver(w, 2, { ...settings, name: 'www' }, { guest });
  await runOp(w, receive);
  const renamed = w.state.get('instances', 'inst-web')!;
  assert.deepEqual([renamed.name, renamed.hvparams['kernel_path']], ['www', '/boot/own']);
});

test('a missing link, network, security group or project is reported, and no data is lost', async (t) => {
  const w = world(t);
  const cases = [
    [{ nicparams: { link: 'storage', vlan: '.7' } }, /no network for "storage.7"/],
    [{ nicparams: { mode: 'routed' } }, /no network for/],
    [{ network: 'office' }, /--network office=NETWORK prod/],
    [{ nicparams: { firewall: 'web' } }, /no security group "web"/],
  ] as const;
  for (const [at, [nic, text]] of cases.entries()) {
    // From level 5 a missing security group only blocks its NIC.
    if (at === 3) w.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 4 } });
    deliver(w, at + 2, { nics: [{ ...sent_nic, ...nic }] });
    await refuses(w, receive, text);
    const { applied, incoming, points, error } = replicaOf(w);
    assert.deepEqual([applied, incoming, points.at(-1)!.id], [pointNumber(1), null, pointNumber(at + 2)]);
    assert.match(error!, text);
  }
  deliver(w, 6, { nics: [] }, { guest: { hvparams: {}, beparams: {}, nics: [], project: 'shop' } });
  await refuses(w, receive, /no project "shop"/);
});

test('a NIC keeps an address that fits the mapped network, and otherwise keeps the one that it was given', async (t) => {
  const w = world(t);
  await runOp(w, {
    OP_ID: 'OP_NETWORK_ADD',
    network_name: 'here',
    network: '10.1.0.0/24',
    skein_overlay: true,
  });
  w.apply({ type: 'site-set', time: 1, name: 'prod', changes: { networks: { office: 'here' } } });
  const addresses: unknown[] = [];
  for (const [at, ip] of ['10.2.0.9', '10.1.0.1', '10.1.0.9', '10.2.0.9'].entries()) {
    const nicparams = { source_check: false, extra_sources: '0.0.0.0/0' };
    deliver(w, at + 2, { nics: [{ ...sent_nic, network: 'office', ips: [ip], nicparams }] });
    await runOp(w, receive);
    addresses.push(web(w)!.nics[0]!.ip);
  }
  assert.deepEqual(addresses, ['10.1.0.2', '10.1.0.2', '10.1.0.9', '10.1.0.9']);
  assert.deepEqual(web(w)!.nics[0]!.nicparams, {});
});

test('on a failback the original keeps its name, tags, NICs and OS', async (t) => {
  const w = world(t, (each) => addStandby(each, 'file', false));
  await runOp(w, {
    OP_ID: 'OP_INSTANCE_SET_PARAMS',
    instance_name: 'web',
    nics: [['add', { mac: sent_nic.mac, link: 'br7', ip: '10.3.0.1' }]],
  });
  const { nics } = web(w)!;
  deliver(w, 2, {
    name: 'www',
    os: '',
    tags: ['new'],
    beparams: { vcpus: 2 },
    nics: [{ ...sent_nic, network: 'theirs' }],
  });
  assert.equal(await runOp(w, receive), pointNumber(2));
  assert.deepEqual(web(w), { ...web(w), nics, os: 'noop', tags: [], beparams: { vcpus: 2 } });
});

test('a failed load is repeated incrementally, and new disks are written in full', async (t) => {
  const loads: unknown[] = [];
  const w = world(t, addStandby, {
    call({ verb, args }) {
      if (verb === 'replica.load' && loads.push(args['from']) === 1)
        throw new NodeCallError('failed', 'no space');
    },
  });
  deliver(w, 2);
  await refuses(w, receive, /no space/);
  assert.equal(replicaOf(w).applied, null);
  await refuses(w, { OP_ID: 'OP_INSTANCE_CLONE', instance_name: 'web', new_name: 'copy' }, /incomplete/);
  await runOp(w, receive);
  await runOp(w, { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', disk_template: 'file' });
  assert.equal(replicaOf(w).applied, null);
  await runOp(w, receive);
  assert.deepEqual(loads, [pointNumber(1), pointNumber(1), null]);
  await runOp(w, { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' });
  assert.deepEqual([replicaOf(w).applied, needsReceive(w.state, replicaOf(w))], [null, false]);
});

test('a point expires only after its time, when enough newer ones exist, and unless the disks need it', (t) => {
  const points = [1, 2, 3, 4, 5].map((n) => ({
    id: `${n}`,
    time: n,
    keep: 2,
    keep_until: 10 * n,
    size_bytes: 1,
  }));
  const replica = { ...replicaOf(world(t)), points, applied: '1' };
  assert.deepEqual(
    [19, 20, 99].map((time) => expiredPoints(replica, time).map(({ id }) => id)),
    [[], ['2'], ['2', '3']],
  );
});

test('a jump of the clock neither makes points expire early nor keeps them', (t) => {
  const replica = { ...replicaOf(world(t)), schedule: { every_s: 60, keep: 1 }, applied: null };
  const expired = (...times: number[]) => {
    const points = times.map((time, at) => ({
      id: `${at}`,
      time,
      keep: 1,
      keep_until: time + 150,
      size_bytes: 1,
    }));
    return expiredPoints({ ...replica, points }, times.at(-1)!).map(({ id }) => id);
  };
  const now = 1e9;
  for (const wrong of [now + 3e7, now - 3e7]) {
    assert.deepEqual(expired(now, now + 60, wrong), []);
    assert.deepEqual(expired(now, wrong, now + 120), []);
    assert.deepEqual(expired(now, wrong, now + 120, now + 180, now + 240), ['0', '1']);
  }
});

test('a rehearsal that is canceled at any moment leaves nothing behind', async (t) => {
  for (let at = 0, was_reached = true; was_reached; at++) {
    was_reached = false;
    const w: FakeWorld = world(t, addStandby, {
      proposal(_command, count) {
        if (count === at) queueMicrotask(() => w.apply({ type: 'job-cancel', time: 2, job, or_ended: true }));
        was_reached ||= count === at;
        return 'apply';
      },
    });
    const job: number = w.submit([rehearse])[0]!;
    await idle(w);
    assert.deepEqual([counts(w), leftovers(w)], [[1, 0], []], `canceled at proposal ${at}`);
  }
});

test('a standby has the SMBIOS UUID of its original, and the copy of a rehearsal does not', async (t) => {
  const w = world(t, addProd);
  w.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm'], feature_level: 6 } });
  const smbios_uuid = randomUUID();
  const guest = { hvparams: { smbios_uuid }, beparams: {}, project: null, nics: [] };
  deliver(w, 1, { hypervisor: 'kvm', nics: [] }, { guest });
  await runOp(w, receive);
  await runOp(w, { ...rehearse, keep: true });
  const uuids = w.state.list('instances').map(({ name, hvparams }) => [name, hvparams['smbios_uuid']]);
  assert.deepEqual(Object.fromEntries(uuids), { web: smbios_uuid, 'rehearsal.web': undefined });
});

test('kept copies stay isolated, and a promotion removes them', async (t) => {
  const w = world(t);
  deliver(w, 2);
  await runOp(w, receive);
  await runOp(w, { ...rehearse, keep: true });
  assert.deepEqual(counts(w), [2, 1]);
  const change = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'rehearsal.web', nics: [['add', {}]] };
  await refuses(w, change, /must stay in the rehearsal's networks/);
  assert.equal(await runOp(w, { OP_ID: 'OP_SITE_PROMOTE', site_name: 'prod', ignore_peer: true }), null);
  await idle(w);
  assert.deepEqual([counts(w), web(w)!.admin_state], [[1, 0], 'up']);
});

test('a copy that hangs delays neither a transfer nor a promotion, and keeps its point', async (t) => {
  const hang = Promise.withResolvers<void>();
  const w = world(t, addStandby, { call: ({ verb }) => (verb === 'backup.load' ? hang.promise : undefined) });
  const [job] = w.submit([rehearse]);
  await settle(w, () => w.calls.some(({ verb }) => verb === 'backup.load'));
  for (const n of [2, 3]) {
    deliver(w, n);
    assert.equal(await runOp(w, receive), pointNumber(n));
  }
  assert.equal(replicaOf(w).points.length, 3);
  assert.equal(await runOp(w, { OP_ID: 'OP_SITE_PROMOTE', site_name: 'prod', ignore_peer: true }), null);
  hang.resolve();
  await idle(w);
  assert.deepEqual([w.job(job!).status, counts(w)], ['canceled', [1, 0]]);
});

test('text from the other site cannot add an option of the hypervisor, or name a file', async (t) => {
  const names = ['machine_version', 'cpu_type', 'keymap', 'vga', 'soundhw', 'boot_order'];
  const cases = [
    ...names.flatMap((name) =>
      ['pc,firmware=/srv/f', '../f', 'a"b'].map((value) => ['kvm', name, value] as const),
    ),
    ...[...names, 'kernel_args', 'root_path'].map((name) => ['kvm', name, 'a\nb'] as const),
    ['xen-pvm', 'blockdev_prefix', 'xvda,script=f'] as const,
  ];
  for (const [hypervisor, name, value] of cases) {
    const w = world(t, addProd);
    w.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: [hypervisor] } });
    deliver(w, 1, { hypervisor, hvparams: { [name]: value } });
    await refuses(w, receive, new RegExp(`parameter ${name}`));
  }
});

test('a standby keeps its disks if a recovery point is damaged, even on a dead host', async (t) => {
  const w = world(t, (each) => addStandby(each, 'file'), {
    call({ verb }) {
      if (verb === 'backup.verify') throw new NodeCallError('failed', 'wrong checksum');
    },
  });
  deliver(w, 2, { disks: [sentDisk(1, 16)] });
  await refuses(w, receive, /wrong checksum/);
  w.evidence.set('node-1', { kind: 'horizon', text: 'silent' });
  w.apply({ type: 'node-set', time: 1, uuid: 'node-1', changes: { offline: true } });
  await refuses(w, receive, /wrong checksum/);
  assert.deepEqual([replicaOf(w).applied, web(w)!.disks], [pointNumber(1), ['disk-web']]);
});

test('a damaged recovery point does not overwrite the unsaved disks of a former primary', async (t) => {
  const w = world(t, (each) => addStandby(each, 'file'), {
    call({ verb }) {
      if (verb === 'replica.seed') throw new NodeCallError('failed', 'no space left');
      if (verb === 'backup.verify') throw new NodeCallError('failed', 'wrong checksum');
    },
  });
  w.apply({ type: 'replica-restore', time: 1, instance: 'inst-web' });
  w.apply({ type: 'replicas-release', time: 1, instances: ['inst-web'] });
  await runOp(w, receive);
  deliver(w, 2);
  await refuses(w, receive, /wrong checksum/);
  assert.equal(web(w)!.overwritten_by, undefined);
});

test('the disks of a standby on a dead host are not given up for a point that has been deleted', async (t) => {
  const w: FakeWorld = world(t, (each) => addStandby(each, 'file'), {
    call({ verb }) {
      const ids = [pointNumber(2)];
      if (verb === 'backup.verify')
        w.apply({ type: 'replica-points-remove', time: 1, instance: 'inst-web', ids });
    },
  });
  w.evidence.set('node-1', { kind: 'horizon', text: 'silent' });
  w.apply({ type: 'node-set', time: 1, uuid: 'node-1', changes: { offline: true } });
  deliver(w, 2);
  await refuses(w, receive, /are kept, because it has no recovery point/);
  assert.deepEqual(web(w)!.disks, ['disk-web']);
});

test('a standby can be created on each disk template that needs only a size, and its disks can change', async (t) => {
  for (const disk_template of ['file', 'sharedfile', 'mirror', 'plain', 'drbd']) {
    const w = world(t, addProd);
    enableDrbd(w);
    w.apply({ type: 'site-set', time: 1, name: 'prod', changes: { disk_template } });
    deliver(w, 1, { disks: [sentDisk(1, 16), sentDisk(2, 16)] });
    assert.equal(await runOp(w, receive), pointNumber(1));
    const kept = web(w)!.disks[1]!;
    deliver(w, 2, { disks: [{ ...sentDisk(2, 32), name: 'data' }, sentDisk(3, 8)] });
    assert.equal(await runOp(w, receive), pointNumber(2));
    const { dev_type, size, name, iv_name } = w.state.get('disks', kept)!;
    assert.deepEqual(
      [dev_type, size, name, iv_name, leftovers(w)],
      [disk_template, 32, 'data', 'disk/0', []],
    );
  }
});

test('a failover to a kept replica forgets which point the disks have', (t) => {
  const w = world(t, (each) => addStandby(each, 'mirror'));
  const subject = { time: 1, uuid: 'inst-web', if_epoch: 1 };
  w.apply({ type: 'mirror-secondary', ...subject, node: 'node-3', keep: 'all' });
  assert.equal(replicaOf(w).applied, pointNumber(1));
  const evidence = { kind: 'power', text: 'off' } as const;
  w.apply({ type: 'instance-owner', ...subject, node: 'node-2', boot: 1, evidence, from_kept: true });
  assert.equal(replicaOf(w).applied, null);
});

test('backup schedules skip standbys and the copies of a rehearsal, but not a promoted instance', async (t) => {
  const w = world(t);
  const target = { name: 'nas', kind: 'shared', location: '/srv/nas', node: null, timeout_s: 60 } as const;
  w.apply({ type: 'backup-target-add', time: 1, target });
  await runOp(w, {
    OP_ID: 'OP_BACKUP_SCHEDULE_ADD',
    schedule_name: 'all',
    target: 'nas',
    at: 'monthly',
    all: true,
  });
  await runOp(w, { ...rehearse, keep: true });
  const covered = (): readonly boolean[] =>
    w.state.list('instances').map((each) => covers(w.state, w.state.list('backup_schedules')[0]!, each));
  assert.deepEqual(covered(), [false, false]);
  await runOp(w, { OP_ID: 'OP_SITE_PROMOTE', site_name: 'prod', ignore_peer: true, start: false });
  assert.deepEqual(covered(), [true, false]);
});

for (const [disk_template, method, detached] of [
  ['file', 'copy', 0],
  ['mirror', 'native', 0],
  ['plain', 'native', 2],
] as const)
  test(`a ${disk_template} standby loses and grows disks, and keeps their ${method} snapshot`, async (t) => {
    const w = createFakeWorld();
    addProd(w);
    // The usual fake UUIDs are too short to tell two disks with the same serial number apart.
    const ports = w.ports({});
    t.after(lead({ ...w, ports: () => ({ ...ports, uuid: randomUUID }) }, 1).stop);
    enableDrbd(w);
    w.apply({ type: 'site-set', time: 1, name: 'prod', changes: { disk_template } });
    deliver(w, 1, { disks: [sentDisk(1, 16), sentDisk(2, 16)] });
    await runOp(w, receive);
    const { uuid: instance, disks, owner } = web(w)!;
    const volumes = disks.map((disk, at) =>
      planSnapshotVolume(w.state.get('disks', disk)!, at, `volume-${at}`),
    );
    const [uuid, time] = ['snapshot-1', 1];
    const snapshot = { uuid, name: 'first', description: '', instance, method, volumes };
    w.apply({ type: 'snapshot-add', time, snapshot, if_epoch: owner.epoch });
    for (const volume of volumes) w.nodes.get(owner.node)!.disks.add(volume.uuid);
    w.apply({ type: 'snapshot-copy', time, uuid, node: owner.node, status: 'complete' });
    w.apply({ type: 'snapshot-ready', time, uuid, consistency: 'crash', paused_ms: 0 });

    deliver(w, 2, { disks: [sentDisk(1, 32)] });
    assert.equal(await runOp(w, receive), pointNumber(2));
    await runOp(w, {
      OP_ID: 'OP_REPLICA_PROMOTE',
      instance_name: 'web',
      instance_uuid: instance,
      start: false,
    });
    assert.deepEqual([replicaOf(w).role, web(w)!.disks.length, leftovers(w)], ['primary', 1, []]);
    const kept = w.state.list('disks').filter((disk) => disk.detached);
    assert.equal(kept.length, detached);
    for (const disk of kept)
      assert.throws(
        () => w.apply({ type: 'disk-remove', time, uuid: disk.uuid, if_serial: disk.serial_no }),
        /skein snapshot remove web first/,
      );
    const draft = { values: () => w.state.list('snapshots'), get: () => web(w) };
    assert.match(String([...blocksDowngrade(draft as never, 5)]), /snapshots of removed disks/);

    const ref = { instance_name: 'web', snapshot_name: 'first' };
    assert.equal(await runOp(w, { OP_ID: 'OP_SNAPSHOT_ROLLBACK', ...ref }), null);
    const cloned = await runOp(w, {
      OP_ID: 'OP_INSTANCE_CLONE',
      ...ref,
      new_name: 'copy',
      start: false,
      wait_for_sync: false,
    });
    assert.equal(w.state.find('instances', 'name copy')[0]?.disks.length, 2, String(cloned));
  });

test('a promotion changes the VM generation ID, although it writes nothing', (t) => {
  const w = world(t);
  const before = generationId({ uuid: '' }, web(w)!);
  w.apply({
    type: 'replica-promote',
    time: 1,
    instance: 'inst-web',
    point: replicaOf(w).applied,
    start: true,
  });
  assert.notEqual(generationId({ uuid: '' }, web(w)!), before);
});

test('parameters of level 6 do not stop the replication to an older site, and survive the way back', async (t) => {
  const w = world(t, addProd);
  let points = 0;
  async function received(hvparams: Params, sender: { feature_level?: number }): Promise<unknown> {
    const nics = [{ link: 'br0', groups: [], source_check: false }];
    const guest = { hvparams, beparams: {}, project: null, nics, ...sender };
    deliver(w, ++points, { hypervisor: 'kvm' }, { guest });
    assert.equal(await runOp(w, receive), pointNumber(points));
    return web(w)!.hvparams['vmgenid'];
  }
  w.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm'], feature_level: 5 } });
  assert.equal(await received({ vmgenid: true, pvpanic: true }, { feature_level: 6 }), undefined);
  assert.ok(replicaOf(w).warnings!.some((text) => /level: vmgenid$/.test(text) && !isDifference(text)));
  w.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 6 } });
  assert.equal(await received({ vmgenid: true }, { feature_level: 6 }), true);
  assert.equal(await received({}, {}), true);
  assert.equal(await received({}, { feature_level: 5 }), true);
  assert.equal(await received({}, { feature_level: 6 }), undefined);
});

test("a standby has the hardware profile of its original, and not that of its site's defaults", async (t) => {
  const w = world(t, addProd);
  const kvm = { hardware_profile: 'tuned-1' };
  w.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm'], hvparams: { kvm } } });
  const nics = [{ link: 'br0', groups: [], source_check: false }];
  for (const [point, hvparams, sender, expected] of [
    [1, {}, {}, 'none'],
    [2, {}, { feature_level: 6 }, 'none'],
    [3, kvm, { feature_level: 6 }, 'tuned-1'],
    [4, { virtio_net_queues: 1 }, {}, 'tuned-1'],
  ] as const) {
    deliver(
      w,
      point,
      { hypervisor: 'kvm' },
      { guest: { hvparams, beparams: {}, project: null, nics, ...sender } },
    );
    assert.equal(await runOp(w, receive), pointNumber(point));
    assert.equal(web(w)!.hvparams['hardware_profile'], expected);
    assert.equal(web(w)!.hvparams['virtio_net_queues'], undefined);
  }
});

test('skein_if_primary refuses the changes that a standby otherwise allows', async (t) => {
  const w = world(t);
  const instance_name = 'inst-web';
  for (const op of [
    { OP_ID: 'OP_INSTANCE_REMOVE', instance_name },
    { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name },
    { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name, beparams: { vcpus: 2 } },
    { OP_ID: 'OP_TAGS_SET', kind: 'instance', name: instance_name, tags: ['a'] },
  ])
    await refuses(w, { ...op, skein_if_primary: true }, advice);
  assert.deepEqual(w.calls, []);
});

test('skein_if_primary removes a primary, but not one that diverges while its guest shuts down', async (t) => {
  const remove = { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web', skein_if_primary: true };
  assert.equal(await runOp(world(t, addPrimaries), remove), null);
  const w: FakeWorld = world(t, addPrimaries, {
    call({ verb }) {
      if (verb === 'instance.stop') hearFrom(w, 'dr');
    },
  });
  await refuses(w, remove, /has diverged/);
  assert.ok(web(w) && !w.calls.some(({ verb }) => verb === 'disk.remove'));
});

test("a rehearsal's copy has a serial number that differs from the beginning of its disk's UUID", async (t) => {
  const w = createFakeWorld();
  addProd(w);
  const ports = w.ports({});
  t.after(lead({ ...w, ports: () => ({ ...ports, uuid: randomUUID }) }, 1).stop);
  const machine = { disks: [{ ordinal: 0, serial: 'imported' }], nics: [{ ordinal: 0 }] };
  deliver(w, 1, { disks: [sentDisk(1, 16)], machine });
  await runOp(w, receive);
  const copying = { OP_ID: 'OP_REPLICA_COPY', site_name: 'prod', point: pointNumber(1), new_name: 'copy' };
  assert.equal(await runOp(w, { ...receive, ...copying }), null);
  const [copy] = w.state.find('instances', 'name copy');
  assert.equal(serialOf(copy!.machine!, copy!.disks[0]!), 'imported');
});
