import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type SiteName, sites } from './sites/all.ts';
import { runWalk } from './steps.ts';

export const seed = Number(process.env.SKEIN_TEST_SEED ?? 1);

/**
 * Declares the random walk test for one site. It runs as many steps as fit into `usual_s` seconds, which
 * SKEIN_WALK_S overrides.
 */
export async function testWalk(on: SiteName, usual_s: number, only?: string): Promise<void> {
  const seconds = Number(process.env.SKEIN_WALK_S || usual_s);
  assert.ok(seconds > 0, `SKEIN_WALK_S is "${process.env.SKEIN_WALK_S}", but it must be a positive number.`);
  test(`a random walk on ${on} keeps all data`, { skip: await sites[on].prepare() }, async (t) => {
    t.diagnostic(await runWalk(t, { on, seed, steps: Number.POSITIVE_INFINITY, seconds, only }));
  });
}
