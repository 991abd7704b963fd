import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobKey } from '../../../../config/keys.ts';
import type { OpInput } from '../../../../config/model.ts';
import { failureOf } from '../../../../ops/engine/op-result.ts';
import { memberFailure } from '../../../../ops/members/member-text.ts';
import { needInstance } from '../../../../ops/opcodes/common/lookup.ts';
import { cannotTake } from '../../../../ops/opcodes/move/target-check.ts';
import { fakeBackupAnswer } from '../../../../ops/testing/fake-backups.ts';
import type { StoredBackup } from '../../../../ops/verbs/backup-verbs.ts';
import { new_instance, onOwn } from './testing/member-cases.ts';
import {
  addNeighbors,
  asMember,
  asRoot,
  outcomeOf,
  submitAs,
  worldOfOneTenant,
} from './testing/tenant-world.ts';

const newWorld = async () => addNeighbors(await worldOfOneTenant());
const modify = (params: object): OpInput => onOwn('INSTANCE_SET_PARAMS', params);
const tagging = (OP_ID: string, ...tags: string[]): OpInput => ({
  OP_ID,
  kind: 'instance',
  name: 'own-vm.example.org',
  tags,
});
const delay = { OP_ID: 'OP_TEST_DELAY', duration: 20, no_locks: true };

test('no setting reaches a host, and no tag steers the cluster', async () => {
  const world = await newWorld();
  await asRoot(
    world,
    { OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags: ['htools:iextags:service'] },
    {
      OP_ID: 'OP_BACKUP_SCHEDULE_ADD',
      schedule_name: 'nightly',
      target: 'vault',
      at: 'daily',
      tags: ['gold'],
    },
  );
  const settings = [
    ...[
      { kvm_extra: '-S' },
      { kernel_path: '/srv/kernel' },
      { vnc_bind_address: '0.0.0.0' },
      { disk_type: 'scsi-block' },
      { sandbox: null },
    ].map((hvparams) => ({ hvparams })),
    ...[{ 'os-image': '/srv/disk' }, { 'os-image': ['own-image'] }, { mirror: 'x' }].flatMap((params) => [
      { osparams: params },
      { osparams_private: params },
    ]),
    { beparams: { always_failover: true } },
    { disk_template: 'ext' },
    { disk_template: 'blockdev' },
  ];
  const devices = {
    disks: [{ adopt: 'volume' }, { size: 1, vg: 'other' }],
    nics: [
      { link: 'br9' },
      { mac: 'aa:00:00:00:00:01' },
      { source_check: 'no' },
      { extra_sources: '10.0.0.0/8' },
      { rate_in: 'none' },
    ],
  };
  const ops = [
    ...settings.flatMap((each) => [{ ...new_instance, ...each }, modify(each)]),
    ...Object.entries(devices).flatMap(([key, all]) =>
      all.flatMap((device) => [
        { ...new_instance, [key]: [device] },
        modify({ [key]: [['add', device]] }),
        modify({ [key]: [[0, device]] }),
      ]),
    ),
    ...['skein:priority:9', 'ganeti:watcher:autorepair:suspend', 'service:dns', 'gold'].flatMap((tag) => [
      tagging('OP_TAGS_SET', tag),
      tagging('OP_TAGS_DEL', tag),
      { ...new_instance, tags: [tag] },
    ]),
    { ...tagging('OP_TAGS_SET', 'web'), kind: 'cluster' },
    { ...new_instance, mode: 'import' },
    { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: [new_instance] },
    { OP_ID: 'OP_IMAGE_ADD', image_name: 'new', source: 'http://127.0.0.1/uploads/1.data' },
    onOwn('INSTANCE_SHUTDOWN', { timeout: 601 }),
  ];
  for (const op of ops) assert.match(await asMember(world, op), /^403 /, JSON.stringify(op));
  for (const ip of ['10.1.0.1', '10.9.9.9', '2001:db8::1'])
    assert.match(await asMember(world, modify({ nics: [[0, { ip }]] })), /^error/);
  const shared = { osparams: { 'os-image': 'loose-image' }, nics: [{ firewall: 'loose-group' }] };
  assert.match(await asMember(world, { ...new_instance, ...shared }), /^success/);
});

test("a new name cannot capture or break somebody else's short name", async () => {
  const world = await newWorld();
  const add = (instance_name: string) => asMember(world, { ...new_instance, instance_name });
  for (const name of ['other-vm', 'Other-VM.example', 'loose-vm.shop.org'])
    assert.match(await add(name), /^409 /);
  assert.match(await add('verify.other-vm.example.org'), /^403 /);
  assert.match(await add('other-vm.shop.org'), /^success/);
  const start = { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'other-vm' };
  assert.match(await asMember(world, start, { other: 'operator' }), /^success/);
  assert.equal(needInstance(world.state, 'other-vm.shop.org').admin_state, 'down');
  await asRoot(world, { OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: 'lan', skein_dhcp: true });
  assert.match(await add('other-vm.internal'), /^409 /);
});

test('a member cannot inherit a boot loader that runs on the host', async () => {
  const world = await newWorld();
  const hvparams = { 'xen-pvm': { use_bootloader: true } };
  world.apply({
    type: 'cluster-set',
    time: 1,
    changes: { enabled_hypervisors: ['xen-pvm', 'kvm'], hvparams },
  });
  assert.match(await asMember(world, new_instance), /^403 .*use_bootloader/);
  assert.match(await asMember(world, { ...new_instance, hypervisor: 'kvm' }), /^success/);
});

test('the role in one project counts for nothing in another', async () => {
  const world = await newWorld();
  const roles = { other: 'admin', shop: 'viewer' } as const;
  for (const params of [{}, { project: 'other' }])
    assert.match(await asMember(world, onOwn('INSTANCE_REMOVE', params), roles), /^403 /);
  assert.match(await asMember(world, new_instance, roles), /^400 project is required/);
  assert.match(await asMember(world, { ...new_instance, project: 'other' }, roles), /^success/);
});

test('a queued job does not act on an object that has changed hands', async () => {
  const world = await newWorld();
  const wait = world.submitWith({}, delay);
  const remove_group = { OP_ID: 'OP_FIREWALL_REMOVE', firewall_name: 'own-group' };
  const jobs = [onOwn('INSTANCE_REMOVE'), remove_group].map((op) => submitAs(world, op, undefined, wait));
  await asRoot(world, onOwn('INSTANCE_SET_PROJECT', { project: 'other' }), remove_group, {
    ...remove_group,
    OP_ID: 'OP_FIREWALL_ADD',
    project: 'other',
  });
  for (const job of jobs) assert.match(await outcomeOf(world, job), /^error .*your project has no/);
});

test('errors name neither the instances of others nor the capacity of nodes', async () => {
  const world = await newWorld();
  const clash = { ...new_instance, nics: [{ ip: '10.1.0.12' }], comment: 'other-vm.example.org' };
  for (const dry_run of [true, false])
    assert.match(await asMember(world, { ...clash, dry_run }), /used by instance \(hidden\)/);
  const large = { ...new_instance, start: true, beparams: { memory: 1_000_000 } };
  assert.match(await asMember(world, large), /"no node can take this request \(memory\); ask for less/);
  await asRoot(world, { OP_ID: 'OP_PROJECT_SET_PARAMS', project_name: 'shop', quota: { instances: 1 } });
  assert.match(await asMember(world, new_instance), /quota of instances \(1 used/);
});

test('the fields of an error show a member nothing that its message hides', async () => {
  const world = await newWorld();
  const errorOf = async (op: OpInput) => {
    const job = submitAs(world, op);
    await outcomeOf(world, job);
    return world.state.get('jobs', jobKey(job))?.ops[0]?.error;
  };
  assert.deepEqual(await errorOf({ ...new_instance, start: true, beparams: { memory: 1_000_000 } }), {
    reason: 'no-capacity',
    fields: { shortages: ['memory'] },
  });
  const { id } = world.state.list('jobs').at(-1)!;
  const failure = failureOf(cannotTake('node1', 'other-vm.example.org', ['it is full']));
  assert.deepEqual(memberFailure(world.state, id, failure).error, {
    reason: 'node-unsuitable',
    fields: { node: 'node1', causes: [] },
  });
});

test("a clone does not get an administrator's exemptions, and no OS script runs", async () => {
  const world = await newWorld();
  const exempt = {
    os_name: 'noop',
    beparams: { always_failover: true },
    nics: [[0, { source_check: false, rate_in: '1mbit' }]],
  };
  await asRoot(world, modify(exempt), tagging('OP_TAGS_SET', 'skein:priority:9'));
  assert.match(await asMember(world, onOwn('INSTANCE_CLONE', { new_name: 'copy' })), /^success/);
  const { project, tags, beparams, nics } = needInstance(world.state, 'copy');
  assert.deepEqual(
    [project, tags, beparams, nics[0]!.nicparams['source_check']],
    ['shop', ['old'], {}, true],
  );
  assert.ok(!world.calls.some(({ verb }) => verb === 'os.rename'));
  for (const op of [
    onOwn('INSTANCE_REINSTALL'),
    modify({ nics: [['add', {}]] }),
    modify({ nics: [[0, { network: 'own-net' }]] }),
  ])
    assert.match(await asMember(world, op), /^403 /);
  await asRoot(world, modify({ hvparams: { kvm_extra: '-S' } }));
  assert.match(await asMember(world, onOwn('INSTANCE_CLONE', { new_name: 'again' })), /^error .*kvm_extra/);
});

test('a restored instance stays in its project, and a member gets no control tags or paths from a backup', async () => {
  const world = await newWorld();
  const found = fakeBackupAnswer('backup.find', 'gone') as StoredBackup;
  const settings = { ...found.settings, tags: ['skein:priority:9'] };
  world.backup_answers = {
    'backup.find': { ...found, settings, project: world.state.get('projects', 'shop')!.uuid },
  };
  const restore = { OP_ID: 'OP_BACKUP_RESTORE', instance_name: 'gone', target: 'vault' };
  assert.match(await asMember(world, { ...restore, new_name: 'a' }), /^success/);
  await asRoot(world, { ...restore, new_name: 'b' }, { ...restore, new_name: 'c', project: '' });
  const [a, b, c] = ['a', 'b', 'c'].map((name) => needInstance(world.state, name));
  assert.deepEqual([a!.project, a!.tags, a!.osparams], ['shop', [], {}]);
  assert.deepEqual([b!.project, b!.tags, c!.project], ['shop', settings.tags, undefined]);
});

test('an instance that a member re-creates stays in its backup schedules, and each dropped tag is named', async () => {
  const world = await newWorld();
  for (const tag of ['gold', 'revoked', 'later'])
    await asRoot(world, {
      OP_ID: 'OP_BACKUP_SCHEDULE_ADD',
      schedule_name: tag,
      target: 'vault',
      at: 'daily',
      tags: [tag],
    });
  const found = fakeBackupAnswer('backup.find', 'gone') as StoredBackup;
  const settings = { ...found.settings, tags: ['gold', 'mine', 'revoked', 'skein:priority:9'] };
  const project = world.state.get('projects', 'shop')!.uuid;
  const restore = async (new_name: string, latest_tags: readonly string[]) => {
    world.backup_answers = { 'backup.find': { ...found, settings, project, latest_tags } };
    const op = { OP_ID: 'OP_BACKUP_RESTORE', instance_name: 'gone', target: 'vault', new_name };
    const log = await asMember(world, op);
    const { tags } = needInstance(world.state, new_name);
    await asRoot(world, { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: new_name });
    return [tags, log.match(/(?<=does not get the tag )[^,]+|no backup schedule/g)];
  };
  const [latest, reserved] = [
    ['gold', 'later', 'skein:priority:9'],
    ['revoked', 'skein:priority:9'],
  ];
  assert.deepEqual(await restore('gone', latest), [['gold', 'later', 'mine'], reserved]);
  assert.deepEqual(await restore('copy', latest), [['mine'], ['gold', ...reserved]]);
  assert.deepEqual(await restore('gone', []), [['mine'], ['gold', ...reserved, 'no backup schedule']]);
});

test('a project can fill neither the queue nor the job slots', async () => {
  const world = await newWorld();
  let most = 0;
  world.onApplied(() => {
    most = Math.max(
      most,
      world.state.find('jobs', 'open').filter(({ status }) => status === 'running').length,
    );
  });
  const add = (n: number): OpInput => ({ OP_ID: 'OP_FIREWALL_ADD', firewall_name: `group${n}` });
  const jobs = Array.from({ length: 100 }, (_, n) => submitAs(world, add(n)));
  assert.throws(() => submitAs(world, add(100)), /at most 100 unfinished jobs/);
  submitAs(world, add(100), { other: 'admin' });
  assert.match(await outcomeOf(world, jobs.at(-1)!), /^success/);
  assert.equal(most, 5 + 1);
});

test('a conditional removal answers the same for every job that has not created the instance', async () => {
  const world = await newWorld();
  const answerFor = async (job) =>
    (await asMember(world, onOwn('INSTANCE_REMOVE', { skein_if_created_by: job }))).replace(
      `job ${job} `,
      'job N ',
    );
  const of_neighbor = world.state.list('jobs').at(-1).id;
  assert.match(await answerFor(of_neighbor), /job N is not known to have created it/);
  assert.equal(await answerFor(of_neighbor), await answerFor(1_000_000));
});
