/** API methods for join tokens and for tokens of the remote API. */
import * as z from 'zod';
import { makeToken } from '../../access/tokens.ts';
import type { Member } from '../../member-types.ts';
import { joinSettings } from '../../membership/first-settings.ts';
import { createJoinToken, join_secret_bytes, peersToJoin } from '../../membership/join-token.ts';
import { ApiFailure, type ApiHandler } from '../api-server.ts';
import { propose } from '../member-calls.ts';
import { methodTable, no_params } from '../method-table.ts';
import { readState } from '../read-state.ts';

const api_token_schema = z.object({
  name: z.string(),
  rights: z.array(z.string()),
  expires_s: z
    .int()
    .min(1)
    .max(3650 * 86_400)
    .nullable(),
});
const join_token_schema = z.object({
  expires_s: z
    .number()
    .int()
    .min(10)
    .max(30 * 86_400),
  group: z.string().optional(),
  master_capable: z.boolean(),
  vm_capable: z.boolean(),
  settings: z.record(z.string(), z.unknown()).optional(),
});
const revoke_schema = z.object({ id: z.string().min(1).max(64) });
const name_schema = z.object({ name: z.string() });

export function tokenMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { state, env } = member;
  const { methods, on } = methodTable();

  on('token.create', join_token_schema, async (wanted) => {
    await readState(member, false);
    const cluster = state.get('cluster', 'cluster');
    const group = state
      .list('groups')
      .find(
        (candidate) =>
          wanted.group === undefined || candidate.name === wanted.group || candidate.uuid === wanted.group,
      );
    if (!cluster || !group)
      throw new ApiFailure('not-found', `node group ${JSON.stringify(wanted.group)} does not exist`);
    const now_s = env.wall_s();
    const id = env.uuid();
    const expires = now_s + wanted.expires_s;
    const { text, secret_hash } = createJoinToken({
      id,
      secret: env.secret(join_secret_bytes),
      cluster_name: cluster.cluster_name,
      peers: peersToJoin(state.list('nodes')),
      expires: Math.floor(expires * 1000),
    });
    await propose(member, {
      type: 'token-add',
      time: now_s,
      id,
      secret_hash,
      expires,
      group: group.uuid,
      master_capable: wanted.master_capable,
      vm_capable: wanted.vm_capable,
      ...(wanted.settings === undefined ? {} : { node: joinSettings(wanted.settings) }),
    });
    return { token: text, id, expires };
  });

  on('token.revoke', revoke_schema, async ({ id }) => {
    await propose(member, { type: 'token-revoke', time: env.wall_s(), id });
    return null;
  });

  on('api-token.add', api_token_schema, async ({ name, rights, expires_s }) => {
    const { text, secret_hash } = makeToken(name, env);
    const time = env.wall_s();
    const expires = expires_s === null ? null : time + expires_s;
    await propose(member, {
      type: 'api-token-add',
      time,
      token: { name, uuid: env.uuid(), secret_hash, rights, expires },
    });
    return { token: text };
  });
  on('api-token.list', no_params, async () => {
    await readState(member, false);
    return { tokens: state.list('api_tokens').map(({ secret_hash: _, ...rest }) => rest) };
  });
  on('api-token.remove', name_schema, async ({ name }) => {
    await propose(member, { type: 'api-token-remove', time: env.wall_s(), name });
    return null;
  });

  return methods;
}
