/** Finds projects, and reads the names of their members. */

import { refuse, shown } from '../store/refused.ts';
import type { TableReader } from '../store/table-reader.ts';
import type { Project } from './tables.ts';

/** @throws Refused */
export function needProject(state: Pick<TableReader, 'get'>, name: string): Project {
  return state.get('projects', name) ?? refuse('not-found', `there is no project ${shown(name)}`);
}

export type Member =
  | { readonly kind: 'user'; readonly name: string }
  | { readonly kind: 'group'; readonly realm: string; readonly name: string };

/** Reads `user:NAME` or `group:REALM:NAME`. The name of a group may contain colons. */
export function parseMember(member: string): Member | null {
  const [, user, realm, group] = /^(?:user:(.+)|group:([^:]+):(.+))$/.exec(member) ?? [];
  if (user !== undefined) return { kind: 'user', name: user };
  return realm === undefined || group === undefined ? null : { kind: 'group', realm, name: group };
}
