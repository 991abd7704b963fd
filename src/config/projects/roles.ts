/** Compares the roles that users have in projects. Each role includes the lower ones. */

import type { Role } from './project-schemas.ts';

/** A caller's roles, by the name of the project. */
export type Roles = ReadonlyMap<string, Role>;

const ranks: Readonly<Record<Role, number>> = { viewer: 1, operator: 2, admin: 3 };

export function includesRole(held: Role | undefined, needed: Role): boolean {
  return held !== undefined && ranks[held] >= ranks[needed];
}
