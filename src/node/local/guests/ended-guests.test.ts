import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createEndedGuests, type Exit } from './ended-guests.ts';

const exit = (changes: Partial<Exit> = {}): Exit => ({
  name: 'guest/web',
  tag: 'u-web:3',
  code: 0,
  signal: null,
  log_tail: '',
  ...changes,
});
const none = new Set<string>();

test('a guest that powered itself off, until it runs again', () => {
  const ended = createEndedGuests();
  ended.exited(exit());
  assert.deepEqual(ended.look()(none), [{ uuid: 'u-web', epoch: 3 }]);
  assert.deepEqual(ended.look()(new Set(['u-web'])), []);
  assert.deepEqual(ended.look()(none), []);
});

const others: Readonly<Record<string, Partial<Exit>>> = {
  'one that crashed': { code: 1 },
  'one that was killed': { code: null, signal: 'SIGKILL' },
  'one that got a signal and ended in order': {
    log_tail: 'qemu-system-x86_64: terminating on signal 15 from pid 1 (systemd)',
  },
  'another process': { name: 'mirror/gate' },
};
for (const [what, changes] of Object.entries(others))
  test(`not ${what}`, () => {
    const ended = createEndedGuests();
    ended.exited(exit(changes));
    assert.deepEqual(ended.look()(none), []);
  });

test('not one that was asked to', () => {
  const ended = createEndedGuests();
  ended.stopping('u-web');
  ended.exited(exit());
  assert.deepEqual(ended.look()(none), []);
  ended.exited(exit({ tag: 'u-web:4' }));
  assert.deepEqual(ended.look()(none), [{ uuid: 'u-web', epoch: 4 }], 'the next time it was its own');
});

test('one that ends while it is being listed is not forgotten', () => {
  const ended = createEndedGuests();
  const listed = ended.look();
  ended.exited(exit());
  assert.deepEqual(listed(new Set(['u-web'])), []);
  assert.deepEqual(ended.look()(none), [{ uuid: 'u-web', epoch: 3 }]);
});

const causes = (ended: ReturnType<typeof createEndedGuests>) =>
  ended
    .endings([], () => true)
    .map(({ uuid: _uuid, epoch: _epoch, ...ending }) => Object.values(ending).join(' '));

test('the ending names the signal, the status or the killer', () => {
  const killed = { code: null, signal: 'SIGKILL' };
  const cases: readonly (readonly [Partial<Exit>, string])[] = [
    [{}, 'power-off'],
    [{ code: 1 }, 'exit 1'],
    [killed, 'signal SIGKILL'],
    [{ log_tail: 'terminating on signal 15 from pid 1' }, 'signal SIGTERM'],
    [{ ...killed, killer: 'oom' }, 'out-of-memory'],
    [{ ...killed, killer: 'keeper' }, 'fencing'],
  ];
  for (const [changes, cause] of cases) {
    const ended = createEndedGuests();
    ended.exited(exit(changes));
    assert.deepEqual(causes(ended), [cause]);
  }
});

test('a panic is no shutdown by the user, and is remembered until a start succeeds', async () => {
  const ended = createEndedGuests();
  ended.poweredOff('u-web', 'panic');
  ended.exited(exit({ code: null, signal: 'SIGKILL', killer: 'keeper' }));
  assert.deepEqual(ended.look()(none), []);
  const fail = async () => {
    ended.exited(exit({ code: 1 }));
    throw new Error('no bridge');
  };
  await assert.rejects(ended.starting('u-web', fail));
  assert.deepEqual(causes(ended), ['panic']);
  await ended.starting('u-web', async () => null);
  assert.deepEqual(causes(ended), []);
});
