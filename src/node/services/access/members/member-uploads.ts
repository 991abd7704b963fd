/**
 * The access rules for image uploads. Without the right `cluster:modify`, a call is limited to the projects
 * that its caller administers. This file does no I/O.
 */

import { type Bearer, hasRole, mayAll, needAll, type Pass } from '../../../base/api/bearer.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { chosenProject } from './member-jobs.ts';

/**
 * For a caller without `cluster:modify`, sets the parameter `projects` to the UUIDs of the projects that they
 * administer.
 */
export function usesUploads<P>(who: Bearer, params: P, pass: Pass<P>): Promise<unknown> {
  if (mayAll(who, 'cluster', 'modify')) return pass(params);
  const projects = who.state.list('projects').filter(({ name }) => hasRole(who, name, 'admin'));
  if (projects.length === 0) needAll(who, 'cluster', 'modify', 'uploads');
  return pass({ ...params, projects: projects.map(({ uuid }) => uuid) });
}

export function createsUpload<P extends { project?: unknown }>(
  who: Bearer,
  params: P,
  pass: Pass<P>,
): Promise<unknown> {
  if (mayAll(who, 'cluster', 'modify') || !who.roles?.size) return usesUploads(who, params, pass);
  const { name } = chosenProject(who, params.project);
  if (hasRole(who, name, 'admin')) return pass({ ...params, project: name });
  throw new HttpError(403, `Forbidden: uploads need the role admin in the project ${name}`);
}
