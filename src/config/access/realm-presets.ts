/**
 * The settings that common LDAP directories and OpenID Connect providers need. A configured login source (a
 * realm) stores the settings, not the name of the preset.
 */
import type { LdapSettings, OidcSettings } from './realm-schemas.ts';

export const oidc_defaults = {
  type: 'oidc',
  scopes: 'openid profile offline_access',
  prompt: '',
  name_claim: 'preferred_username',
  groups_claim: 'groups',
} as const;

export const ldap_defaults = {
  type: 'ldap',
  bind_dn: '',
  user_filter: '(uid={name})',
  group_filter: '(|(member={dn})(uniqueMember={dn}))',
} as const;

export const realm_presets = {
  'active-directory': {
    type: 'ldap',
    // The LDAP matching rule that ends in 803 tests the bit that marks a disabled account. The rule that ends
    // in 1941 follows nested groups.
    user_filter:
      '(&(objectCategory=person)(sAMAccountName={name})(!(userAccountControl:1.2.840.113556.1.4.803:=2)))',
    group_filter: '(&(objectClass=group)(member:1.2.840.113556.1.4.1941:={dn}))',
  },
  freeipa: {
    type: 'ldap',
    // FreeIPA lists each user a second time in its compatibility tree. `objectClass=person` excludes that
    // entry.
    user_filter: '(&(objectClass=person)(uid={name})(!(nsAccountLock=TRUE)))',
    group_filter: '(&(objectClass=groupOfNames)(member={dn}))',
    groups_attribute: 'memberOf',
  },
  openldap: {
    type: 'ldap',
    user_filter: ldap_defaults.user_filter,
    group_filter: '(|(member={dn})(uniqueMember={dn})(memberUid={name}))',
  },
  keycloak: { ...oidc_defaults, groups_claim: 'realm_access.roles' },
  'entra-id': { ...oidc_defaults, client_auth: 'post' },
  google: {
    type: 'oidc',
    issuer: 'https://accounts.google.com',
    // Google refuses the scope offline_access. It sends no groups, only the domain of the organization.
    scopes: 'openid profile email',
    prompt: 'consent',
    auth_params: 'access_type=offline',
    client_auth: 'post',
    name_claim: 'email',
    groups_claim: 'hd',
  },
  authentik: { ...oidc_defaults, prompt: 'consent', client_auth: 'post' },
} as const satisfies Record<string, Partial<LdapSettings> | Partial<OidcSettings>>;

export type PresetName = keyof typeof realm_presets;
export const preset_names = Object.keys(realm_presets) as readonly PresetName[];
