/** `/skein/v1/audit`: the audit trail. */
import { filter_schema, page_schema } from '../../../audit/record.ts';
import type { Resource } from '../../resource.ts';
import { typedRoute } from '../../typed-route.ts';

const names = Object.keys(filter_schema.shape);
const numeric = ['job', 'since', 'until', 'limit'];

export const audit_resource: Resource = typedRoute(
  'GET /skein/v1/audit',
  'Returns a page of the audit trail',
  { result: page_schema, query: names },
  ({ query, signal }, _body, cluster) => {
    const given = names.flatMap((name) => {
      const text = query.text(name);
      return text ? [[name, numeric.includes(name) ? Number(text) : text]] : [];
    });
    return cluster.call('audit.list', Object.fromEntries(given), signal);
  },
);
