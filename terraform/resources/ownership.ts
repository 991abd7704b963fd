/** What the resources that a project can own have in common. */

import { fieldsOf, hasReason } from '../../src/errors/error-info.ts';
import { hasRole, type Session } from '../cluster/session.ts';
import { type Attribute, text, type Values } from '../model/attributes.ts';

/**
 * The `project` attribute. It has no default, so that a configuration which omits it does not take an object
 * out of its project.
 */
export const owner: Attribute = text(
  'The project that owns it, or `""` for none. The default is the project of the provider\'s token.',
  { chosen: true, replaces: true, refers: ['project'] },
);

/** Omits an empty project, because a cluster of an older release refuses the parameter even then. */
export const projectParam = ({ project }: Values): Values => (project ? { project } : {});

/**
 * Refuses a replacement that would silently lose its project. An image or a security group would then be
 * visible to all other projects.
 */
export function refuseLostProject(session: Session, { name, project }: Values, config: Values): void {
  if (project && config['project'] === null && !hasRole(session, project, 'viewer'))
    throw new Error(
      `${name} belongs to the project ${project}, but its replacement would not; set project = "${project}", or "" for none`,
    );
}

/**
 * Whether a dry run may have failed only because the same apply has yet to create or change the project.
 * Capacity counts too, because the project's node groups limit it.
 */
export const awaitsProject = ({ pending }: Session, { project }: Values, error: unknown): boolean =>
  pending.has(`skein_project/${project}`) && (isAboutProject(error) || hasReason(error, 'no-capacity'));

/** Whether the project's existence or its settings have caused the error. */
export const isAboutProject = (error: unknown): boolean =>
  hasReason(error, 'project-refuses') ||
  hasReason(error, 'quota-exceeded') ||
  fieldsOf(error, 'not-found')?.kind === 'project';
