/**
 * The cluster's pool of users for `security_model=pool`: ranges, which come and go whole, as in Ganeti. Pure.
 */
import { limits } from '../../../config/limits.ts';
import type { Cluster } from '../../../config/model.ts';
import { integer, listOf, type Param, wrongInput } from '../../params.ts';

type Pool = NonNullable<Cluster['uid_pool']>;

const pair = listOf(integer(1, 2 ** 31 - 1), 2);

/** Never root. */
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

/** As Ganeti writes them: `4000-4019`, `4100`. */
export const rangeTexts = (pool: Pool): readonly string[] =>
  pool.map((range) => [...new Set(range)].join('-'));

/** @throws OpError where a range that is to go is not there */
export function changedPool(pool: Pool, add: Pool, remove: Pool): Pool {
  const ranges = new Map([...pool, ...add].map((range) => [String(range), range]));
  for (const range of remove)
    if (!ranges.delete(String(range)))
      throw wrongInput(
        `remove_uids has ${rangeTexts([range])}: expected a range of the pool (${rangeTexts(pool).join(', ') || 'the pool is empty'})`,
      );
  return [...ranges.values()].sort(([a], [b]) => a - b);
}
