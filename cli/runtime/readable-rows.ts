import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import type { Row } from '../output/fields.ts';

/**
 * The empty result of a forbidden query. Compare by identity to distinguish it from a result that is really
 * empty.
 */
export const forbidden: readonly Row[] = [];

/**
 * Wraps an optional query. If a remote caller lacks the right for it, it resolves with `forbidden` instead of
 * failing the command.
 */
export function readableRows(query: Promise<readonly Row[]>): Promise<readonly Row[]> {
  return query.catch((error: unknown) => {
    if (error instanceof ApiCallError && 'status' in error && error.status === 403) return forbidden;
    throw error;
  });
}
