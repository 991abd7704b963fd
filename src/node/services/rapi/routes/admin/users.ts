/** `/skein/v1/users`: the users of the cluster. Users change their own account under `/skein/v1/session`. */
import * as z from 'zod';
import { user } from '../../../../../config/access/user-schemas.ts';
import { max_password_chars } from '../../../access/passwords.ts';
import type { RapiRequest } from '../../request.ts';
import type { Resource } from '../../resource.ts';
import { typedRoute } from '../../typed-route.ts';
import { given_rights } from './tokens.ts';

const base = '/skein/v1/users';

const password = z.string().max(max_password_chars);
const row = user.omit({ password_hash: true }).extend({ totp: z.boolean(), sessions: z.int() });
const new_user = z.strictObject({ name: row.shape.name, password, rights: given_rights });
const changes = z
  .strictObject({ password, rights: given_rights, totp: z.literal(false).describe('Disables TOTP') })
  .partial();

const nameOf = ({ path }: RapiRequest): string => decodeURIComponent(path['user']!);

export const user_resources: readonly Resource[] = [
  typedRoute(
    `GET ${base}`,
    'Lists the users of the cluster',
    { result: z.array(row) },
    async ({ signal }, _body, cluster) => (await cluster.call('user.list', {}, signal)).users,
  ),
  typedRoute(`POST ${base}`, 'Adds a user', { body: new_user }, ({ signal }, body, cluster) =>
    cluster.call('user.add', body, signal),
  ),
  typedRoute(
    `PUT ${base}/{user}`,
    'Sets the rights or the password of another user, or disables their TOTP',
    { body: changes },
    (request, { totp, ...body }, cluster) => {
      const params = { ...body, name: nameOf(request), ...(totp === false && { totp: null }) };
      return cluster.call('user.set', params, request.signal);
    },
  ),
  typedRoute(
    `DELETE ${base}/{user}`,
    'Removes another user and ends their sessions',
    {},
    (request, _body, cluster) => cluster.call('user.remove', { name: nameOf(request) }, request.signal),
  ),
];
