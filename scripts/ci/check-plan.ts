/** The rules of `npm run check` for test/plan.ts. */
import type { Row } from '../../test/plan.ts';
import { suiteOf } from '../suites.ts';

/** @param paths every test file of the project */
export function planProblems(
  plan: Readonly<Record<string, Row>>,
  paths: readonly string[],
): readonly string[] {
  const problems: string[] = [];
  for (const path of paths) {
    const suite = suiteOf(path);
    if (suite === undefined) problems.push(`${path} is in no suite. Add it to scripts/suites.ts.`);
    else if (suite !== 'unit' && !plan[path]) problems.push(`${path} has no row. Add one to test/plan.ts.`);
  }
  for (const path of Object.keys(plan))
    if (!paths.includes(path)) problems.push(`${path} does not exist. Remove its row from test/plan.ts.`);
  return problems;
}
