import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import type { Nic } from '../model.ts';
import {
  accept,
  group,
  instanceAdd,
  refuses,
  running,
  secret_hash,
  step,
  now as time,
} from '../testing/fixtures.ts';
import {
  clusterSet,
  connect,
  groupAdd,
  guestAdd,
  level4With,
  networkAdd,
  networkSet,
  nic,
} from '../testing/guest-networks.ts';
import { assign, bob, projectAdd, projectSet, require_login } from '../testing/projects.ts';
import { projectUsage } from './usage.ts';

const uuid = 'instance-web';
const rack = {
  uuid: 'rack',
  name: 'rack',
  tags: [],
  alloc_policy: 'preferred',
  ndparams: {},
  diskparams: {},
} as const;
const withShop = (...more: readonly Command[]) =>
  level4With(
    require_login,
    networkAdd('lan'),
    connect('lan'),
    projectAdd('shop', { networks: ['lan'] }),
    projectAdd('blog'),
    ...more,
  );
const web = instanceAdd('web', 'sharedfile', { project: 'shop' });
const setNics = (...nics: readonly Nic[]): Command => ({ type: 'instance-nics', time, uuid, nics });
const join = (firewall: string): Command => setNics(nic({ source_check: true, firewall }, 'lan', 'pool'));
const grow = (size: number) =>
  ({ type: 'disk-grow', time, uuid, if_epoch: 1, disk: 'disk-web', size }) as const;
const trusting = (name: string): readonly string[] => [`in any from group:${name}`];

function ownGroup(project: string, name: string, allow: readonly string[] = []): Command {
  return {
    type: 'security-group-add',
    time,
    group: { uuid: name, name, project, description: '', allow, drop: [] },
  };
}

function isoAdd(project: string): Command {
  const file = { source: '', sha256: secret_hash, file_bytes: 2 ** 20 + 1, disk_bytes: 1, nodes: [] };
  return { type: 'image-add', time, image: { uuid: 'iso', name: 'setup', project, format: 'iso', ...file } };
}

test('a project needs authentication and feature level 4, and objects need their project', () => {
  refuses(level4With(), projectAdd('shop'), 'invalid', /--require-authentication yes/);
  for (const command of [web, isoAdd('shop'), ownGroup('shop', 'db')]) {
    refuses(level4With(), command, 'not-found', /no project "shop"/);
    refuses(withShop(command), { type: 'project-remove', time, name: 'shop' }, 'in-use', /still owns/);
  }
  refuses(withShop(), clusterSet({ require_authentication: false }), 'in-use', /while a project exists/);
  refuses(withShop(), clusterSet({ feature_level: 3 }), 'in-use', /does not support projects/);
});

test('defaults of the cluster and images count, and a measured size is never refused', () => {
  const state = withShop(web, projectSet('shop', { quota: { vcpus: 1, disk: 1025 } }));
  const { beparams } = state.list('cluster')[0]!;
  refuses(
    state,
    clusterSet({ beparams: { ...beparams, vcpus: 3 } }),
    'over-quota',
    /vCPUs \(1 used, 2 more requested, limit 1\)/,
  );
  refuses(state, isoAdd('shop'), 'over-quota', /2 MiB more/);
  refuses(state, grow(1026), 'over-quota', /1024 MiB used/);
  accept(state, { ...grow(1026), measured: true });
  const disks = [{ ...web.disks[0]!, uuid: 'rounded', logical_id: ['loop', '/rounded'], size: 1028 }];
  accept(state, {
    type: 'instance-disks',
    time,
    uuid,
    if_epoch: 1,
    disk_template: 'sharedfile',
    disks,
    live: true,
  });
  assert.equal(projectUsage(state, 'shop').disk, 1028);
});

test('a rollback is exempt, but a step that shares its entry is not', () => {
  const state = withShop(
    web,
    projectSet('shop', { quota: { disk: 0 } }),
    ...running.filter(({ type }) => /^(job|op)-/.test(type)),
  );
  const end = (at: number, status: 'done' | 'undone', command: Command): Command => ({
    type: 'step-end',
    time,
    job: 1,
    op: 0,
    step: at,
    begin: step(1, at),
    status,
    result: null,
    commands: [command],
  });
  const batch = (...commands: readonly Command[]): Command => ({ type: 'batch', time, commands });
  refuses(
    state,
    batch(end(0, 'undone', grow(2000)), end(1, 'done', grow(2001))),
    'over-quota',
    /2000 MiB used, 1 MiB more/,
  );
  accept(state, batch(end(0, 'undone', grow(2000))));
});

test('a disk that a guest keeps until it stops still counts, and stays in the project', () => {
  const state = withShop(web, {
    type: 'devices-retire',
    time,
    uuid,
    if_epoch: 1,
    disks: [{ uuid: 'disk-web', keep: true }],
    nics: [],
  });
  assert.equal(projectUsage(state, 'shop').disk, 1024);
  refuses(state, assign(uuid, 'blog'), 'in-use', /restart it first/);
  accept(state, { type: 'devices-release', time, uuid });
  assert.equal(projectUsage(state, 'shop').disk, 1024);
});

test('a new NIC needs a network of the project and a source check, but an old one may stay', () => {
  const old = nic({ source_check: true }, 'lan');
  const state = withShop(web, setNics(old));
  refuses(state, setNics(nic({ source_check: true })), 'denied', /network of project shop, which has lan/);
  refuses(state, setNics({ ...old, nicparams: {} }), 'denied', /needs a source check/);
  accept(state, projectSet('shop', { networks: [] }));
  accept(state, setNics({ ...old, name: 'front' }));
});

test('security groups give no access across projects, in whichever order they are set up', () => {
  const state = withShop(
    web,
    groupAdd('open'),
    groupAdd('admin', trusting('admin')),
    ownGroup('blog', 'theirs'),
    ownGroup('shop', 'ours', trusting('ours')),
    join('open+ours'),
  );
  for (const command of [
    join('theirs'),
    ownGroup('shop', 'db', trusting('theirs')),
    groupAdd('db', trusting('theirs')),
    guestAdd('db', nic({ firewall: 'ours' })),
    networkSet('lan', { changes: { firewall: ['ours'] } }),
    assign(uuid, null),
  ])
    refuses(state, command, 'denied', /only be used within its own project/);
  refuses(state, join('admin'), 'denied', /rules trust its members/);
  refuses(state, groupAdd('db', trusting('open')), 'denied', /has joined it/);
  refuses(state, ownGroup('blog', 'db', trusting('open')), 'denied', /any project may join it/);
  accept(state, ownGroup('blog', 'db', trusting('admin')));
});

test('an instance joins a project only if its networks, node group and ISO fit', () => {
  const state = withShop(guestAdd('web', nic({}, 'lan')), isoAdd('shop'), {
    type: 'group-add',
    time,
    group: rack,
  });
  refuses(state, assign(uuid, 'shop'), 'invalid', /would block its traffic/);
  accept(state, setNics(nic({}, 'lan', 'pool')));
  refuses(state, assign(uuid, 'blog'), 'denied', /which has none/);
  accept(state, assign(uuid, 'shop'));
  assert.deepEqual(state.get('instances', uuid)?.nics[0]?.nicparams, { source_check: true });
  accept(state, {
    type: 'instance-set',
    time,
    uuid,
    if_epoch: null,
    changes: { osparams: { 'os-iso': 'setup' } },
  });
  refuses(state, assign(uuid, 'blog'), 'denied', /image setup/);
  accept(state, projectSet('blog', { groups: ['rack'] }));
  refuses(state, assign(uuid, 'blog'), 'denied', /outside the node groups/);
});

test('what is removed leaves its projects, so a later object of that name gains nothing', () => {
  const target = { name: 'vault', kind: 'shared', location: '/vault', node: null, timeout_s: 60 } as const;
  const state = withShop(
    bob,
    networkAdd('old'),
    { type: 'group-add', time, group: rack },
    { type: 'backup-target-add', time, target },
    { type: 'project-grant', time, name: 'blog', member: 'user:bob', role: 'admin' },
    projectSet('blog', { networks: ['old'], groups: ['rack'], backup_targets: ['vault'] }),
  );
  refuses(
    state,
    { type: 'group-remove', time, uuid: 'rack' },
    'in-use',
    /only one that project blog may use/,
  );
  accept(state, projectSet('blog', { groups: ['rack', group.uuid] }));
  accept(state, { type: 'group-remove', time, uuid: 'rack' });
  accept(state, { type: 'network-remove', time, uuid: 'old' });
  accept(state, { type: 'backup-target-remove', time, name: 'vault' });
  accept(state, { type: 'user-remove', time, name: 'bob' });
  const { networks, groups, backup_targets, grants } = state.get('projects', 'blog')!;
  assert.deepEqual([networks, groups, backup_targets, grants], [[], [group.uuid], [], []]);
});
