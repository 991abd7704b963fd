import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import type { Row } from '../output/fields.ts';

/** Its identity tells it from a result that is really empty. */
export const forbidden: readonly Row[] = [];

/**
 * For a query that only adds to a command's result: a remote caller who lacks the right to it gets no rows.
 */
export function readableRows(query: Promise<readonly Row[]>): Promise<readonly Row[]> {
  return query.catch((error: unknown) => {
    if (error instanceof ApiCallError && 'status' in error && error.status === 403) return forbidden;
    throw error;
  });
}
