/**
 * Joins this host to a cluster. It sends a join request to the members that the token lists, one after the
 * other. It then creates an empty Raft log, which the leader will fill, and writes `member.json` last.
 */

import { isIP } from 'node:net';
import * as z from 'zod';
import { known_levels } from '../../../config/levels.ts';
import { normalizeName } from '../../../config/validate.ts';
import { bootstrapLog } from '../../../consensus/index.ts';
import type { Env } from '../../../runtime/env.ts';
import { sleep } from '../../../runtime/sleep.ts';
import type { AgentOptions } from '../../base/agent-options.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import type { Host } from '../../base/host/host.ts';
import type { JoinAnswer, JoinRequest } from './join-server.ts';
import { type JoinToken, parseJoinToken } from './join-token.ts';
import { type MemberFile, writeMemberFile } from './member-file.ts';
import { chooseAddress } from './own-address.ts';

/** One member may take this long to answer before the next is asked. */
const request_timeout_ms = 15_000;
/**
 * The pauses before busy members are asked again. Each is randomly lengthened up to twofold, so that many
 * hosts do not retry together. The number of attempts stays below what a member allows per minute.
 */
const busy_pauses_ms = [250, 500, 1_000, 2_000, 4_000];
const new_token = 'create a new token on any cluster node: skein node add';
const nodes_there = 'on a cluster node: skein node list';
/**
 * Refusals that every member would give, so that no other member is asked. Each maps to an API error code and
 * a hint for the user.
 */
const final_codes = {
  denied: { code: 'refused', next: new_token },
  invalid: { code: 'invalid', next: 'skein join --help' },
  exists: { code: 'exists', next: nodes_there },
  'in-use': { code: 'refused', next: nodes_there },
} as const;

export const join_schema = z.object({
  token: z.string().max(65_536),
  name: z.string().optional(),
  primary_ip: z
    .string()
    .refine((text) => isIP(text) !== 0, 'expected an IP address')
    .optional(),
  timeout_ms: z.number().optional(),
});

export interface JoiningDeps {
  readonly options: AgentOptions;
  readonly env: Env;
  readonly host: Host;
  readonly boot: number;
  readonly boot_id: string;
  /**
   * Identifies this run of the agent, from when it started outside a cluster. If a host asks again with the
   * same value, it has not yet used the member ID that it was given. With another value, it may have used
   * that ID and lost its Raft log since.
   */
  readonly life: string;
}

export interface Joining {
  readonly token: JoinToken;
  readonly name: string;
  /** If undefined, it is chosen from the host's addresses. */
  readonly primary_ip?: string | undefined;
  /** The caller's timeout for the whole join, or null if none was given. */
  readonly timeout_ms: number | null;
}

/** @throws ApiFailure `invalid` saying what is wrong with the token. */
export function parseJoining(deps: Pick<JoiningDeps, 'options' | 'env'>, params: unknown): Joining {
  const parsed = join_schema.safeParse(params);
  if (!parsed.success) {
    throw new ApiFailure('invalid', `cluster.join: ${z.prettifyError(parsed.error)}`, 'skein join --help');
  }
  const { token: text, name = deps.options.name, primary_ip, timeout_ms = null } = parsed.data;
  try {
    return {
      token: parseJoinToken(text, deps.env.wall_s() * 1000),
      name: normalizeName(name),
      primary_ip,
      timeout_ms,
    };
  } catch (error) {
    throw new ApiFailure('invalid', (error as Error).message, new_token);
  }
}

/**
 * Asks each member that the token lists until one accepts the request. A refusal by any member is final. Busy
 * members are asked again.
 */
async function askMembers(deps: JoiningDeps, { token, name, primary_ip }: Joining): Promise<JoinAnswer> {
  const { options, env } = deps;
  const own = chooseAddress(options.listen, deps.host.addresses?.() ?? [], {
    wanted: primary_ip,
    peers: token.peers.flatMap(({ addresses }) => addresses.map((address) => address.split('/')[2] ?? '')),
  });
  const request: JoinRequest = {
    token_id: token.id,
    secret: token.secret,
    name,
    addresses: [...own.addresses],
    primary_ip: own.primary_ip,
    boot: deps.boot,
    machine: { id: deps.host.machine_id, boot_id: deps.boot_id },
    life: deps.life,
    levels: env.levels ?? known_levels,
  };
  const mesh = await deps.host.openMesh(0);
  const failures = new Map<string, string>();
  let peers = token.peers;
  try {
    for (const pause_ms of [...busy_pauses_ms, null]) {
      const busy = [];
      for (const peer of peers) {
        const { addresses, peer_id } = peer;
        try {
          return (await mesh.requestJoin(addresses, peer_id, request, request_timeout_ms)) as JoinAnswer;
        } catch (error) {
          const { code = '', message } = error as { code?: string; message: string };
          if (code in final_codes) {
            const known = final_codes[code as keyof typeof final_codes];
            throw new ApiFailure(known.code, `cluster ${token.cluster_name} refused: ${message}`, known.next);
          }
          if (code === 'busy') busy.push(peer);
          failures.set(peer_id, `${addresses.join(' ')}: ${message}`);
        }
      }
      if (busy.length === 0 || pause_ms === null) break;
      peers = busy;
      await sleep(env, pause_ms * (1 + env.random()));
    }
  } finally {
    await mesh.close();
  }
  throw new ApiFailure(
    'unavailable',
    `cannot join cluster ${token.cluster_name} through any of its nodes: ${[...failures.values()].join('; ')}`,
    'check the network to these addresses, then try again',
  );
}

/**
 * Joins the cluster and resolves with the new content of `member.json`. Any later join request must use a new
 * `life`.
 * @throws ApiFailure if the join is refused, in which case nothing has changed on this host. After a disk
 * error, the host is already in the cluster's configuration, and may ask again.
 */
export async function joinCluster(deps: JoiningDeps, joining: Joining): Promise<MemberFile> {
  const { host } = deps;
  const answer = await askMembers(deps, joining);
  await host.wipe();
  await bootstrapLog(await host.openLogDisk());
  const file: MemberFile = {
    version: 1,
    cluster_uuid: answer.cluster_uuid,
    cluster_name: answer.cluster_name,
    generation: answer.generation,
    member: answer.member,
    node_uuid: answer.uuid,
    node_name: answer.name,
    peers: answer.peers.map((peer) => ({
      member: peer.member,
      peer_id: peer.peer_id,
      addresses: [...peer.addresses],
    })),
    pending_init: null,
  };
  await writeMemberFile(host.membership, file);
  return file;
}
