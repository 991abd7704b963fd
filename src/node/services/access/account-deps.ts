/** The dependencies of logins and sessions, and their implementation on a node of the cluster. */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { Env } from '../../../runtime/env.ts';
import { knownLeader, propose } from '../../base/api/member-calls.ts';
import { readState } from '../../base/api/read-state.ts';
import type { Member } from '../../base/member-types.ts';
import { type LoginEvent, LoginLimits } from './login-limits.ts';
import type { UsersFile } from './users-file.ts';

export interface Reading {
  readonly state: StateView;
  /**
   * How outdated this node's copy of the state may be, in milliseconds. Null if a leader has confirmed that
   * it is current.
   */
  readonly stale_ms: number | null;
}

export interface AccountDeps extends Pick<Member, 'seal' | 'unseal'>, UsersFile {
  readonly env: Pick<Env, 'after' | 'log' | 'secret' | 'wall_s'>;
  /**
   * Reads the replicated state.
   * @param stale_ok Whether the local copy may be used when no leader answers. If false, the call then
   * rejects.
   */
  read(stale_ok: boolean): Promise<Reading>;
  /** The local copy of the state, without a check that it is current. */
  readonly state: StateView;
  propose(command: Command): Promise<unknown>;
  /**
   * Counts a login attempt or its outcome, and resolves to the milliseconds until an attempt is allowed, or
   * 0. See {@link LoginLimits.note}.
   */
  noteLogin(event: LoginEvent): Promise<number>;
}

/** How long to wait for a leader. An election takes less than this. */
const leader_wait_ms = 2_000;

/**
 * Creates the dependencies. It also registers the handlers through which the other nodes report logins to
 * this node while it is the leader.
 */
export function accountDeps(member: Member, { users }: UsersFile): AccountDeps {
  const { env, state, leader, mesh, seal, unseal } = member;
  const limits = new LoginLimits();
  for (const method of ['login.note', 'login.outcome'] as const)
    mesh.handle(method, async (_from, event) => limits.note(event, env.now_ms()));
  const hasLeader = () => knownLeader(member) !== 0;
  const isConfirmed = () =>
    member.readBarrier(leader_wait_ms, false).then(
      () => true,
      () => false,
    );
  return {
    env,
    state,
    seal,
    unseal,
    users,
    propose: (command) => propose(member, command),
    async read(stale_ok) {
      if (stale_ok && hasLeader() && (await isConfirmed())) return { state, stale_ms: null };
      return { state, ...(await readState(member, stale_ok)) };
    },
    async noteLogin(event) {
      const countHere = () => limits.note(event, env.now_ms());
      if (!hasLeader()) return countHere();
      const method = event.type === 'right' || event.type === 'wrong' ? 'login.outcome' : 'login.note';
      // Count locally if the call fails. The leader may be unreachable, run an older release, or have no
      // remote API.
      return leader.call(method, event, { timeout_ms: leader_wait_ms, repeat: false }).catch(countHere);
    },
  };
}
