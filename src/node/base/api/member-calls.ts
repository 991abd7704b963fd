/** What several API methods need from the cluster. */
import type { Command } from '../../../config/commands.ts';
import type { Node } from '../../../config/model.ts';
import { findNamed } from '../../../ops/engine/full-names.ts';
import type { Member } from '../member-types.ts';
import type { PeerResult } from '../peer-calls.ts';
import { ApiFailure } from './api-server.ts';

export const read_timeout_ms = 10_000;
export const submit_timeout_ms = 30_000;

/** The member that leads, even if this node reaches it only through a peer; 0 if none is known. */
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

/** @throws ApiFailure `not-found` */
export function needNode({ state }: Pick<Member, 'state'>, name: string): Node {
  const node = findNamed(state.list('nodes'), name);
  if (node) return node;
  throw new ApiFailure('not-found', `node ${JSON.stringify(name)} does not exist`, 'skein node list');
}
