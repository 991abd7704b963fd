/** Tokens, users and sessions as the state holds them. */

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
  /** The limits on sessions and tokens also bound this table. */
  external_users: table<ExternalUser>({ level: 4, disposable: true }),
};

/** A one-time permission to join. Only the SHA-256 of its secret is stored. */
export interface JoinToken {
  readonly id: string;
  readonly secret_hash: string;
  readonly expires: number;
  /** '' until it is used. Then it is bound to this peer, so that only this peer can retry. */
  readonly used_by: string;
  readonly group: string;
  readonly master_capable: boolean;
  readonly vm_capable: boolean;
  readonly node?: JoinSettings;
  /** The UUID of the node whose place the host takes. */
  readonly replaces?: string;
}
export interface ApiToken extends Infer<typeof schemas.apiToken> {
  /** The ID of the user of a realm who has created it, directly or through another token. */
  readonly owner?: string;
  /** A token of a project has both of these, and no rights. */
  readonly project?: string;
  readonly role?: Role;
  /** The name of the local user on whose role it depends. */
  readonly maker?: string;
}
