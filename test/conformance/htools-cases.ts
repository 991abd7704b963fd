/**
 * Selects the cases for the comparison with Ganeti's htools, which take minutes for all of them. If the
 * placement code is unchanged since the last release, a third of the cases is enough.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { latest_release } from '../cluster/support-upgrade.ts';
import { subjects } from '../plan.ts';

/**
 * Returns whether the placement code differs from the last release, or true if git cannot tell. `golden` is
 * ignored, because its help texts change with every version.
 */
function placementHasChanged(): boolean {
  const paths = [...subjects.placement, 'bench/placement', 'src/text', ':!cli/htools/golden', ':!*.test.ts'];
  const options = { cwd: join(import.meta.dirname, '../..'), timeout: 60_000 };
  return spawnSync('git', ['diff', '--quiet', latest_release, '--', ...paths], options).status !== 0;
}

const takes_all = process.env.SKEIN_HTOOLS_CASES === 'all' || placementHasChanged();
const seed = Number(process.env.SKEIN_TEST_SEED ?? 1);

/**
 * Returns all cases, or one out of every three consecutive ones at rotating positions. Three successive seeds
 * together cover every case.
 */
export function chosen<T>(cases: readonly T[]): readonly T[] {
  return cases.filter((_, index) => takes_all || (index + Math.floor(index / 3) + seed) % 3 === 0);
}
