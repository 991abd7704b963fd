/** The forms for projects and storage pools do what the commands that they show do. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startFakeAgent } from '../../cli/testing/fake-agent.ts';
import type { Op } from '../../ui/actions/action.ts';
import { addSchedule, pruneBackups } from '../../ui/backups/schedule-actions.ts';
import { addSecurityGroup } from '../../ui/firewall/actions.ts';
import { addImage } from '../../ui/images/actions.ts';
import { addDiskAction, moveDiskAction } from '../../ui/instances/hardware-actions.ts';
import * as projects from '../../ui/projects/actions.ts';
import { addPool, removePool } from '../../ui/storage/actions.ts';
import { assertEquivalent } from './equivalence.ts';

const agent = await startFakeAgent();
after(() => agent.close());
agent.handle('status', () => ({ name: 'n1' }));

const shop = {
  name: 'shop',
  description: "Bob's shop",
  quota: { vcpus: 32, memory: 1536, disk: 0, addresses: 0 },
  networks: ['dmz', 'lan'],
  groups: ['rack1'],
  pools: { fast: 2048, bulk: null, 'default-dir': 0 },
  backup_targets: ['vault'],
  backup_limits: { schedules: 0, runs_per_day: 2, min_keep: 3, max_keep: 9 },
};

/** The CLI lets its own node download an image. */
const withoutNode = ({ node_name: _, ...op }: Op): object => op;

for (const action of [
  projects.addProject(shop),
  projects.editProject(shop, projects.blank_project),
  projects.removeProject('shop'),
  addPool({ name: 'bulk', kind: 'vg', location: 'hdd', nodes: ['n1', 'n2'] }),
  removePool('bulk'),
  addDiskAction('web1', 1024, 'bulk'),
  moveDiskAction('web1', { index: 0, uuid: 'disk-uuid' }, 'bulk'),
  projects.grantRole('shop', 'group:staff:cn=web shop,dc=test', 'admin'),
  projects.revokeRole('shop', 'user:bob'),
  projects.assignInstance('web1', 'shop'),
  projects.assignInstance('web1', ''),
  addSecurityGroup({ name: 'web', description: '', allow: [], drop: [] }, 'shop'),
  addSchedule('nightly', { project: 'shop', target: 'vault', at: '02:30', timezone: 'UTC', all: true }),
  pruneBackups('web1', { target: 'vault', timezone: 'UTC', keep_last: 2 }),
  addImage('base', 'https://images.example.org/base.qcow2', '', 'shop'),
])
  test(`skein ${action.commands[0]!.join(' ')}`, () => assertEquivalent(agent, action, withoutNode));

test('an edit sends only the limits that have changed', () => {
  assert.deepEqual(projects.editProject(shop, shop).jobs, []);
  assert.deepEqual(projects.editProject(shop, { ...shop, quota: { vcpus: 8, disk: 0, addresses: 0 } }).jobs, [
    [{ OP_ID: 'OP_PROJECT_SET_PARAMS', project_name: 'shop', quota: { vcpus: 8, memory: null } }],
  ]);
});
