import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isConfirmed } from '../access/external-users.ts';
import type { ExternalUser, Realm } from '../access/realm-schemas.ts';
import type { State } from '../api.ts';
import type { Command } from '../commands.ts';
import { limits } from '../limits.ts';
import {
  accept,
  init,
  nodeJoin,
  now,
  refuses,
  secret_hash,
  stateWith,
  tokenAdd,
} from '../testing/fixtures.ts';
import { validityOf } from './lifetime.ts';

const year_s = 365 * 86_400;
const toLevel = (feature_level: number): Command => ({
  type: 'cluster-set',
  time: now,
  changes: { feature_level },
});
const user = { name: 'alice', uuid: 'u', password_hash: 'hash', rights: ['*:*'], totp: null };
const addUser: Command = { type: 'user-add', time: now, user };
const addToken = (time: number): Command => ({
  type: 'api-token-add',
  time,
  token: { name: 'ci', uuid: 'u', secret_hash, rights: ['*:*'], expires: time + 100 },
});
const idOf = (number: number): string => String(number).padStart(64, '0');

function login(number: number, time: number, totp_step: number | null = null): Command {
  const session = { id: idOf(number), user: 'alice', file_entry: null, expires: time + 100 };
  return { type: 'session-add', time, session, proof: { password_hash: 'hash', totp_step } };
}

function count(state: State, passed_s: number, time: number = now): void {
  const counts = state.list('lifetimes').map(({ key, index }) => ({ key, index, passed_s }));
  accept(state, { type: 'lifetimes-count', time, counts });
}

const validity = (state: State, wall_s: number): string =>
  validityOf(state, 'api-token/ci', state.get('api_tokens', 'ci')!.expires!, wall_s);

test('a clock that is ahead refuses a token for a while, and only counted time ends it', () => {
  const state = stateWith(init, addToken(now));
  count(state, 99, now + year_s);
  const at = (...times: number[]) => times.map((time) => validity(state, time));
  assert.deepEqual(at(now + year_s, now - year_s, now - 60, now), ['expired', 'early', 'valid', 'valid']);
  count(state, 100);
  count(state, 50);
  assert.deepEqual(at(now - year_s, now), ['expired', 'expired']);
});

test('a late count does not end a new token of the same name', () => {
  const state = stateWith(init, addToken(now));
  const { key, index } = state.list('lifetimes')[0]!;
  accept(state, { type: 'api-token-remove', time: now, name: 'ci' });
  accept(state, addToken(now));
  accept(state, { type: 'lifetimes-count', time: now, counts: [{ key, index, passed_s: 100 }] });
  assert.equal(validity(state, now), 'valid');
});

test('sessions are removed by counted time, and a limit removes them in the order of the logins', () => {
  const state = stateWith(init, addUser, login(0, now + year_s), login(1, now), login(2, now + year_s));
  assert.equal(state.count('sessions'), 3);
  for (let number = 3; number <= limits.sessions_of_user; number += 1) accept(state, login(number, now));
  assert.deepEqual(
    [state.get('sessions', idOf(0)), state.count('sessions')],
    [undefined, limits.sessions_of_user],
  );
  count(state, 100, now - year_s);
  assert.deepEqual([state.count('sessions'), state.count('lifetimes')], [0, 0]);
});

test('a join token is refused outside of its lifetime, and forgotten a day after its end', () => {
  const state = stateWith(init, tokenAdd('t2'));
  const { lasts_s } = state.list('lifetimes')[0]!;
  refuses(state, { ...nodeJoin(2, 't2'), time: now - year_s }, 'denied', /later time than the clock shows/);
  count(state, lasts_s);
  refuses(state, nodeJoin(2, 't2'), 'denied', /has expired/);
  count(state, lasts_s + limits.token_memory_s);
  assert.equal(state.count('tokens'), 0);
});

test('a suspension that was set under a fast clock is removed when its length has passed', () => {
  const time = now + year_s;
  const add = ['ganeti:watcher:autorepair:suspend', `ganeti:watcher:autorepair:suspend:${time + 60}`];
  const state = stateWith(init, { type: 'tags', time, kind: 'cluster', uuid: '', add, remove: [] });
  count(state, 59);
  assert.deepEqual(state.list('cluster')[0]!.tags, add);
  count(state, 60);
  assert.deepEqual(state.list('cluster')[0]!.tags, add.slice(0, 1));
});

test('a token from level 4 survives an upgrade under a fast clock, and a downgrade drops the lifetimes', () => {
  const state = stateWith(init, toLevel(4), addToken(now));
  assert.equal(state.count('lifetimes'), 0);
  accept(state, toLevel(5));
  count(state, 0, now + year_s);
  assert.deepEqual([validity(state, now), validity(state, now - year_s)], ['valid', 'early']);
  accept(state, toLevel(4));
  assert.equal(state.count('lifetimes'), 0);
});

test('a one-time code from a fast clock locks nobody out, and no code is accepted twice', () => {
  const state = stateWith(init, { ...addUser, user: { ...user, totp: { secret: 's', step: 4 } } });
  const ahead = year_s / 30;
  for (const step of [5, ahead, ahead + 1, 7, 8]) accept(state, login(step, now, step));
  for (const step of [5, 7, 8, ahead, ahead + 1])
    refuses(state, login(0, now, step), 'denied', /already used/);
  accept(state, toLevel(4));
  assert.deepEqual(state.get('users', 'alice')!.totp, { secret: 's', step: ahead + 1 });
});

test('a confirmation by an identity provider does not count before its time', () => {
  const realms = { get: () => ({ valid_s: 900 }) as Realm };
  const confirmed = { realm: 'r', confirmed_at: now } as ExternalUser;
  assert.deepEqual(
    [now - year_s, now, now + 900].map((time) => isConfirmed(realms, confirmed, time)),
    [false, true, false],
  );
});
