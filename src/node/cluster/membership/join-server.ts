/**
 * Handles join requests on a cluster member. Any member accepts a request over the join-only protocol and has
 * the leader commit it. One conditional Raft entry consumes the token and binds it to the joining host's
 * PeerId, so that only this host can retry. That entry also decides whether a host that is already a node may
 * join again (src/config/nodes/apply-join.ts).
 */

import { isIP } from 'node:net';
import * as z from 'zod';
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { cluster_key } from '../../../config/keys.ts';
import { first_level, levelHas, needKnownLevel } from '../../../config/levels.ts';
import { isValidNow } from '../../../config/lifetimes/lifetime.ts';
import type { NodeJoined } from '../../../config/nodes/apply-join.ts';
import { machine as machine_schema } from '../../../config/nodes/node-schemas.ts';
import type { Env } from '../../../runtime/env.ts';
import type { LeaderClient } from '../leader/leader-client.ts';
import { hashJoinSecret } from './join-token.ts';

const request_schema = z.object({
  token_id: z.string().min(1).max(64),
  secret: z.string().min(16).max(256),
  name: z.string().min(1).max(255),
  addresses: z.array(z.string().max(200)).min(1).max(16),
  primary_ip: z.string().refine((value) => isIP(value) !== 0, 'expected an IP address'),
  boot: z.number().int().nonnegative(),
  /** Release 0.2.0 does not send it. */
  machine: machine_schema.optional(),
  /** Identifies the current run of the joining agent. See `JoiningDeps.life`. */
  life: z.string().min(1).max(64),
  /** The feature levels that the joining host supports. If undefined, it supports only the first level. */
  levels: z.object({ oldest: z.number().int(), newest: z.number().int() }).optional(),
});

export type JoinRequest = z.infer<typeof request_schema>;

export interface JoinAnswer {
  readonly uuid: string;
  readonly member: number;
  readonly name: string;
  readonly cluster_uuid: string;
  readonly cluster_name: string;
  readonly generation: number;
  readonly peers: readonly {
    readonly member: number;
    readonly peer_id: string;
    readonly addresses: readonly string[];
  }[];
}

const propose_timeout_ms = 8_000;

/** Whether any join token is still valid. Unknown hosts may use the join protocol only then. */
export function joinIsOpen(state: StateView, wall_s: number): boolean {
  return state.list('tokens').some((token) => isValidNow(state, 'join-token', token, wall_s));
}

/**
 * @throws An error with the code `denied`, `invalid`, `exists`, `in-use`, `busy` or `no-quorum`, which is
 * safe to show to the joining host.
 */
export async function admitJoiner(
  deps: {
    readonly state: StateView;
    readonly leader: LeaderClient;
    readonly env: Env;
    /** Rejects unless the operator's hooks agree. */
    askHooks(join: Extract<Command, { type: 'node-join' }>): Promise<void>;
  },
  peer_id: string,
  request: unknown,
): Promise<JoinAnswer> {
  const parsed = request_schema.safeParse(request);
  if (!parsed.success)
    throw Object.assign(new Error(`invalid join request: ${z.prettifyError(parsed.error)}`), {
      code: 'invalid',
    });
  const { token_id, secret, name, addresses, primary_ip, boot, machine, life, levels } = parsed.data;
  const level = deps.state.get('cluster', cluster_key)?.feature_level;
  // Check the feature level before the token is consumed.
  try {
    needKnownLevel(level, levels ?? first_level);
  } catch (error) {
    throw Object.assign(error as Error, { code: 'invalid' });
  }
  const command: Command = {
    type: 'node-join',
    time: deps.env.wall_s(),
    token: token_id,
    secret_hash: hashJoinSecret(secret),
    peer_id,
    uuid: deps.env.uuid(),
    name,
    addresses,
    primary_ip,
    boot,
    life,
    ...(machine && levelHas(level ?? 1, 'the machine of a node') && { machine }),
  };
  await deps.askHooks(command);
  // The command is safe to repeat: the same token, peer and `life` give the same member.
  const { value } = (await deps.leader.call(
    'lead.propose',
    { command },
    { timeout_ms: propose_timeout_ms, repeat: true },
  )) as { value: NodeJoined };
  const cluster = deps.state.get('cluster', cluster_key);
  if (!cluster)
    throw Object.assign(new Error('this member has no cluster configuration'), { code: 'no-cluster' });
  return {
    uuid: value.uuid,
    member: value.member,
    name: value.name ?? name,
    cluster_uuid: cluster.uuid,
    cluster_name: cluster.cluster_name,
    generation: cluster.generation,
    // This replica may not have applied the join yet. Leave out the joining node, because a former member ID
    // of it is no longer valid.
    peers: deps.state
      .list('nodes')
      .filter((node) => node.peer_id !== peer_id && node.name !== value.name)
      .map((node) => ({ member: node.member, peer_id: node.peer_id, addresses: node.addresses })),
  };
}
