/**
 * Declares the tables of the replicated state that hold tokens, users, sessions and realms (LDAP or OpenID
 * Connect login sources).
 */

import type { JoinSettings } from '../nodes/tables.ts';
import type { Role } from '../projects/project-schemas.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type { ExternalUser, Realm } from './realm-schemas.ts';
import type * as schemas from './token-schemas.ts';
import type { Session, User } from './user-schemas.ts';

export const access_tables = {
  tokens: table<JoinToken>({ level: 1 }),
  api_tokens: table<ApiToken>({ level: 2, what: 'API tokens', limit: 1_000, order: 14 }),
  users: table<User>({ level: 3, limit: 1_000, order: 17 }),
  sessions: table<Session>({ level: 3, disposable: true }),
  realms: table<Realm>({ level: 4, limit: 8 }),
  /**
   * The users who have logged in through a realm. This table needs no limit, because a user is only kept
   * while they have a session or a token, and those are limited.
   */
  external_users: table<ExternalUser>({ level: 4, disposable: true }),
};

/** A one-time permission for a host to join the cluster. Only the SHA-256 of its secret is stored. */
export interface JoinToken {
  readonly id: string;
  readonly secret_hash: string;
  readonly expires: number;
  /**
   * The ID of the host that has used the token, or '' if the token is unused. Only this host can retry the
   * join.
   */
  readonly used_by: string;
  readonly group: string;
  readonly master_capable: boolean;
  readonly vm_capable: boolean;
  readonly node?: JoinSettings;
  /** The UUID of the existing node that the joining host replaces. */
  readonly replaces?: string;
}
export interface ApiToken extends Infer<typeof schemas.apiToken> {
  /** The ID of the realm user who created this token, directly or through another token. */
  readonly owner?: string;
  /** A token of a project has both `project` and `role`, and its `rights` are empty. */
  readonly project?: string;
  readonly role?: Role;
  /**
   * The name of the local user who created this project token. The token is removed if that user loses the
   * role.
   */
  readonly maker?: string;
}
