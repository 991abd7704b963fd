/**
 * API methods for realms, which are the LDAP directories and OpenID Connect providers whose users may log in.
 */

import * as z from 'zod';
import { storedDn } from '../../../config/access/distinguished-names.ts';
import {
  ldap_defaults,
  oidc_defaults,
  preset_names,
  realm_presets,
} from '../../../config/access/realm-presets.ts';
import {
  optional_settings,
  type Realm,
  realm as realm_schema,
} from '../../../config/access/realm-schemas.ts';
import type { Command } from '../../../config/commands.ts';
import { type ErrorInfo, invalidParameter } from '../../../errors/error-info.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { ownsCluster } from '../../base/api/bearer.ts';
import { propose } from '../../base/api/member-calls.ts';
import { clusterMethod, no_params } from '../../base/api/method.ts';
import { readState } from '../../base/api/read-state.ts';
import type { Member } from '../../base/member-types.ts';
import { managesRealms } from '../access/administration.ts';
import { readRights } from '../api/methods/user-methods.ts';
import { test_params, testRealm } from './realm-report.ts';

export type RealmRow = Omit<Realm, 'secret' | 'revision'> & { readonly has_ca: boolean };
type Definition = Omit<Realm, 'grants'>;

const default_valid_s = 900;

const named = z.object({ name: z.string() });
const grant = named.extend({ group: z.string(), rights: z.array(z.string()) });
/**
 * The parameters for adding or changing a realm. An empty secret, CA or optional setting removes the stored
 * one. `settings` take precedence over the preset, which is a predefined group of settings.
 */
const changes = named.extend({
  preset: z.enum(preset_names).optional(),
  settings: z.record(z.string(), z.string()),
  secret: z.string().max(4096).optional(),
  ca: z.string().optional(),
  valid_s: z.number().optional(),
});

const invalid = (message: string, info?: ErrorInfo): ApiFailure =>
  new ApiFailure('invalid', message, 'skein realm add --help', info);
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
  old: Omit<Definition, 'name' | 'settings'> & { readonly settings: { readonly type: string } },
  { name, preset, settings, secret, ca = old.ca, valid_s = old.valid_s }: z.output<typeof changes>,
): Promise<Definition> {
  if (preset && realm_presets[preset].type !== old.settings.type)
    throw invalid(`the preset ${preset} does not apply to this type of realm`);
  const merged = Object.entries<string>({
    ...old.settings,
    ...(preset && realm_presets[preset]),
    ...settings,
  });
  const sealed = secret ? await member.seal(secret) : null;
  const { data: realm, error } = realm_schema.safeParse({
    name,
    uuid: old.uuid,
    revision: old.revision,
    ca,
    valid_s,
    settings: Object.fromEntries(
      merged.filter(([key, value]) => value !== '' || !optional_settings.includes(key)),
    ),
    secret: secret === undefined ? old.secret : sealed,
  });
  if (error) {
    const issue = error.issues[0]!;
    throw invalid(problemOf(issue), invalidParameter(issue.path.join('.')));
  }
  if (ca !== '' && (!ca.includes('-----BEGIN CERTIFICATE-----') || ca.includes('PRIVATE KEY')))
    throw invalid(
      'the CA file must contain certificates in PEM format, and no private key',
      invalidParameter('ca'),
    );
  if (realm.settings.type === 'ldap' && realm.settings.bind_dn !== '' && realm.secret === null)
    throw invalid('--bind-dn needs a password: give it with --secret-file', invalidParameter('secret'));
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

function storedGroup({ settings, grants }: Realm, group: string): string {
  const granted = grants.map((each) => each.group);
  return settings.type === 'ldap' ? storedDn(granted, group) : group;
}

const commit = (member: Member, command: Command): Promise<null> => propose(member, command).then(() => null);

export const realm_methods = {
  'realm.add': clusterMethod({
    params: changes,
    access: managesRealms,
    async run(member, given) {
      const chosen = { ...(given.preset && realm_presets[given.preset]), ...given.settings };
      if ('issuer' in chosen === 'url' in chosen)
        throw invalid('a realm needs either --issuer for OpenID Connect or --url for LDAP');
      const settings = 'issuer' in chosen ? oidc_defaults : ldap_defaults;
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
      const realm = await needRealm(member, name);
      if (realm.settings.type === 'ldap' && !group.includes('='))
        throw new ApiFailure(
          'invalid',
          'name an LDAP group by its DN, such as cn=ops,dc=example,dc=org',
          'skein realm grant --help',
          invalidParameter('group'),
        );
      return commit(member, {
        type: 'realm-grant',
        time: member.env.wall_s(),
        name,
        group: storedGroup(realm, group),
        rights: readRights(rights),
      });
    },
  }),
  /** If `rights` is empty, all rights of the group are revoked. */
  'realm.revoke': clusterMethod({
    params: grant,
    access: managesRealms,
    async run(member, { name, group: given, rights: words }) {
      const group = storedGroup(await needRealm(member, name), given);
      const rights = words.length === 0 ? null : readRights(words);
      return commit(member, { type: 'realm-revoke', time: member.env.wall_s(), name, group, rights });
    },
  }),
  'realm.test': clusterMethod({
    params: test_params,
    // This needs full rights, because it checks passwords without the limits on failed logins.
    access: ownsCluster,
    run: async (member, given) => testRealm(member, await needRealm(member, given.name), given),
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
