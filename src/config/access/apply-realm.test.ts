import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { accept, init, stateWith } from '../testing/fixtures.ts';

const version = { uuid: 'corp', revision: 0 };
const settings = {
  type: 'ldap',
  url: 'ldaps://127.0.0.1',
  bind_dn: '',
  base_dn: 'dc=org',
  user_filter: '(uid={name})',
  group_filter: '(member={dn})',
} as const;
const realm = { ...version, name: 'corp', settings, secret: null, ca: '', valid_s: 60 };
const user = {
  id: 'a'.repeat(64),
  realm: 'corp',
  subject: 'one',
  login: 'ann',
  groups: ['cn=ops'],
  confirmed_at: 5,
  refresh_token: null,
};
const login = {
  type: 'external-login',
  time: 5,
  version,
  user,
  session: { id: 'b'.repeat(64), expires: 99 },
} as const;
const toLevel = (feature_level: number): Command => ({
  type: 'cluster-set',
  time: 1,
  changes: { feature_level },
});
const withRealm = (...more: Command[]) =>
  stateWith(
    init,
    toLevel(4),
    { type: 'realm-add', time: 1, realm },
    { type: 'realm-grant', time: 1, name: 'corp', group: 'cn=ops', rights: ['*:read'] },
    ...more,
  );

test('a login without a granted group, or with outdated settings, leaves no state', () => {
  const state = withRealm();
  assert.throws(
    () => accept(state, { ...login, user: { ...user, groups: ['cn=guests'] } }),
    /none of the groups/,
  );
  accept(state, { type: 'realm-set', time: 2, realm });
  assert.throws(() => accept(state, login), /has just changed/);
  assert.equal(state.count('external_users') + state.count('sessions'), 0);
});

test('a late check neither replaces a newer one nor brings a user back', () => {
  const check = {
    type: 'external-check',
    time: 6,
    version,
    user: { ...user, groups: [] },
    replaces: 5,
  } as const;
  const state = withRealm(login, { ...check, replaces: 4 });
  assert.equal(state.count('sessions'), 1);
  accept(state, check);
  accept(state, { ...check, user });
  assert.equal(state.count('external_users') + state.count('sessions'), 0);
});

test('a token cannot get a right that its owner has just lost', () => {
  const token = { name: 'ci', uuid: 'ci', secret_hash: 'c'.repeat(64), rights: ['*:*'], expires: null };
  assert.throws(
    () => withRealm(login, { type: 'api-token-add', time: 6, token, owner: user.id }),
    /no longer has/,
  );
});

test('a realm blocks a downgrade, and its removal leaves nothing', () => {
  assert.throws(() => withRealm(login, toLevel(3)), /realms/);
  assert.equal(
    withRealm(login, { type: 'realm-remove', time: 6, name: 'corp' }, toLevel(3)).count('sessions'),
    0,
  );
});

test('newer settings need level 5, and block a downgrade', () => {
  for (const newer of [{ groups_attribute: 'memberOf' }, { group_filter: '(memberUid={name})' }]) {
    const set = {
      type: 'realm-set',
      time: 2,
      realm: { ...realm, settings: { ...settings, ...newer } },
    } as const;
    assert.throws(() => withRealm(set), /needs feature level 5/);
    assert.throws(() => withRealm({ ...set, type: 'realm-add' }), /needs feature level 5/);
    assert.throws(() => withRealm(toLevel(5), set, toLevel(4)), /change realm corp first/);
  }
});

test('a name in another alphabet needs level 5, and a downgrade keeps its user', () => {
  const named = { ...login, user: { ...user, shown_login: 'оля' } };
  assert.throws(() => withRealm(named), /needs feature level 5/);
  assert.deepEqual(withRealm(toLevel(5), named, toLevel(4)).get('external_users', user.id), user);
});
