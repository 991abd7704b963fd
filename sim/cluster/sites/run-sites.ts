/**
 * One run of the simulation of two clusters (sites) that replicate instances to each other. It plays every
 * episode of episodes.ts once, in a random order, and then the rounds of lives.ts.
 */

import { Trace } from '../../kit/trace.ts';
import { op } from '../recipes/recipe.ts';
import { settle } from '../runs/run-seed.ts';
import type { Turn } from '../virtual-time.ts';
import { episodes, injectFault } from './episodes.ts';
import { runLives } from './lives.ts';
import type { SiteOracle } from './oracle.ts';
import { type Pair, rule, startPair, withRole } from './pair.ts';
import { awaitCalm, recover } from './recover.ts';

/**
 * Stops replication and checks each cluster for convergence. The single-cluster oracles look for leftovers
 * only when no job runs.
 */
async function windUp(pair: Pair): Promise<void> {
  const [prod, dr] = pair.sites;
  await awaitCalm(pair);
  if (withRole(dr, 'primary').length > 0) await dr.finish(op('SITE_SWITCH', { site_name: prod.name }));
  await prod.finish(op('REPLICATION_REMOVE', { rule_name: rule.rule_name }));
  for (const site of pair.sites)
    await site.finish(op('SITE_REHEARSE', { site_name: site.peer.name, clean_up: true }));
  for (const { cluster, acts } of pair.sites) await settle(cluster, acts);
}

/** @throws Breach if an oracle is violated. */
export async function runSites(
  seed: number,
  turn: Turn,
  trace: Trace = new Trace(),
  names: readonly string[] = Object.keys(episodes),
): Promise<SiteOracle['counts']> {
  const pair = await startPair(seed, turn, trace);
  const { knobs, sites } = pair;
  // This fault hits the first transfers and the creation of the instances' copies at the second site.
  await pair.run(knobs.range(0, 3_000));
  injectFault(pair);
  await pair.run(knobs.pick([1_000, 40_000]));
  await recover(pair);
  const left = [...names];
  while (left.length > 0) {
    const name = left.splice(knobs.integer(0, left.length - 1), 1)[0]!;
    const site = knobs.pick(sites.filter((each) => withRole(each, 'primary').length > 0));
    site.cluster.note('episode', name);
    await episodes[name]!(pair, site);
    await recover(pair);
  }
  await windUp(pair);
  await runLives(pair, 8);
  return pair.oracle.counts;
}
