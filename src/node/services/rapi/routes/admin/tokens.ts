/** `/skein/v1/tokens`: the tokens of the remote API. */
import * as z from 'zod';
import { apiToken, projectToken, rightList } from '../../../../../config/access/token-schemas.ts';
import { HttpError } from '../../../../base/api/http-error.ts';
import { api_token_methods } from '../../../api/methods/api-token-methods.ts';
import type { Resource } from '../../resource.ts';
import { typedRoute } from '../../typed-route.ts';

const base = '/skein/v1/tokens';

export const given_rights = rightList.describe(
  'Each is KIND:VERB,...[:NAME], or admin, operator or read-only',
);

const of_project = projectToken.pick({ project: true, role: true }).partial().shape;
const row = apiToken.omit({ secret_hash: true }).extend({ rights: rightList, ...of_project });
const new_token = z.strictObject({
  name: row.shape.name,
  rights: given_rights.optional(),
  ...of_project,
  expires_s: api_token_methods['api-token.add'].params.shape.expires_s.describe(
    'The lifetime in seconds, or null for no expiry. The default is 90 days, or less if the calling token expires earlier.',
  ),
});

export const token_resources: readonly Resource[] = [
  typedRoute(
    `GET ${base}`,
    'Lists the API tokens, including expired ones',
    { result: z.array(row) },
    async ({ signal }, _body, cluster) => (await cluster.call('api-token.list', {}, signal)).tokens,
  ),
  typedRoute(
    `POST ${base}`,
    'Creates an API token and returns its secret',
    { body: new_token, result: row.extend({ token: z.string() }) },
    ({ signal, request_id }, body, cluster) => cluster.call('api-token.add', { ...body, request_id }, signal),
  ),
  typedRoute(
    `GET ${base}/{name}`,
    'Returns an API token without its secret',
    { result: row },
    async ({ signal, path }, _body, cluster) => {
      const { tokens } = await cluster.call('api-token.list', {}, signal);
      const found = tokens.find(({ name }) => name === path['name']);
      if (!found) throw new HttpError(404, 'Not Found');
      return found;
    },
  ),
  typedRoute(`DELETE ${base}/{name}`, 'Revokes an API token', {}, ({ signal, path }, _body, cluster) =>
    cluster.call('api-token.remove', { name: path['name']! }, signal),
  ),
];
