/**
 * Ganeti's programs take minutes for all cases. While placement is as it was released, a third of them is
 * enough.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { latest_release } from '../cluster/support-upgrade.ts';
import { subjects } from '../plan.ts';

/** Also true if git cannot tell. The help texts in `golden` change with every version. */
function placementHasChanged(): boolean {
  const paths = [...subjects.placement, 'bench/placement', 'src/text', ':!cli/htools/golden', ':!*.test.ts'];
  const options = { cwd: join(import.meta.dirname, '../..'), timeout: 60_000 };
  return spawnSync('git', ['diff', '--quiet', latest_release, '--', ...paths], options).status !== 0;
}

const takes_all = process.env.SKEIN_HTOOLS_CASES === 'all' || placementHasChanged();
const seed = Number(process.env.SKEIN_TEST_SEED ?? 1);

/** One of every three neighbours, in turning positions. Three successive seeds together take every case. */
export function chosen<T>(cases: readonly T[]): readonly T[] {
  return cases.filter((_, index) => takes_all || (index + Math.floor(index / 3) + seed) % 3 === 0);
}
