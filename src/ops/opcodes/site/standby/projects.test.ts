import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { OpInput } from '../../../../config/model.ts';
import { guestSettings } from '../../../../config/sites/guest-settings.ts';
import { assign, projectAdd, projectSet, require_login } from '../../../../config/testing/projects.ts';
import { member_ops } from '../../../members/member-ops.ts';
import { fakeBackupAnswer } from '../../../testing/fake-backups.ts';
import { createFakeWorld, type FakeWorld, type Hooks } from '../../../testing/fake-world.ts';
import { lead, runOp, settle } from '../../../testing/harness.ts';
import { web } from '../../../testing/scenario.ts';
import {
  addProd,
  deliver,
  pointNumber,
  receive,
  rehearse,
  replicaOf,
  sent_nic,
  sentDisk,
} from '../../../testing/standby-scenarios.ts';
import type { StoredBackup } from '../../../verbs/backup-verbs.ts';

const promote = { OP_ID: 'OP_SITE_PROMOTE', site_name: 'prod', ignore_peer: true };

async function world(t: TestContext, hooks: Hooks = {}): Promise<FakeWorld> {
  const w = createFakeWorld();
  addProd(w);
  t.after(lead(w, 1, hooks).stop);
  await runOp(w, {
    OP_ID: 'OP_NETWORK_ADD',
    network_name: 'office',
    network: '10.1.0.0/29',
    skein_overlay: true,
  });
  const networks = w.state.list('networks').map(({ uuid }) => uuid);
  for (const command of [require_login, projectAdd('shop', { networks }), projectAdd('blog', { networks })])
    w.apply(command);
  return w;
}

/** Delivers recovery point `n`. Each point has more vCPUs and a larger disk than the previous one. */
function send(w: FakeWorld, n: number, groups: readonly string[] = [], network = 'office'): void {
  const guest = {
    hvparams: {},
    beparams: { vcpus: n },
    project: 'shop',
    nics: [{ link: '', groups, source_check: true }],
  };
  deliver(
    w,
    n,
    {
      disks: [{ ...sentDisk(1, 16 * n), uuid: 'disk' }],
      nics: [{ ...sent_nic, network, ips: ['10.1.0.2'] }],
    },
    { guest },
  );
}

test('no quota keeps a standby from being created, updated, rehearsed, rebuilt or promoted', async (t) => {
  const w = await world(t);
  w.apply(projectSet('shop', { quota: { instances: 0, vcpus: 0, memory: 0, disk: 0, addresses: 0 } }));
  for (const n of [1, 2]) {
    send(w, n);
    assert.equal(await runOp(w, receive), pointNumber(n));
  }
  assert.partialDeepStrictEqual(await runOp(w, rehearse), [{ name: 'web' }]);

  await runOp(w, { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' });
  assert.equal(await runOp(w, promote), null);
  assert.deepEqual([web(w)!.project, web(w)!.admin_state], ['shop', 'up']);
  const grow = { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'web', disk: 0, amount: 8 };
  assert.match(String(await runOp(w, grow)), /would exceed its quota/);
});

test('at feature level 4 a quota applies to a standby, as it does on a host of the earlier release', async (t) => {
  const w = await world(t);
  w.apply(projectSet('shop', { quota: { instances: 0 } }));
  w.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 4 } });
  send(w, 1);
  assert.match(String(await runOp(w, receive)), /would exceed its quota/);
});

function submitAs(w: FakeWorld, project: string, op: OpInput): number {
  const jobs = [{ ops: [op], priority: 0, depends: [], reason: [], project: `project-${project}` }];
  return (
    w.apply({ type: 'job-submit', time: 1, request_id: `member-${w.state.index}`, jobs }) as number[]
  )[0]!;
}

/** Resolves to the status and the result. */
async function runAs(w: FakeWorld, project: string, op: OpInput): Promise<string> {
  const job = submitAs(w, project, op);
  await settle(w, () => w.job(job).end_timestamp !== null);
  return `${w.job(job).status} ${w.job(job).ops[0]!.result}`;
}

const create = (instance_name: string, more: object = {}): OpInput => ({
  OP_ID: 'OP_INSTANCE_CREATE',
  mode: 'create',
  disk_template: 'sharedfile',
  no_install: true,
  start: false,
  instance_name,
  project: 'blog',
  disks: [{ size: 8 }],
  nics: [],
  ...more,
});
const addGroup = (w: FakeWorld, firewall_name: string, more: object = {}): Promise<unknown> =>
  runOp(w, { OP_ID: 'OP_FIREWALL_ADD', firewall_name, ...more });

function groups(w: FakeWorld): readonly unknown[] {
  const { firewall, missing_firewall } = web(w)!.nics[0]!.nicparams;
  return [firewall, missing_firewall];
}

async function withStandby(t: TestContext, hooks: Hooks = {}): Promise<FakeWorld> {
  const w = await world(t, hooks);
  send(w, 1);
  assert.equal(await runOp(w, receive), pointNumber(1));
  return w;
}

test('a member can neither change, remove nor copy a standby', async (t) => {
  const w = await withStandby(t);
  const { serial_no } = web(w)!;
  const ops = {
    INSTANCE_REMOVE: {},
    INSTANCE_SHUTDOWN: {},
    INSTANCE_EJECT: {},
    INSTANCE_SET_PARAMS: { beparams: { vcpus: 2 } },
    INSTANCE_CLONE: { new_name: 'copy' },
    BACKUP_CREATE: { target: 'vault' },
  };
  for (const [id, params] of Object.entries(ops)) {
    assert.ok(member_ops.has(`OP_${id}`));
    assert.match(
      await runAs(w, 'shop', { OP_ID: `OP_${id}`, instance_name: 'web', ...params }),
      /is a standby/,
    );
  }
  assert.match(
    await runAs(w, 'shop', { OP_ID: 'OP_TAGS_SET', kind: 'instance', name: 'web', tags: ['a'] }),
    /is a standby/,
  );
  const deletion = {
    OP_ID: 'OP_BACKUP_DELETE',
    instance_name: 'web',
    target: 'vault',
    ids: [pointNumber(1)],
  };
  assert.match(await runAs(w, 'shop', deletion), /your project has no backup target/);
  assert.equal(web(w)!.serial_no, serial_no);
  await runOp(w, promote);
  assert.match(await runAs(w, 'shop', { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' }), /^success/);
});

test('a rehearsal does not depend on the name of its copy, and members cannot reach the copy', async (t) => {
  const w = await withStandby(t);
  assert.match(await runAs(w, 'blog', create('rehearsal.web')), /only a cluster administrator/);
  await runOp(w, create('rehearsal.web'));
  assert.partialDeepStrictEqual(await runOp(w, { ...rehearse, keep: true }), [{ name: 'web' }]);
  const copy = w.state.list('instances').find(({ rehearsal }) => rehearsal)!;
  assert.match(
    await runAs(w, 'shop', { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: copy.name }),
    /has no instance/,
  );
  await runOp(w, { ...rehearse, clean_up: true });
  assert.deepEqual(
    w.state
      .list('instances')
      .map(({ name }) => name)
      .sort(),
    ['rehearsal.web', 'web'],
  );
});

test('the jobs of projects leave a slot for a promotion', async (t) => {
  const hang = Promise.withResolvers<void>();
  const w = await withStandby(t, {
    call: ({ verb }) => (verb === 'instance.stop' ? hang.promise : undefined),
  });
  w.apply({ type: 'cluster-set', time: 1, changes: { max_running_jobs: 2 } });
  const jobs = ['shop', 'blog'].map((project) => {
    w.apply(assign(w.addInstance(project), project));
    return submitAs(w, project, { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: project });
  });
  assert.equal(await runOp(w, promote), null);
  assert.deepEqual(
    jobs.map((job) => w.job(job).status),
    ['running', 'queued'],
  );
  hang.resolve();
});

test("a missing security group, or another project's, blocks the NIC until the right one exists", async (t) => {
  const w = await world(t);
  await addGroup(w, 'open');
  await addGroup(w, 'foreign', { project: 'blog' });
  await addGroup(w, 'closed', { allow: ['in any from group:closed'] });
  const wanted = ['absent', 'closed', 'foreign', 'open'];
  for (const n of [1, 2]) {
    send(w, n, wanted);
    assert.equal(await runOp(w, receive), pointNumber(n));
    assert.deepEqual(groups(w), ['open', 'absent+closed+foreign']);
  }
  assert.match(String(replicaOf(w).warnings), /drops all traffic.*absent, closed, foreign/);
  assert.throws(
    () => w.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 4 } }),
    /group is missing/,
  );
  assert.equal(await runOp(w, promote), null);
  assert.deepEqual(guestSettings(w.state, web(w)!).nics[0]!.groups.toSorted(), wanted);
  const modify = (fields: object) =>
    runAs(w, 'shop', {
      OP_ID: 'OP_INSTANCE_SET_PARAMS',
      instance_name: 'web',
      nics: [['modify', 0, fields]],
    });
  assert.match(await modify({ firewall: 'none' }), /^success/);
  await addGroup(w, 'absent', { project: 'shop' });
  await runOp(w, { OP_ID: 'OP_FIREWALL_SET_PARAMS', firewall_name: 'closed', allow: [] });
  assert.deepEqual(groups(w), ['absent+closed', 'foreign']);
  assert.match(await modify({ missing_firewall: 'none' }), /^success/);
  assert.deepEqual([groups(w), replicaOf(w).warnings], [['absent+closed', undefined], []]);
});

test('a network that the project cannot use here costs only the NIC', async (t) => {
  const w = await withStandby(t);
  await runOp(w, {
    OP_ID: 'OP_NETWORK_ADD',
    network_name: 'other',
    network: '10.1.0.0/24',
    skein_overlay: true,
  });
  for (const [at, network] of ['absent', 'other'].entries()) {
    send(w, at + 2, [], network);
    assert.equal(await runOp(w, receive), pointNumber(at + 2));
    assert.deepEqual(web(w)!.nics, []);
    assert.match(String(replicaOf(w).warnings), /is left out/);
  }
  await runOp(w, { OP_ID: 'OP_PROJECT_SET_PARAMS', project_name: 'shop', networks: ['other'] });
  assert.equal(await runOp(w, promote), null);
  assert.partialDeepStrictEqual(web(w)!.nics, [{ mac: sent_nic.mac, ip: '10.1.0.2' }]);
});

test('a standby is created although members have taken every address', async (t) => {
  const w = await world(t);
  const nics = Array.from({ length: 5 }, () => ({ network: 'office', ip: 'pool' }));
  assert.match(await runAs(w, 'blog', create('greedy', { nics })), /^success/);
  send(w, 1);
  assert.equal(await runOp(w, receive), pointNumber(1));
  assert.match(String(replicaOf(w).warnings), /cannot keep the address/);
});

test("only an administrator's restore of a lost cluster's instance may exceed a quota", async (t) => {
  const w = await world(t);
  w.apply({
    type: 'backup-target-add',
    time: 1,
    target: { name: 'nas', kind: 'shared', location: '/srv/nas', node: null, timeout_s: 60 },
  });
  w.apply(projectSet('shop', { quota: { instances: 0 }, backup_targets: ['nas'] }));
  const usual = fakeBackupAnswer('backup.find', 'web', 'lost') as StoredBackup;
  function restore(same_cluster: boolean, nicparams = {}): OpInput {
    const settings = { ...usual.settings, nics: [{ ...sent_nic, network: 'office', nicparams }] };
    w.backup_answers = { 'backup.find': { ...usual, settings, same_cluster, project: 'project-shop' } };
    return { OP_ID: 'OP_BACKUP_RESTORE', instance_name: 'web', new_name: 'web', target: 'nas' };
  }
  assert.match(String(await runOp(w, restore(true))), /would exceed its quota/);
  assert.match(await runAs(w, 'shop', restore(false)), /would exceed its quota/);
  assert.equal(await runOp(w, restore(false, { firewall: 'removed' })), usual.id);
  assert.deepEqual([web(w)!.project, groups(w)], ['shop', [undefined, 'removed']]);
  assert.match(String(await runOp(w, { ...restore(false), new_name: 'copy' })), /would exceed its quota/);
});

test("a member's guest does not get the memory that a standby needs", async (t) => {
  const w = await withStandby(t);
  const resize = (instance_name: string, memory: number): OpInput => ({
    OP_ID: 'OP_INSTANCE_SET_PARAMS',
    instance_name,
    beparams: { memory },
  });
  await runOp(w, resize('web', 2_000));
  for (const { uuid } of w.state.list('nodes'))
    if (uuid !== web(w)!.owner.node) w.apply({ type: 'node-set', time: 1, uuid, changes: { drained: true } });
  const refusal = /^error .*memory/;
  const running = (name: string, memory: number): OpInput =>
    create(name, { start: true, beparams: { memory } });
  await runAs(w, 'blog', create('late'));
  await runAs(w, 'blog', resize('late', 3_000));
  assert.match(await runAs(w, 'blog', { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'late' }), refusal);
  await runAs(w, 'blog', resize('late', 128));
  assert.match(await runAs(w, 'blog', running('large', 3_000)), refusal);
  assert.match(await runAs(w, 'blog', running('fitting', 1_500)), /^success/);
  assert.match(await runAs(w, 'blog', resize('fitting', 3_000)), refusal);
  assert.equal(await runOp(w, promote), null);
});
