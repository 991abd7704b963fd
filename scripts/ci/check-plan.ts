/** The rules of `npm run check` for test/plan.ts. */
import type { Row } from '../../test/plan.ts';
import { suiteOf } from '../suites.ts';
import { setupSeconds, share_s, testFiles } from './choose.ts';
import { remainingQueue } from './full-run.ts';
import { by_load } from './overlap.ts';
import { imaginedMachine, runQueue } from './schedule.ts';

const longest_plan_minutes = 360;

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
    else if (suite === 'unit' && plan[path])
      problems.push(`${path} is in the quick suite. Remove its row from test/plan.ts.`);
  }
  for (const { path, seconds, needs = [], release_only } of testFiles(plan)) {
    if (!paths.includes(path)) problems.push(`${path} does not exist. Remove its row from test/plan.ts.`);
    if (release_only === undefined && seconds + setupSeconds(needs) > share_s)
      problems.push(
        `${path} exceeds a share of ${share_s} s. Divide it, or mark it as release_only in test/plan.ts.`,
      );
  }
  return problems;
}

/** How long a full run would take for the plan's files and their packages, without the quick suite. */
export async function scheduledMinutes(plan: Readonly<Record<string, Row>>): Promise<number> {
  const machine = imaginedMachine(0, 1, () => undefined);
  await runQueue(remainingQueue(testFiles(plan), [], undefined), machine, Number.POSITIVE_INFINITY, by_load);
  return Math.ceil(machine.now() / 60);
}

export function lengthProblems(minutes: number): readonly string[] {
  if (minutes <= longest_plan_minutes) return [];
  return [
    `The files of test/plan.ts take ${minutes} minutes, but at most ${longest_plan_minutes} are allowed. ` +
      'Shorten, measure or remove tests. Those that are alone or heavy cost the most.',
  ];
}
