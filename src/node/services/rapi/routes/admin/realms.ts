/**
 * The routes under `/skein/v1/realms`. A realm is an OpenID Connect provider or an LDAP directory whose users
 * may log in. No answer contains a secret.
 */
import * as z from 'zod';
import { groupName, realm } from '../../../../../config/access/realm-schemas.ts';
import { apiToken } from '../../../../../config/access/token-schemas.ts';
import { realm_methods } from '../../../sign-on/realm-methods.ts';
import type { Resource } from '../../resource.ts';
import { typedRoute } from '../../typed-route.ts';

const base = '/skein/v1/realms';

const grant = z.strictObject({ group: groupName, rights: apiToken.shape.rights.min(1) });
const row = realm
  .pick({ name: true, uuid: true, settings: true, valid_s: true, ca: true })
  .extend({ has_ca: z.boolean(), grants: z.array(grant) });
const new_realm = z.strictObject(realm_methods['realm.add'].params.shape);

export const realm_resources: readonly Resource[] = [
  typedRoute(
    `GET ${base}`,
    'Lists the realms with the rights of their groups',
    { result: z.array(row) },
    async ({ signal }, _body, cluster) => (await cluster.call('realm.list', {}, signal)).realms,
  ),
  typedRoute(`POST ${base}`, 'Adds a realm', { body: new_realm }, ({ signal }, body, cluster) =>
    cluster.call('realm.add', body, signal),
  ),
  typedRoute(
    `PUT ${base}/{name}`,
    'Modifies a realm',
    { body: new_realm.omit({ name: true }).partial() },
    ({ signal, path }, { settings = {}, ...body }, cluster) =>
      cluster.call(
        'realm.set',
        { ...body, ...('url' in settings && { is_remote: true }), settings, name: path['name']! },
        signal,
      ),
  ),
  typedRoute(
    `DELETE ${base}/{name}`,
    'Removes a realm with the sessions and tokens of its users',
    {},
    ({ signal, path }, _body, cluster) => cluster.call('realm.remove', { name: path['name']! }, signal),
  ),
  typedRoute(
    `POST ${base}/{name}/grant`,
    'Gives rights to a group of a realm',
    { body: grant },
    ({ signal, path }, body, cluster) =>
      cluster.call('realm.grant', { ...body, name: path['name']! }, signal),
  ),
  typedRoute(
    `POST ${base}/{name}/revoke`,
    'Takes some or all rights from a group of a realm',
    { body: grant.partial({ rights: true }) },
    ({ signal, path }, { group, rights = [] }, cluster) =>
      cluster.call('realm.revoke', { group, rights, name: path['name']! }, signal),
  ),
];
