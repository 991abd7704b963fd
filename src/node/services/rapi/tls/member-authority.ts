/**
 * Connects the remote API's CA (authority.ts) to a node of the cluster (a member). Only the leader creates or
 * renews the CA, and any node may become the leader, so this also runs on nodes without a remote API. The
 * leader does it when it needs the CA itself, or when another node asks.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readJson, writeDurableJson } from '../../../../drivers/process/durable-file.ts';
import type { Member } from '../../../base/member-types.ts';
import {
  endOf,
  makeAuthority,
  type PemPair,
  renewAuthority,
  startOf,
} from '../../../base/secrets/make-certificate.ts';
import { createAuthority, needsRenewal } from './authority.ts';

const ask_timeout_ms = 5_000;

/**
 * Returns a function that resolves with the current CA and its key. It resolves with null if there is no CA
 * yet, or if no reachable member has its key.
 * @param dir The directory in which this node stores the CA.
 */
export function keepAuthority(member: Member, dir: string): () => Promise<PemPair | null> {
  const { state, mesh, env } = member;
  const authority_path = join(dir, 'authority.json');
  const published = () => state.get('cluster', 'cluster')?.rapi_authority || null;
  const stored = async () => (await readJson(authority_path)) as PemPair | null;
  const authority = createAuthority({
    published,
    publish: async (cert) => {
      const command = { type: 'cluster-set', time: env.wall_s(), changes: { rapi_authority: cert } } as const;
      await member.leader.call('lead.propose', { command }, { timeout_ms: ask_timeout_ms, repeat: false });
    },
    leads: () => {
      const { role, established } = member.replica.status();
      return role === 'leader' && established && state.get('cluster', 'cluster') !== undefined;
    },
    stored,
    async store(pair) {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await writeDurableJson(authority_path, pair);
    },
    make: () => makeAuthority(dir, member.file.cluster_name),
    renew: (pair) => renewAuthority(dir, pair),
    others: () =>
      state
        .list('nodes')
        .filter((node) => node.member !== member.file.member)
        .map((node) => node.member),
    ask: (of) => mesh.call(of, 'rapi.authority', {}, { timeout_ms: ask_timeout_ms }),
    endOf,
    startOf,
    now_ms: env.now_ms,
    wall_s: env.wall_s,
  });
  mesh.handle('rapi.authority', stored);

  /** Concurrent callers share one refresh, because two at a time would create two CAs. */
  let refreshing: Promise<PemPair | null> | null = null;
  const refresh = () => {
    refreshing ??= authority().finally(() => {
      refreshing = null;
    });
    return refreshing;
  };
  mesh.handle('rapi.tend', () => refresh().then(() => null));

  return async () => {
    // Let a running refresh finish and then start a new one, because the running one may return a former CA.
    await Promise.allSettled([refreshing]);
    const found = await refresh();
    const good = found !== null && !needsRenewal({ endOf, startOf, wall_s: env.wall_s }, found.cert);
    if (!good && member.replica.status().role !== 'leader')
      // The call is not awaited. The leader publishes the CA through the Raft log, which triggers another
      // refresh here.
      member.leader
        .call('rapi.tend', {}, { timeout_ms: ask_timeout_ms, repeat: true })
        .catch((error: Error) =>
          env.log('info', 'cannot request the CA of the remote API from the leader', {
            error: error.message,
          }),
        );
    return found;
  };
}
