/** API methods for realms. */
import * as z from 'zod';
import { type Realm, realm as realm_schema } from '../../config/access/realm-schemas.ts';
import type { Command } from '../../config/commands.ts';
import { managesRealms } from '../access/administration.ts';
import { ApiFailure } from '../api/api-server.ts';
import { propose } from '../api/member-calls.ts';
import { clusterMethod, no_params } from '../api/method.ts';
import { readRights } from '../api/methods/user-methods.ts';
import { readState } from '../api/read-state.ts';
import type { Member } from '../member-types.ts';

export type RealmRow = Omit<Realm, 'secret' | 'revision'> & { readonly has_ca: boolean };
type Definition = Omit<Realm, 'grants'>;

const default_valid_s = 900;
const oidc_defaults = {
  type: 'oidc',
  scopes: 'openid profile offline_access',
  prompt: '',
  name_claim: 'preferred_username',
  groups_claim: 'groups',
};
const ldap_defaults = {
  type: 'ldap',
  bind_dn: '',
  user_filter: '(uid={name})',
  group_filter: '(|(member={dn})(uniqueMember={dn}))',
};

const named = z.object({ name: z.string() });
const grant = named.extend({ group: z.string(), rights: z.array(z.string()) });
/** An empty secret or CA removes the stored one. */
const changes = named.extend({
  settings: z.record(z.string(), z.string()),
  secret: z.string().max(4096).optional(),
  ca: z.string().optional(),
  valid_s: z.number().optional(),
});

const invalid = (message: string): ApiFailure => new ApiFailure('invalid', message, 'skein realm add --help');
const optionOf = (key: unknown): string => `--${String(key).replaceAll('_', '-')}`;

function problemOf(issue: z.core.$ZodIssue): string {
  const key = issue.path.at(-1);
  if (issue.code === 'unrecognized_keys')
    return `${optionOf(issue.keys[0])} does not apply to this type of realm`;
  if (key === 'valid_s') return 'a confirmation must be valid for 10 to 86400 seconds';
  if (issue.code === 'invalid_type') return `this type of realm needs ${optionOf(key)}`;
  return `invalid ${key === 'name' ? 'realm name' : optionOf(key)}: ${issue.message}`;
}

async function withChanges(
  member: Member,
  old: Omit<Definition, 'name' | 'settings'> & { readonly settings: object },
  { name, settings, secret, ca = old.ca, valid_s = old.valid_s }: z.output<typeof changes>,
): Promise<Definition> {
  const sealed = secret ? await member.seal(secret) : null;
  const { data: realm, error } = realm_schema.safeParse({
    ...{ name, uuid: old.uuid, revision: old.revision, ca, valid_s },
    settings: { ...old.settings, ...settings },
    secret: secret === undefined ? old.secret : sealed,
  });
  if (error) throw invalid(problemOf(error.issues[0]!));
  if (ca !== '' && (!ca.includes('-----BEGIN CERTIFICATE-----') || ca.includes('PRIVATE KEY')))
    throw invalid('the CA file must contain certificates in PEM format, and no private key');
  if (realm.settings.type === 'ldap' && realm.settings.bind_dn !== '' && realm.secret === null)
    throw invalid('--bind-dn needs a password: give it with --secret-file');
  return realm;
}

async function needRealm(member: Member, name: string): Promise<Realm> {
  await readState(member, false);
  const realm = member.state.get('realms', name);
  if (realm) return realm;
  throw new ApiFailure('not-found', `there is no realm ${JSON.stringify(name)}`, 'skein realm list');
}

/** Whether the stored password would reach another server, where the caller could read it. */
function exposesSecret(old: Realm, { settings: { url }, secret }: z.output<typeof changes>): boolean {
  const moves = old.settings.type === 'ldap' && url !== undefined && url !== old.settings.url;
  return moves && old.secret !== null && secret === undefined;
}

const commit = (member: Member, command: Command): Promise<null> => propose(member, command).then(() => null);

export const realm_methods = {
  'realm.add': clusterMethod({
    params: changes,
    access: managesRealms,
    async run(member, given) {
      if ('issuer' in given.settings === 'url' in given.settings)
        throw invalid('a realm needs either --issuer for OpenID Connect or --url for LDAP');
      const settings = 'issuer' in given.settings ? oidc_defaults : ldap_defaults;
      const blank = {
        uuid: member.env.uuid(),
        revision: 0,
        settings,
        secret: null,
        ca: '',
        valid_s: default_valid_s,
      };
      const realm = await withChanges(member, blank, given);
      return commit(member, { type: 'realm-add', time: member.env.wall_s(), realm });
    },
  }),
  'realm.set': clusterMethod({
    params: changes.extend({ is_remote: z.boolean().optional() }),
    access: managesRealms,
    async run(member, given) {
      const old = await needRealm(member, given.name);
      if (given.is_remote && exposesSecret(old, given))
        throw invalid('secret: a new server needs the password again');
      const realm = await withChanges(member, old, given);
      return commit(member, { type: 'realm-set', time: member.env.wall_s(), realm });
    },
  }),
  'realm.remove': clusterMethod({
    params: named,
    access: managesRealms,
    run: (member, { name }) => commit(member, { type: 'realm-remove', time: member.env.wall_s(), name }),
  }),
  'realm.grant': clusterMethod({
    params: grant,
    access: managesRealms,
    async run(member, { name, group, rights }) {
      if ((await needRealm(member, name)).settings.type === 'ldap' && !group.includes('='))
        throw new ApiFailure(
          'invalid',
          'name an LDAP group by its DN, such as cn=ops,dc=example,dc=org',
          'skein realm grant --help',
        );
      return commit(member, {
        type: 'realm-grant',
        time: member.env.wall_s(),
        name,
        group,
        rights: readRights(rights),
      });
    },
  }),
  /** Without rights, it revokes all of them. */
  'realm.revoke': clusterMethod({
    params: grant,
    access: managesRealms,
    async run(member, { name, group, rights: words }) {
      const rights = words.length === 0 ? null : readRights(words);
      return commit(member, { type: 'realm-revoke', time: member.env.wall_s(), name, group, rights });
    },
  }),
  'realm.list': clusterMethod({
    params: no_params,
    access: managesRealms,
    async run(member): Promise<{ realms: readonly RealmRow[] }> {
      await readState(member, false);
      const rowOf = ({ name, uuid, settings, valid_s, grants, ca }: Realm): RealmRow => ({
        name,
        uuid,
        ca,
        settings,
        valid_s,
        grants,
        has_ca: ca !== '',
      });
      return { realms: member.state.list('realms').map(rowOf) };
    },
  }),
};
