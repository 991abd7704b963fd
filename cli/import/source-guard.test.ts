import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Terminal } from '../runtime/terminal.ts';
import { SourceChanged, SourceGuard } from './source-guard.ts';
import type { Argv, GuestSource, GuestState, Obstacle, SourceGuest, SourceHost } from './types.ts';

const obstacle = (name: string): Obstacle => ({
  reason: name,
  remedy: { argv: [name], undo: [name, 'my guest'] },
});

function rig(...obstacles: Obstacle[]) {
  const state = { obstacles, unknown: null as GuestState['unknown'] };
  const ran: string[] = [];
  async function run([name = '']: Argv) {
    ran.push(name);
    if (name === 'fails') throw new Error('failed');
    state.obstacles = state.obstacles.filter(({ reason }) => reason !== name);
    return '';
  }
  const host = { destination: 'root@old', run, attempt: run } as unknown as SourceHost;
  const activations = [{ argv: ['activate'], undo: ['deactivate'] }];
  const source = { state: async () => ({ ...state }), describe: async () => ({ activations }) };
  const terminal = { err: () => undefined } as unknown as Terminal;
  return { state, ran, guard: new SourceGuard(host, source as unknown as GuestSource, '1', terminal, null) };
}

test('nothing is changed on the source if one obstacle has no remedy', async () => {
  const { guard, ran } = rig(obstacle('autostart'), { reason: 'suspended', remedy: null });
  await assert.rejects(guard.shutDown(), /suspended/);
  await assert.rejects(guard.hold(), /autostart; suspended/);
  assert.deepEqual(ran, []);
});

test('the undo commands include a change that failed midway, and list the last change first', async () => {
  const { guard } = rig(obstacle('ha'), obstacle('fails'), obstacle('later'));
  await assert.rejects(guard.shutDown(), /failed/);
  assert.deepEqual(
    guard.undo,
    ['fails', 'ha'].map((name) => `ssh root@old '${name} '\\''my guest'\\'''`),
  );
});

test('a guest that starts during the copy, or whose state becomes unknown, ends the import', async (t) => {
  const { guard, ran, state } = rig(obstacle('running'));
  await guard.shutDown();
  const guest = await guard.hold();
  await guard.needUnchanged(guest);
  state.unknown = 'no answer';
  await assert.rejects(guard.needUnchanged(guest), /no longer known/);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const failure = Promise.withResolvers();
  using _watch = guard.watch(failure.resolve);
  state.obstacles = [obstacle('running')];
  t.mock.timers.runAll();
  assert((await failure.promise) instanceof SourceChanged);
  await guard.release();
  assert.deepEqual(ran, ['running', 'activate', 'deactivate']);
});

test('an import is rolled back only while the source has all disks of the guest', async () => {
  const guestWith = (...sizes: number[]) =>
    ({ content: { disks: sizes.map((size_bytes) => ({ size_bytes })) } }) as unknown as SourceGuest;
  const verdict = async (describe: GuestSource['describe']) => {
    const guard = new SourceGuard({} as SourceHost, { describe } as GuestSource, '1', {} as Terminal, null);
    return (await guard.permitRollback(guestWith(8, 4))).kind;
  };
  assert.equal(await verdict(async () => guestWith(8, 6)), 'permit');
  assert.equal(await verdict(async () => guestWith(8)), 'refusal');
  assert.equal(await verdict(() => Promise.reject(new Error('no route to host'))), 'refusal');
});

test('the undo commands run in reverse, and skip a change that someone else has undone', async () => {
  const { guard, ran, state } = rig(obstacle('autostart'), obstacle('ha'), obstacle('running'));
  await guard.shutDown();
  state.obstacles = [obstacle('running')];
  await guard.restore();
  assert.deepEqual([ran.slice(3), guard.undo], [['ha', 'autostart'], []]);
});

test('the undo command of a shutdown that has not taken effect stays listed', async () => {
  const { guard, ran } = rig(obstacle('autostart'), obstacle('fails'));
  await assert.rejects(guard.shutDown(), /failed/);
  await guard.restore();
  assert.deepEqual(ran, ['autostart', 'fails', 'autostart']);
  assert.match(guard.undo.join('\n'), /^ssh root@old 'fails .*$/);
});
