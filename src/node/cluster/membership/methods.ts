/**
 * A member's side of joining and removal: it admits new nodes, and accepts notices of new addresses and of
 * its own removal.
 */

import type { StateView } from '../../../config/api.ts';
import type { ReplicaApi } from '../../../consensus/api.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Host } from '../../base/host/host.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { EventHooks } from '../../local/hooks/event-hooks.ts';
import type { LeaderClient } from '../leader/leader-client.ts';
import { lackedAddresses } from './address-check.ts';
import { askJoinHooks } from './join-hooks.ts';
import { admitJoiner, joinIsOpen } from './join-server.ts';
import type { PeerDirectory } from './peer-directory.ts';

export interface MembershipDeps {
  readonly env: Env;
  readonly state: StateView;
  readonly replica: Pick<ReplicaApi, 'status'>;
  readonly mesh: Pick<Mesh, 'handle' | 'serveJoin'>;
  readonly leader: LeaderClient;
  readonly hook_deps: Parameters<typeof askJoinHooks>[0];
  readonly event_hooks: Pick<EventHooks, 'joined'>;
  readonly host: Pick<Host, 'measures'>;
  readonly directory: Pick<PeerDirectory, 'tryAddresses'>;
  removed(): void;
}

export function serveMembership(deps: MembershipDeps): void {
  const { env, state, replica, mesh, leader, hook_deps, event_hooks } = deps;
  mesh.handle('member.removed', async (from) => {
    // Only the leader sends this notice, and only after the removal has been committed.
    if (from !== replica.status().leader && replica.status().leader !== 0)
      throw new Error('only the leader can remove a member');
    env.after(50, deps.removed);
    return null;
  });
  mesh.handle('member.moved', (_from, { peers, ips }) => {
    deps.directory.tryAddresses(peers);
    return lackedAddresses(deps.host.measures, ips);
  });
  mesh.serveJoin(
    () => joinIsOpen(state, env.wall_s()),
    async (peer_id, request) => {
      const answer = await admitJoiner(
        { state, leader, env, askHooks: (join) => askJoinHooks(hook_deps, join) },
        peer_id,
        request,
      );
      event_hooks.joined(answer);
      return answer;
    },
  );
}
