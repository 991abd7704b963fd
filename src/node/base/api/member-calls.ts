/** Helpers that several API methods use to find the leader, propose commands and look up nodes. */
import type { Command } from '../../../config/commands.ts';
import type { Node } from '../../../config/model.ts';
import { findNamed } from '../../../ops/engine/full-names.ts';
import type { Member } from '../member-types.ts';
import type { PeerResult } from '../peer-calls.ts';
import { ApiFailure } from './api-server.ts';

export const read_timeout_ms = 10_000;
export const submit_timeout_ms = 30_000;

/**
 * Returns the Raft member ID of the leader, even if this node reaches the leader only through a peer. Returns
 * 0 if no leader is known.
 */
export const knownLeader = ({ replica, leader }: Pick<Member, 'replica' | 'leader'>): number =>
  replica.status().leader || leader.relayed();

/**
 * Proposes a command once. If the leader changes before it answers, the outcome is unknown and the caller is
 * told so.
 */
export const propose = (
  { leader }: Pick<Member, 'leader'>,
  command: Command,
): Promise<PeerResult<'lead.propose'>> =>
  leader.call('lead.propose', { command }, { timeout_ms: submit_timeout_ms, repeat: false });

/**
 * Returns the node with this name.
 *
 * @throws ApiFailure `not-found`
 */
export function needNode({ state }: Pick<Member, 'state'>, name: string): Node {
  const node = findNamed(state.list('nodes'), name);
  if (node) return node;
  throw new ApiFailure('not-found', `node ${JSON.stringify(name)} does not exist`, 'skein node list');
}
