/**
 * Tests which access ends when a role is revoked or an instance moves to another project, and the limits of a
 * project's tokens.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import type { Command } from '../../../../config/commands.ts';
import { accept, init, instanceAdd, refuses, stateWith } from '../../../../config/testing/fixtures.ts';
import type { FlowStream } from '../../../../mesh/flow.ts';
import { createEventLog } from '../../api/events.ts';
import { sessionServer } from '../../rapi/testing/session-server.ts';
import { visibleEvents } from '../visible-events.ts';

const time = 1;
const addProject = (name: string, uuid = name): Command => ({
  type: 'project-add',
  time,
  project: {
    name,
    uuid,
    description: '',
    quota: {},
    networks: [],
    groups: null,
    backup_targets: [],
    grants: [],
  },
});
const move = (project: string): Command => ({
  type: 'instance-project',
  time,
  uuid: 'instance-app',
  project,
});
const grant = (role: 'operator' | 'viewer' | null): Command => ({
  type: 'project-grant',
  time,
  name: 'shop',
  member: 'user:bob',
  role,
});
const setup: readonly Command[] = [
  { type: 'cluster-set', time, changes: { require_authentication: true } },
  addProject('shop'),
  addProject('bank'),
  instanceAdd('app', 'diskless', { nics: [] }),
  move('shop'),
];

const nothing = (): void => undefined;
const silent_guest: FlowStream = {
  write: () => true,
  onData: nothing,
  onDrain: nothing,
  onClose: nothing,
  pause: nothing,
  resume: nothing,
  close: nothing,
};

for (const [what, change] of Object.entries({
  'the role is revoked': grant(null),
  'the role is lowered': grant('viewer'),
  'the instance moves': move('bank'),
}))
  for (const is_open of [true, false])
    test(`a console ends if ${what} while it is ${is_open ? 'open' : 'being opened'}`, {
      timeout: 20_000,
    }, async (t) => {
      const server = await sessionServer(t, async (): Promise<FlowStream> => {
        if (!is_open) await server.propose(change);
        return silent_guest;
      });
      const bob = await server.user('bob');
      for (const command of [...setup, grant('operator')]) accept(server.state, command);
      const { socket, closed } = bob.console('app', 'serial');
      await once(socket, 'open');
      assert.ok(server.world.audited.some(({ kind, result }) => kind === 'console' && result === 'success'));
      if (is_open) await server.propose(change);
      await closed;
      assert.equal((await bob.console('app', 'serial').closed).code, 4403);
    });

test('without a leader, a member has the same roles and no more', async (t) => {
  const { state, world, user, browser } = await sessionServer(t);
  const bob = await user('bob');
  for (const command of [...setup, grant('viewer')]) accept(state, command);
  world.has_leader = false;
  assert.partialDeepStrictEqual((await bob.ask('GET /skein/v1/session')).body, {
    stale_ms: 7,
    projects: [{ name: 'shop', role: 'viewer' }],
  });
  assert.equal(await browser().status('GET /2/instances'), 401);
});

test('an event stays with the project that owned the instance at the time', () => {
  const state = stateWith(init, ...setup);
  const known = { nodes: [], instances: state.list('instances'), disks: [], jobs: [] };
  const log = createEventLog(String, known, (name) => state.get('projects', name)?.uuid);
  function seenBy(name: string): readonly string[] {
    const who = {
      state,
      token: { name, uuid: name, rights: [] },
      roles: new Map([[name, 'viewer' as const]]),
    };
    const texts: string[] = [];
    log.follow(1, (event, project) =>
      texts.push(...visibleEvents(who, event, project).map(({ text }) => text)),
    )();
    return texts;
  }
  accept(state, move('bank'));
  for (const change of state.takeChanges()) log.add(2, time, change);
  assert.deepEqual(['shop', 'bank'].map(seenBy), [['left project shop'], ['joined project bank']]);
  accept(state, { type: 'project-remove', time, name: 'shop' });
  accept(state, addProject('shop', 'another'));
  assert.deepEqual(seenBy('shop'), []);
});

test('a project has at most 20 tokens, and none from a user without the role', () => {
  const state = stateWith(init, ...setup);
  const add = (name: string, project: string, more = {}): Command => ({
    type: 'project-token-add',
    time,
    token: { name, uuid: name, secret_hash: 'a'.repeat(64), expires: null, project, role: 'viewer' },
    ...more,
  });
  for (let count = 0; count < 20; count++) accept(state, add(`t${count}`, 'shop'));
  refuses(state, add('more', 'shop'), 'full', /at most 20/);
  refuses(state, add('more', 'bank', { maker: 'bob' }), 'denied', /no longer/);
  accept(state, add('more', 'bank'));
});

test('the members of a project cannot take all consoles of a node', { timeout: 60_000 }, async (t) => {
  const server = await sessionServer(t, () => Promise.resolve(silent_guest));
  const bob = await server.user('bob');
  for (const command of [...setup, grant('operator')]) accept(server.state, command);
  for (let count = 0; count < 32; count++) await once(bob.console('app', 'serial').socket, 'open');
  assert.match((await bob.console('app', 'serial').closed).reason, /already has 32 open consoles/);
});
