/**
 * Summarizes in one word the state of an instance's replication to a paired cluster. Members of a project
 * (tenants) may see this word, but not an error's text, which may name other instances. This file does no
 * I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import { conflictsOf, replicaStatusOf } from './site-status.ts';
import type { ReplicaStatus } from './status-types.ts';

export type ReplicationState = 'current' | 'pending' | 'overdue' | 'failing' | 'stopped' | 'diverged';

export function replicationState({
  conflict,
  role,
  peer_role,
  every_s,
  error,
  overdue,
  age_s,
}: ReplicaStatus): ReplicationState {
  if (conflict || role === 'diverged' || peer_role === 'diverged') return 'diverged';
  if (every_s === null) return 'stopped';
  if (error !== null) return 'failing';
  if (overdue) return 'overdue';
  return age_s === null ? 'pending' : 'current';
}

/** Returns the instance's replication state, or null if the instance is not replicated. */
export function replicationStateOf(state: StateView, uuid: string, wall_s: number): ReplicationState | null {
  const replica = state.get('site_replicas', uuid);
  return replica
    ? replicationState(replicaStatusOf(state, replica, null, conflictsOf(state, [replica], []), wall_s))
    : null;
}
