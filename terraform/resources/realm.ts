/** The Terraform resource `skein_realm`. */

import { checkRights, expandPresets } from '../../src/config/access/api-token.ts';
import { storedDn } from '../../src/config/access/distinguished-names.ts';
import { optional_settings, type Realm as StoredRealm } from '../../src/config/access/realm-schemas.ts';
import { deleteOnce, type Session } from '../cluster/session.ts';
import { type Attributes, blocks, integer, mapValues, set, text } from '../model/attributes.ts';
import { missingFrom } from '../model/compare.ts';
import type { Named, Resource } from './resource.ts';

type Grants = readonly Readonly<{ name: string; rights: readonly string[] }>[];
type Realm = Named & { readonly group: Grants };

const path = '/skein/v1/realms';
const chosen = { chosen: true } as const;

const settings: Attributes = {
  issuer: text('OpenID Connect: the https URL of the provider.', { replaces: true }),
  client_id: text('OpenID Connect: the ID of the cluster at the provider.', chosen),
  scopes: text('OpenID Connect: the scopes to request, separated by spaces.', chosen),
  prompt: text('OpenID Connect: what the provider must ask the user for, such as `consent`.', chosen),
  name_claim: text('OpenID Connect: the claim with the user name.', chosen),
  groups_claim: text('OpenID Connect: the claim with the groups.', chosen),
  client_auth: text(
    'OpenID Connect: how the secret is sent, `basic` or `post`. `""` restores the default.',
    chosen,
  ),
  auth_params: text(
    'OpenID Connect: further parameters of the login page, as a query string, or `""`.',
    chosen,
  ),
  url: text('LDAP: `ldaps://HOST`, or `ldap://HOST` for StartTLS.', chosen),
  base_dn: text('LDAP: where to search for users and groups.', chosen),
  bind_dn: text('LDAP: the account that searches.', chosen),
  user_filter: text('LDAP: the filter that finds the user `{name}`.', chosen),
  group_filter: text('LDAP: the filter that finds the groups of the user `{dn}` or `{name}`.', chosen),
  group_base_dn: text('LDAP: where to search for groups. With `""`, `base_dn` applies.', chosen),
  name_attribute: text(
    'LDAP: the attribute that fills `{name}` in the group filter. `""` restores the default.',
    chosen,
  ),
  groups_attribute: text('LDAP: the attribute of a user that lists further groups, or `""`.', chosen),
};

const unset = Object.fromEntries(optional_settings.map((key) => [key, '']));

function bodyOf(wanted: Realm, present?: Realm): object {
  const { secret, ca, valid_s } = wanted;
  // A cluster of an earlier release refuses an optional setting even if it is empty.
  const staysUnset = (key: string): boolean => key in unset && !wanted[key] && !present?.[key];
  return {
    settings: mapValues(settings, (_, key) => (staysUnset(key) ? undefined : (wanted[key] ?? undefined))),
    secret: secret ?? undefined,
    ca,
    valid_s,
  };
}

function validate({ url, group }: Realm, present: Grants = []): void {
  const granted = present.map(({ name }) => name);
  for (const { name, rights } of group) {
    if (rights.length === 0) throw new Error(`the group ${name} needs at least one right`);
    checkRights(expandPresets(rights), Infinity);
    // Revoking the old spelling of an LDAP group would also revoke the new one.
    const stored = url ? storedDn(granted, name) : name;
    if (name !== stored) throw new Error(`write the group ${name} as ${stored}`);
    granted.push(name);
  }
}

/** Sends the rights that `grants` has and `others` lacks. */
async function sendSurplus(session: Session, url: string, grants: Grants, others: Grants): Promise<void> {
  for (const { name, rights: own } of grants) {
    const other = others.find((each) => each.name === name)?.rights ?? [];
    const rights = missingFrom(expandPresets(other), expandPresets(own));
    if (rights.length > 0) await session.request('POST', url, { group: name, rights });
  }
}

export const realm: Resource<Realm> = {
  type: 'skein_realm',
  about: 'An OpenID provider or an LDAP directory, with the rights of its groups.',
  id_field: 'uuid',
  attributes: {
    id: text('The UUID.', { output: true }),
    name: text('The name of the realm.', { required: true, replaces: true }),
    ...settings,
    secret: text(
      'The client secret or the bind password. If it is left out, the stored one stays. `""` removes it.',
      { sensitive: true, unreadable: true },
    ),
    ca: text('The CA certificates to trust, in PEM format. With `""`, those of the hosts apply.', chosen),
    valid_s: integer('How long rights last without a new confirmation by the provider.', chosen),
    group: blocks('A group that has rights in the whole cluster.', {
      name: text('A value of the groups claim, or the DN of an LDAP group in lower case.', {
        required: true,
      }),
      rights: set('Rights such as `instance:read`, or `admin`, `operator` or `read-only`.', {
        required: true,
        normalize: (right) => expandPresets([right]),
      }),
    }),
  },
  async read(session, { field, value }) {
    const rows = await session.request<Omit<StoredRealm, 'secret' | 'revision'>[]>('GET', path);
    const row = rows.find((each) => each[field] === value);
    if (!row) return null;
    const group = row.grants.map(({ group: name, rights }) => ({ name, rights }));
    return { ...row, ...unset, ...row.settings, id: row.uuid, group };
  },
  checkCreate: async (_context, wanted) => validate(wanted),
  checkUpdate: async (_context, present, wanted) => validate(wanted, present.group),
  checkRemove: async ({ warn }, { name }) =>
    warn(`the users of the realm ${name} will lose their sessions, tokens and roles`),
  async create(context, wanted) {
    const { name, group } = wanted;
    await context.session.request('POST', path, { name, ...bodyOf(wanted) });
    await sendSurplus(context.session, `${path}/${name}/grant`, group, []).catch(async (error: unknown) => {
      // Remove the realm again, because it will not be in the state.
      await realm.remove(context, wanted);
      throw error;
    });
    return {};
  },
  async update({ session }, present, wanted) {
    const url = `${path}/${present.name}`;
    await session.request('PUT', url, bodyOf(wanted, present));
    // Grant before revoking, because a moment without a right would remove the tokens that need it.
    await sendSurplus(session, `${url}/grant`, wanted.group, present.group);
    await sendSurplus(session, `${url}/revoke`, present.group, wanted.group);
  },
  remove: ({ session }, { name }) => deleteOnce(session, `${path}/${name}`),
};
