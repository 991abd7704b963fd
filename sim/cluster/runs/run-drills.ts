/**
 * A simulator run that has only drills: single faults in a healthy cluster, whose repair is timed. It is much
 * shorter than a whole random run, so the mutation tests use it.
 */

import type { Turn } from '../virtual-time.ts';
import { Drills } from '../workload/drills.ts';
import { startQuietCluster } from './quiet-cluster.ts';
import { settle } from './run-seed.ts';

const nodes = 4;
const duration_ms = 240_000;

/** @throws Breach if an oracle is violated. */
export async function runDrills(seed: number, turn: Turn): Promise<void> {
  const { cluster, acts, jobs } = await startQuietCluster(seed, nodes, turn);
  await new Drills(cluster, acts, jobs).run(duration_ms);
  acts.healAll();
  await settle(cluster, acts);
}
