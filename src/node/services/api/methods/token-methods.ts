/** API methods for join tokens. */

import * as z from 'zod';
import { isValidNow } from '../../../../config/lifetimes/lifetime.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { needNode, propose } from '../../../base/api/member-calls.ts';
import { clusterMethod, no_params } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import { joinSettings } from '../../../cluster/membership/first-settings.ts';
import { createJoinToken, join_secret_bytes, peersToJoin } from '../../../cluster/membership/join-token.ts';
import { addsJoinToken, administers } from '../../access/administration.ts';

export const token_methods = {
  'token.create': clusterMethod({
    params: z.object({
      expires_s: z
        .number()
        .int()
        .min(10)
        .max(30 * 86_400),
      group: z.string().optional(),
      master_capable: z.boolean(),
      vm_capable: z.boolean(),
      /** `secondary_ip`, `ndparams`, `hv_state` and `disk_state`, as OP_NODE_SET_PARAMS takes them. */
      settings: z.record(z.string(), z.unknown()).optional(),
      /**
       * The node that the new host replaces. That node's group and capabilities are used instead of the
       * parameters above.
       */
      replaces: z.string().min(1).optional(),
    }),
    access: addsJoinToken,
    async run(member, wanted) {
      const { env } = member;
      await readState(member, false);
      const cluster = member.state.get('cluster', 'cluster');
      const group = member.state
        .list('groups')
        .find(
          (candidate) =>
            wanted.group === undefined || candidate.name === wanted.group || candidate.uuid === wanted.group,
        );
      if (!cluster || !group)
        throw new ApiFailure('not-found', `node group ${JSON.stringify(wanted.group)} does not exist`);
      const replaced = wanted.replaces === undefined ? undefined : needNode(member, wanted.replaces);
      const now_s = env.wall_s();
      const id = env.uuid();
      const expires = now_s + wanted.expires_s;
      const { text, secret_hash } = createJoinToken({
        id,
        secret: env.secret(join_secret_bytes),
        cluster_name: cluster.cluster_name,
        peers: peersToJoin(member.state.list('nodes').filter((node) => node !== replaced)),
        expires: Math.floor(expires * 1000),
      });
      await propose(member, {
        type: 'token-add',
        time: now_s,
        id,
        secret_hash,
        expires,
        group: replaced?.group ?? group.uuid,
        master_capable: (replaced ?? wanted).master_capable,
        vm_capable: (replaced ?? wanted).vm_capable,
        ...(replaced && { replaces: replaced.uuid }),
        ...(wanted.settings === undefined ? {} : { node: joinSettings(wanted.settings) }),
      });
      return { token: text, id, expires };
    },
  }),
  'token.revoke': clusterMethod({
    params: z.object({ id: z.string().min(1).max(64) }),
    access: administers,
    async run(member, { id }) {
      await propose(member, { type: 'token-revoke', time: member.env.wall_s(), id });
      return null;
    },
  }),
  /** The tokens that a new host can still use. */
  'token.list': clusterMethod({
    params: no_params,
    access: administers,
    async run(member) {
      await readState(member, false);
      const { state, env } = member;
      const open = state
        .list('tokens')
        .filter((token) => token.used_by === '' && isValidNow(state, 'join-token', token, env.wall_s()));
      const tokens = open.map(({ id, expires, group, master_capable, vm_capable }) => ({
        id,
        expires,
        master_capable,
        vm_capable,
        group: state.get('groups', group)?.name ?? group,
      }));
      return { tokens };
    },
  }),
};
