import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { projectAdd, require_login } from '../../../../config/testing/projects.ts';
import { withInfo } from '../../../../errors/error-info.ts';
import { releasedInfo } from '../../../../errors/released-messages.ts';
import { createFakeWorld, type FakeWorld } from '../../../../ops/testing/fake-world.ts';
import { lead, runOp } from '../../../../ops/testing/harness.ts';
import { addProd } from '../../../../ops/testing/standby-scenarios.ts';
import type { SiteWorld } from '../types.ts';
import { compare_call, type Needs } from './compare-types.ts';
import { differencesFrom } from './differences.ts';
import { answerCompare, compareWith } from './exchange-needs.ts';

const none: Needs = { networks: [], groups: [], projects: [], schedules: [] };

/** Each version differs from the others in every kind of object. */
const needs = (version: number): Needs => ({
  networks: [
    {
      name: 'office',
      network: '10.1.0.0/24',
      gateway: '10.1.0.1',
      network6: null,
      gateway6: null,
      overlay: true,
      reserved: [],
      services: { firewall: ['base'], mtu: 1_400 + version },
    },
  ],
  groups: [
    { name: 'app', project: 'shop', allow: [`in tcp ${version} from group:db`], drop: [] },
    { name: 'db', project: 'shop', allow: ['in any from group:app'], drop: [] },
    { name: 'base', project: null, allow: [], drop: ['out tcp 25'] },
  ],
  projects: [{ name: 'shop', quota: version === 1 ? { vcpus: 4 } : { memory: 64 }, networks: ['office'] }],
  schedules: [
    {
      name: 'nightly',
      target: 'nas',
      cron: '0 2 * * *',
      timezone: 'UTC',
      tags: [],
      groups: [],
      keep: { last: version, daily: 0, weekly: 0, monthly: 0 },
      parallel: 1,
      paused: false,
    },
  ],
});

function world(t: TestContext): FakeWorld {
  const w = createFakeWorld();
  addProd(w);
  w.apply(require_login);
  const target = { name: 'nas', kind: 'shared', location: '/srv/nas', node: null, timeout_s: 60 } as const;
  w.apply({ type: 'backup-target-add', time: 1, target });
  t.after(lead(w, 1).stop);
  return w;
}

/** Runs the opcodes that copy the wanted objects, and resolves with the remaining differences. */
async function copy(w: FakeWorld, wanted: Needs, networks = {}): Promise<readonly string[]> {
  const differences = () => differencesFrom(w.state, { networks }, wanted);
  const steps = differences().flatMap((each) => each.copy);
  for (const { op } of steps.sort((a, b) => a.stage - b.stage)) assert.equal(await runOp(w, op), null);
  return differences().map(({ name, fields }) => `${name}: ${fields}`);
}

test('a copy creates what is missing, and changes what differs', async (t) => {
  const w = world(t);
  for (const version of [1, 2]) assert.deepEqual(await copy(w, needs(version)), []);
  assert.deepEqual(w.state.get('projects', 'shop')!.quota, { memory: 64 });
});

test('a copy removes and restores a default route, unless the other site says nothing about it', async (t) => {
  const w = world(t);
  const removedAfter = async (given: Partial<Needs['networks'][number]>) => {
    const networks = [{ ...needs(1).networks[0]!, services: {}, ...given }];
    assert.deepEqual(await copy(w, compare_call.params.parse({ needs: { ...none, networks } }).needs), []);
    return w.state.list('networks')[0]!.no_route;
  };
  assert.deepEqual(await removedAfter({ no_route: ['gateway'] }), ['gateway']);
  assert.deepEqual(await removedAfter({}), ['gateway']);
  assert.equal(await removedAfter({ no_route: [] }), undefined);
  assert.equal(await removedAfter({ no_route: [], gateway: '10.1.0.9' }), undefined);
  assert.deepEqual(await removedAfter({ no_route: ['gateway'] }), ['gateway']);
});

test('a copy gives a project the mapped network, and leaves that as it is', async (t) => {
  const w = world(t);
  await runOp(w, {
    OP_ID: 'OP_NETWORK_ADD',
    network_name: 'spare',
    network: '10.1.0.0/24',
    skein_overlay: true,
  });
  assert.deepEqual(await copy(w, needs(1), { office: 'spare' }), ['office: firewall,mtu']);
  assert.deepEqual(
    w.state.get('projects', 'shop')!.networks,
    w.state.list('networks').map(({ uuid }) => uuid),
  );
});

test("a copy changes neither another project's group nor the retention of this site's own backups", async (t) => {
  const w = world(t);
  w.addInstance('local');
  w.apply(projectAdd('blog'));
  await runOp(w, { OP_ID: 'OP_FIREWALL_ADD', firewall_name: 'base', project: 'blog' });
  assert.deepEqual(await copy(w, { ...none, groups: needs(1).groups.slice(2) }), ['base: project,drop']);
  assert.deepEqual(await copy(w, { ...none, schedules: needs(9).schedules }), ['nightly: paused']);
  assert.deepEqual(await copy(w, { ...none, schedules: needs(1).schedules }), ['nightly: keep,paused']);
});

test('the other site learns no values, and cannot add a parameter to an opcode', async (t) => {
  const w = world(t);
  await copy(w, needs(1));
  const extra = { OP_ID: 'OP_PROJECT_GRANT', grants: [] };
  const sent = Object.entries(needs(2)).map(([kind, all]) => [
    kind,
    all.map((each) => ({ ...each, ...extra })),
  ]);
  const params = compare_call.params.parse({ needs: Object.fromEntries(sent) });
  assert.deepEqual(params.needs, needs(2));
  const answer = await answerCompare(
    { state: w.state } as unknown as SiteWorld,
    w.state.get('sites', 'prod')!,
    params,
  );
  assert.deepEqual(answer.needs, none);
  assert.deepEqual(answer.differences[0], {
    kind: 'network',
    name: 'office',
    state: 'different',
    fields: ['mtu'],
  });
});

test('a site of an earlier release is named as such', async (t) => {
  const { state } = world(t);
  const ask = () =>
    Promise.reject(
      withInfo(
        new Error('site prod answered: there is no call "compare"'),
        releasedInfo('there is no call "compare"'),
      ),
    );
  const { error } = await compareWith(
    { state, sites: { ask } } as unknown as SiteWorld,
    state.get('sites', 'prod')!,
  );
  assert.match(error!, /runs an earlier release/);
});
