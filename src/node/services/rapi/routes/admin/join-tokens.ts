/** `/skein/v1/join-tokens`: one-time permissions for a host to join the cluster. */
import * as z from 'zod';
import { token_methods } from '../../../api/methods/token-methods.ts';
import type { Resource } from '../../resource.ts';
import { typedRoute } from '../../typed-route.ts';

const base = '/skein/v1/join-tokens';

const row = z.object({
  id: z.string(),
  expires: z.number(),
  group: z.string(),
  master_capable: z.boolean(),
  vm_capable: z.boolean(),
});
const new_token = z.strictObject({
  expires_s: token_methods['token.create'].params.shape.expires_s.default(3600),
  group: z.string().optional(),
  master_capable: z.boolean().default(true),
  vm_capable: z.boolean().default(true),
});
const created = z.object({ id: z.string(), expires: z.number(), token: z.string(), command: z.string() });

export const join_token_resources: readonly Resource[] = [
  typedRoute(
    `GET ${base}`,
    'Lists the join tokens that are neither used nor expired',
    { result: z.array(row) },
    async ({ signal }, _body, cluster) => (await cluster.call('token.list', {}, signal)).tokens,
  ),
  typedRoute(
    `POST ${base}`,
    'Creates a join token and returns the command to run on the new host',
    { body: new_token, result: created },
    async ({ signal }, body, cluster) => {
      const made = await cluster.call('token.create', body, signal);
      return { ...made, command: `skein join ${made.token}` };
    },
  ),
  typedRoute(`DELETE ${base}/{id}`, 'Revokes a join token', {}, ({ signal, path }, _body, cluster) =>
    cluster.call('token.revoke', { id: path['id']! }, signal),
  ),
];
