/**
 * Reads objects. A node answers a query only after it has caught up with the leader, so the answer is never
 * stale.
 */

import { RemoteError } from '../../cli/remote/client.ts';
import type { Session } from './session.ts';

export interface Key {
  readonly field: 'name' | 'uuid';
  readonly value: string;
}

interface Answer {
  readonly data: readonly (readonly [status: number, value: unknown])[][];
}

const unknown_field = 1;
/** Fields that earlier releases do not know. The provider also works without them. */
const later_fields: readonly string[] = [
  'project',
  'site_role',
  'reserved_tags',
  'backup_limits',
  'pools',
  'disk.pools',
  'former_uuids',
  'devices',
  'device_pools',
];

export async function queryRows<Row>(
  session: Session,
  kind: string,
  fields: readonly (keyof Row & string)[],
  qfilter: readonly string[] | null = null,
): Promise<Row[]> {
  const body = { fields, qfilter };
  const { data } = await session.request<Answer>('PUT', `/2/query/${kind}?native=1`, body);
  const unknown = fields.find(
    (name, at) => !later_fields.includes(name) && data[0]?.[at]?.[0] === unknown_field,
  );
  if (unknown) throw new Error(`the node does not know the ${kind} field ${unknown}; upgrade Skein on it`);
  return data.map((cells) => Object.fromEntries(fields.map((name, at) => [name, cells[at]![1]])) as Row);
}

/** Resolves with no rows if the token may not read them. */
export const unlessForbidden = <Row>(rows: Promise<readonly Row[]>): Promise<readonly Row[]> =>
  rows.catch((error: unknown) => {
    if (error instanceof RemoteError && error.status === 403) return [];
    throw error;
  });

/** Resolves with null if the object does not exist, or if the token may not read it. */
export async function queryRow<Row>(
  session: Session,
  kind: string,
  fields: readonly (keyof Row & string)[],
  { field, value }: Key,
): Promise<Row | null> {
  const rows = await queryRows<Record<string, unknown>>(session, kind, fields, ['==', field, value]);
  // Compare exactly, because the filter for web1 also matches web1.example.org.
  return (rows.find((row) => row[field] === value) as Row | undefined) ?? null;
}
