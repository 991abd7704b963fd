/**
 * The API method `audit.list`. It merges this node's records with those of the nodes that hold the whole
 * trail (the holders). It needs no leader.
 */

import { ApiFailure } from '../../base/api/api-server.ts';
import { hasRole, mayAll } from '../../base/api/bearer.ts';
import { HttpError } from '../../base/api/http-error.ts';
import { clusterMethod } from '../../base/api/method.ts';
import type { Member } from '../../base/member-types.ts';
import { administers } from '../access/administration.ts';
import { holdersOf } from './copies.ts';
import { type AuditPage, cursorOf, filter_schema, newest } from './record.ts';

const timeout_ms = 20_000;

/**
 * Removes node names from a page, because project members may not see nodes. They occur in warnings and in
 * the moves of instances.
 */
function withoutNodes(page: AuditPage): AuditPage {
  const records = page.records.map((record) =>
    record.changes
      ? { ...record, changes: record.changes.filter(({ name }) => !/(^| )node$/.test(name)) }
      : record,
  );
  return { ...page, records, warnings: page.warnings.length > 0 ? ['some records may be missing'] : [] };
}

export const audit_methods = {
  'audit.list': clusterMethod({
    params: filter_schema,
    help: 'skein audit --help',
    access(who, filter, pass) {
      const project = who.state.get('projects', String(filter.project));
      if (project && !mayAll(who, 'cluster', 'modify') && hasRole(who, project.name, 'admin'))
        return pass({ ...filter, project: project.uuid }).then((page) => withoutNodes(page as AuditPage));
      if (who.roles?.size && !mayAll(who, 'cluster', 'modify'))
        throw new HttpError(
          403,
          'Forbidden: the parameter project must name a project in which you have the role admin',
        );
      return administers(who, filter, pass);
    },
    async run({ state, mesh, file }: Member, filter, { signal }): Promise<AuditPage> {
      const nodes = new Map(holdersOf(state.list('nodes')).map(({ member, name }) => [member, name]));
      nodes.set(file.member, file.node_name);
      // The extra record shows whether there is another page.
      const limit = filter.limit + 1;
      const warnings: string[] = [];
      const answers = await Promise.all(
        [...nodes].map(async ([member, name]) => {
          try {
            const { records, problems } = await mesh.call(
              member,
              'audit.read',
              { ...filter, limit },
              { timeout_ms, signal },
            );
            warnings.push(...problems.map((problem) => `${name}: ${problem}`));
            return records;
          } catch (error) {
            warnings.push(`cannot read the audit trail on ${name}: ${(error as Error).message}`);
            return null;
          }
        }),
      );
      if (answers.every((answer) => answer === null))
        throw new ApiFailure('unavailable', warnings.join('; '), 'skein status');
      const found = newest(
        answers.flatMap((answer) => answer ?? []),
        limit,
      );
      const records = found.slice(0, filter.limit);
      return { records, cursor: found.length === limit ? cursorOf(records.at(-1)!) : null, warnings };
    },
  }),
};
