/**
 * Parses and changes the cluster's pool of user IDs for `security_model=pool`. As in Ganeti, the pool
 * consists of ranges, which are added and removed as a whole.
 */
import { limits } from '../../../config/limits.ts';
import type { Cluster } from '../../../config/model.ts';
import { integer, listOf, type Param, wrongInput } from '../../params.ts';

type Pool = NonNullable<Cluster['uid_pool']>;

const pair = listOf(integer(1, 2 ** 31 - 1), 2);

/** A list of UID ranges. UID 0 (root) is not allowed. */
export const uid_ranges: Param<Pool> = listOf<Pool[number]>(
  {
    required: true,
    schema: { ...pair.schema, minItems: 2 },
    expected: 'a pair of user IDs (first and last), each at least 1',
    read(value) {
      const [first, last] = pair.read(value) ?? [];
      return first !== undefined && last !== undefined && first <= last
        ? ([first, last] as const)
        : undefined;
    },
  },
  limits.uid_ranges,
);

/** Formats the ranges as Ganeti does: `4000-4019`, `4100`. */
export const rangeTexts = (pool: Pool): readonly string[] =>
  pool.map((range) => [...new Set(range)].join('-'));

/** @throws OpError if a range to remove is not in the pool. */
export function changedPool(pool: Pool, add: Pool, remove: Pool): Pool {
  const ranges = new Map([...pool, ...add].map((range) => [String(range), range]));
  for (const range of remove)
    if (!ranges.delete(String(range)))
      throw wrongInput(
        `remove_uids has ${rangeTexts([range])}: expected a range of the pool (${rangeTexts(pool).join(', ') || 'the pool is empty'})`,
      );
  return [...ranges.values()].sort(([a], [b]) => a - b);
}
