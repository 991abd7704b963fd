/**
 * The administration routes, which need the right `cluster:modify` even to read. The routes for tokens and
 * the audit trail are also open to some roles in a project. The API methods behind the routes check what the
 * caller may grant.
 */

import { includesRole } from '../../../../../config/projects/roles.ts';
import { HttpError } from '../../../../base/api/http-error.ts';
import { maySeeSecrets } from '../../redacted-methods.ts';
import { isDict, type RapiRequest } from '../../request.ts';
import type { Resource } from '../../resource.ts';
import { alert_target_resources } from './alert-targets.ts';
import { audit_resource } from './audit.ts';
import { join_token_resources } from './join-tokens.ts';
import { log_resource } from './logs.ts';
import { realm_resources } from './realms.ts';
import { token_resources } from './tokens.ts';
import { user_resources } from './users.ts';

/** Logs who made a change. These changes do not run as jobs, so no job records that. */
function logChange({ method, path }: Resource, request: RapiRequest): void {
  const { sessions, caller, address } = request.access;
  const body = isDict(request.body) ? request.body : {};
  sessions?.deps.env.log('info', 'an administrator made a change through the remote API', {
    user: `${caller?.kind} ${caller?.name}`,
    address,
    route: `${method} ${path}`,
    subject: Object.values(request.path)[0] ?? body['name'] ?? null,
  });
}

/** The routes that project members may use too. Their API methods restrict a member to their own project. */
const of_projects: readonly Resource[] = [...token_resources, audit_resource];

function forAdministrators(resource: Resource): Resource {
  const by_role = of_projects.includes(resource);
  const needed = token_resources.includes(resource) ? 'operator' : 'admin';
  return {
    ...resource,
    access: 'write',
    about: `${resource.about} (needs \`cluster:modify\`${by_role ? `, or the role ${needed} in a project` : ''})`,
    async answer(request, cluster) {
      const { caller, setHeader } = request.access;
      const has_role =
        by_role && [...(caller?.roles?.values() ?? [])].some((role) => includesRole(role, needed));
      if (!has_role && !maySeeSecrets(caller?.rights ?? []))
        throw new HttpError(
          403,
          `Forbidden: the ${caller?.kind} ${caller?.name} lacks cluster:modify for administration`,
        );
      setHeader('cache-control', 'no-store');
      const result = await resource.answer(request, cluster);
      if (resource.method !== 'GET') logChange(resource, request);
      return result;
    },
  };
}

export const admin_resources: readonly Resource[] = [
  ...token_resources,
  ...user_resources,
  ...realm_resources,
  ...join_token_resources,
  ...alert_target_resources,
  log_resource,
  audit_resource,
].map(forAdministrators);
