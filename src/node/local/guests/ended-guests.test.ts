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
