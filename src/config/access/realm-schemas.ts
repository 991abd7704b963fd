/**
 * The schemas of realms (LDAP directories and OpenID Connect providers) and of their users, as they are
 * stored in the replicated state (docs/guide/single-sign-on.md).
 */
import * as z from 'zod';
import * as is from '../field-schemas.ts';
import type { Infer } from '../table-schema.ts';
import { apiToken } from './token-schemas.ts';

export const max_groups = 200;
export const groupName = z.string().min(1).max(512);
const filled = is.text.min(1);
const longText = z.string().max(65_536);
const attribute = filled.regex(/^[A-Za-z][A-Za-z0-9-]*$/, 'expected the name of an attribute');
const own_parameter =
  /(^|&)(client_id|redirect_uri|response_type|response_mode|scope|prompt|state|nonce|code_challenge\w*|request|request_uri)=/;

export const oidcSettings = z.strictObject({
  type: z.literal('oidc'),
  issuer: filled.regex(/^https:\/\/[^\s@?#]+$/, 'expected an https URL'),
  client_id: filled,
  scopes: filled.regex(/(^| )openid( |$)/, 'expected words that include openid'),
  prompt: is.text,
  name_claim: filled,
  groups_claim: filled,
  client_auth: z.enum(['basic', 'post']).exactOptional(),
  /** Further parameters of the login page, as a query string. */
  auth_params: filled
    .regex(/^[\w.-]+=[^&]*(&[\w.-]+=[^&]*)*$/, 'expected NAME=VALUE, or several of them joined by &')
    .refine((text) => !own_parameter.test(text), 'it names a parameter that Skein controls')
    .exactOptional(),
});

export const ldapSettings = z.strictObject({
  type: z.literal('ldap'),
  url: filled.regex(/^ldaps?:\/\/[^\s@?#/]+\/?$/, 'expected ldaps://HOST[:PORT] or ldap://HOST[:PORT]'),
  /** Empty if the directory allows anonymous searches. */
  bind_dn: is.text,
  base_dn: filled,
  user_filter: filled.regex(/^\(.*\{name\}.*\)$/, 'expected a filter in parentheses that contains {name}'),
  group_filter: filled.regex(
    /^\(.*\{(dn|name)\}.*\)$/,
    'expected a filter in parentheses that contains {dn} or {name}',
  ),
  group_base_dn: filled.exactOptional(),
  /** The user's attribute that fills {name} in the group filter. */
  name_attribute: attribute.exactOptional(),
  /** The user's attribute that lists further groups. */
  groups_attribute: attribute.exactOptional(),
});

/** The settings that were added in feature level 5. They are stored only if they are in use. */
export const optional_settings: readonly string[] = [
  'client_auth',
  'auth_params',
  'group_base_dn',
  'name_attribute',
  'groups_attribute',
];

/** Returns the name of a setting in use that needs feature level 5, or undefined if there is none. */
export function settingOfLevel5(settings: OidcSettings | LdapSettings): string | undefined {
  if (settings.type === 'ldap' && !settings.group_filter.includes('{dn}'))
    return 'a group filter without {dn}';
  const key = optional_settings.find((each) => each in settings);
  return key && `--${key.replaceAll('_', '-')}`;
}

export const realm = z.strictObject({
  name: apiToken.shape.name,
  uuid: is.id,
  /**
   * Increases with each change of the settings, so that a login or check that used older settings is refused.
   */
  revision: is.count,
  settings: z.discriminatedUnion('type', [oidcSettings, ldapSettings]),
  /** The encrypted client secret (OpenID Connect), or the encrypted password of the bind DN (LDAP). */
  secret: z.nullable(longText),
  /** The CA certificates for the connection to the provider. If this is empty, the host's CAs are used. */
  ca: longText,
  /**
   * How long a user's sessions and tokens keep working after the provider last confirmed the user and their
   * groups.
   */
  valid_s: z.int().min(10).max(86_400),
});

/**
 * A user who logs in through a realm. Such users are stored under their ID, in a different table than the
 * local users.
 */
export const externalUser = z.strictObject({
  /** The hash of the realm's UUID and the subject. A realm's issuer never changes. */
  id: is.secretHash,
  realm: realm.shape.name,
  /** The provider's subject, or the UUID of the directory's entry. */
  subject: filled,
  /** The user's name at the provider. It may change, and need not be unique. */
  login: is.name,
  /**
   * The login for display, if it has non-ASCII letters. The node that proposes the command computes it,
   * because Unicode tables differ between hosts.
   */
  shown_login: is.name.exactOptional(),
  groups: z.array(groupName).max(max_groups),
  /** When the last successful check began. Null if the provider has withdrawn its confirmation. */
  confirmed_at: z.nullable(is.time),
  /** The encrypted refresh token, or null if the provider has issued none. */
  refresh_token: z.nullable(longText),
});

export interface Realm extends Infer<typeof realm> {
  readonly grants: readonly { readonly group: string; readonly rights: readonly string[] }[];
}
export type OidcSettings = Infer<typeof oidcSettings>;
export type LdapSettings = Infer<typeof ldapSettings>;
export type ExternalUser = Infer<typeof externalUser>;
