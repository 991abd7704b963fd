/**
 * Finds projects and what they may use, and parses the names of the users and groups that have roles in them.
 */

import { because } from '../../errors/error-info.ts';
import type { Node } from '../model.ts';
import { refuse, shown } from '../store/refused.ts';
import type { TableReader } from '../store/table-reader.ts';
import type { Project } from './tables.ts';

/** Returns the project with this name. @throws Refused if it does not exist */
export function needProject(state: Pick<TableReader, 'get'>, name: string): Project {
  return (
    state.get('projects', name) ??
    refuse('not-found', `there is no project ${shown(name)}`, because('project-refuses'))
  );
}

/** Refuses an object that is neither shared nor in this project. The refusal does not name its owner. */
export function needUsable(
  kind: string,
  object: { readonly name: string; readonly project?: string } | undefined,
  project: string | undefined,
): void {
  if (object?.project !== undefined && object.project !== project)
    refuse(
      'denied',
      `${kind} ${object.name} can only be used within its own project`,
      because('project-refuses'),
    );
}

export function allowsNode(
  state: Pick<TableReader, 'get'>,
  project: string | undefined,
  node: Node,
): boolean {
  return state.get('projects', project ?? '')?.groups?.includes(node.group) ?? true;
}

/** @throws Refused if the node is outside the node groups that the project may use */
export function needAllowedNode(
  state: Pick<TableReader, 'get'>,
  project: string | undefined,
  node: Node,
): void {
  if (!allowsNode(state, project, node))
    refuse(
      'denied',
      `node ${node.name} is outside the node groups of project ${project}`,
      because('project-refuses'),
    );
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
