/**
 * Test scenarios for jobs on projects (tenants) and at the limit of their quota. resume.test.ts interrupts
 * each of them at every step.
 */
import assert from 'node:assert/strict';
import { projectUsage } from '../../config/projects/usage.ts';
import { assign, bob, projectAdd, projectSet, require_login } from '../../config/testing/projects.ts';
import type { FakeWorld } from './fake-world.ts';
import { create, type Scenario, web } from './scenario.ts';

const project_name = 'shop';
const shop = (w: FakeWorld) => w.state.get('projects', project_name);

function addShop(w: FakeWorld): void {
  for (const command of [require_login, bob, projectAdd(project_name)]) w.apply(command);
}

/** Sets up a project whose quota allows exactly one more disk of the size that `web` has. */
function nearlyFull(w: FakeWorld): void {
  addShop(w);
  w.apply(assign(w.addInstance('web', { up: false }), project_name));
  w.apply(projectSet(project_name, { quota: { disk: 2 * projectUsage(w.state, project_name).disk } }));
}
const isFull = (w: FakeWorld): void =>
  assert.equal(projectUsage(w.state, project_name).disk, shop(w)?.quota.disk);

export const project_scenarios: readonly Scenario[] = [
  {
    name: 'add a project',
    op: { OP_ID: 'OP_PROJECT_ADD', project_name, quota: { vcpus: 4, disk: null } },
    prepare: (w) => w.apply(require_login),
    check: (w) => assert.deepEqual(shop(w)?.quota, { vcpus: 4 }),
  },
  {
    name: 'modify a project',
    op: { OP_ID: 'OP_PROJECT_SET_PARAMS', project_name, quota: { vcpus: 0, disk: null } },
    prepare: nearlyFull,
    check: (w) => assert.deepEqual(shop(w)?.quota, { vcpus: 0 }),
  },
  {
    name: 'grant a role in a project',
    op: { OP_ID: 'OP_PROJECT_GRANT', project_name, member: 'user:bob', role: 'admin' },
    prepare: addShop,
    check: (w) => assert.deepEqual(shop(w)?.grants, [{ member: 'user:bob', role: 'admin' }]),
  },
  {
    name: 'remove a project',
    op: { OP_ID: 'OP_PROJECT_REMOVE', project_name },
    prepare: addShop,
    check: (w) => assert.equal(shop(w), undefined),
  },
  {
    name: 'take an instance out of its project',
    op: { OP_ID: 'OP_INSTANCE_SET_PROJECT', instance_name: 'web', project: '' },
    prepare: nearlyFull,
    check: (w) => assert.equal(web(w)!.project, undefined),
  },
  {
    name: 'create an instance in a project',
    op: { ...create, nics: [], project: project_name },
    prepare: addShop,
    check: (w) => assert.equal(web(w)?.project, project_name),
  },
  {
    name: 'add the last disk that a project may have',
    op: { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', disks: [['add', -1, { size: 128 }]] },
    prepare: nearlyFull,
    check: isFull,
  },
  {
    name: 'clone to another node with the last disk space of a project',
    op: { OP_ID: 'OP_INSTANCE_CLONE', instance_name: 'web', new_name: 'copy', pnode: 'n2' },
    prepare: nearlyFull,
    check: isFull,
  },
];
