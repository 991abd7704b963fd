/**
 * Divides the scenarios among the `part-` files of sim/scenarios. One file for all of them would take so long
 * that the runner could not tell a slow machine from a hang. Adding a file makes every part smaller.
 */
import assert from 'node:assert/strict';
import { globSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { test } from 'node:test';
import { runScenario, scenarioNames } from '../run-scenarios.ts';

export function testPart(path: string): void {
  const parts = globSync('part-*.test.ts', { cwd: dirname(path) }).sort();
  const own = scenarioNames().filter((_name, index) => parts[index % parts.length] === basename(path));
  for (const name of own)
    test(name, async () => {
      const { wrong } = await runScenario(name, false);
      assert.deepEqual(wrong, []);
    });
}
