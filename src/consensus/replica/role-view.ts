/** The role of a member as it is reported to listeners, and comparisons that detect its changes. */
import type { CoreStatus, MemberId, Role } from '../types.ts';

export interface RoleView {
  readonly role: Role;
  readonly leader: MemberId;
  readonly term: number;
  /**
   * Whether this member is the leader and has applied an entry of its own term. All earlier entries are then
   * applied too.
   */
  readonly established: boolean;
}

/** @param applied_term the term of the last applied entry */
export function roleView({ role, leader, term }: CoreStatus, applied_term: number): RoleView {
  return { role, leader, term, established: role === 'leader' && applied_term === term };
}

export function sameView(a: RoleView, b: RoleView): boolean {
  return a.role === b.role && a.leader === b.leader && a.term === b.term && a.established === b.established;
}

/** Returns whether the member has been the leader, in the same term, from `before` to `now`. */
export function sameLead(before: RoleView, now: RoleView): boolean {
  return before.role === 'leader' && now.role === 'leader' && before.term === now.term;
}
