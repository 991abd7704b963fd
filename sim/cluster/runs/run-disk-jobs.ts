/**
 * Runs only the jobs on disks and the faults at their steps (workload/disk-jobs.ts). Without other faults,
 * most of these jobs reach their later steps, where copies are given up.
 */
import { Knobs } from '../../kit/knobs.ts';
import type { Marks } from '../../kit/marks.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import { FaultScene } from '../faults/fault-scene.ts';
import type { Mark } from '../mark-names.ts';
import type { Turn } from '../virtual-time.ts';
import { DiskJobs } from '../workload/disk-jobs.ts';
import { quietOptions } from './quiet-cluster.ts';
import { settle } from './run-seed.ts';

const duration_ms = 300_000;

export async function runDiskJobs(
  seed: number,
  turn: Turn,
  trace: Trace = new Trace(),
  observe?: (cluster: SimCluster) => void,
): Promise<Marks<Mark>> {
  const nodes = new Knobs(seed).integer(4, 5);
  const cluster = new SimCluster({ ...quietOptions(seed, nodes, turn, trace), candidate_pool_size: nodes });
  observe?.(cluster);
  await cluster.found();
  await cluster.joinAll();
  await cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);
  await cluster.run(5_000);
  const acts = new Acts(cluster);
  const scene = new FaultScene(cluster, acts);
  scene.on = true;
  new DiskJobs(scene, 1).start();
  await cluster.run(duration_ms);
  scene.on = false;
  acts.healAll();
  await settle(cluster, acts);
  return cluster.marks;
}
