/**
 * A small simulated cluster in which nothing fails by chance, with instances for randomly generated jobs to
 * work on.
 */
import type { Job, OpInput } from '../../../src/config/model.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { type ClusterOptions, SimCluster } from '../cluster.ts';
import type { Turn } from '../virtual-time.ts';
import { RecipeJobs } from '../workload/recipe-jobs.ts';

export interface QuietCluster {
  readonly cluster: SimCluster;
  readonly acts: Acts;
  readonly jobs: RecipeJobs;
  /** Resolves when no job is left. */
  rest(): Promise<void>;
  /** Resolves with the job when it and all others have ended. */
  finish(ops: readonly OpInput[]): Promise<Job>;
}

export function quietOptions(seed: number, nodes: number, turn: Turn, trace: Trace): ClusterOptions {
  return {
    seed,
    nodes,
    turn,
    trace,
    drift: 0,
    lease: 'default',
    candidate_pool_size: 3,
    delays: { least_ms: 0.1, mean_ms: 0.3 },
    habits: {
      sync_ms: 2,
      pipe_ms: 0.1,
      deaf_guests: 0,
      mute_monitors: 0,
      master_ip_fails: 0,
      master_ip_hangs: 0,
      os_fails: 0,
      start_fails: 0,
    },
  };
}

export async function startQuietCluster(
  seed: number,
  nodes: number,
  turn: Turn,
  trace: Trace = new Trace(),
): Promise<QuietCluster> {
  const cluster = new SimCluster(quietOptions(seed, nodes, turn, trace));
  await cluster.found();
  await cluster.joinAll();
  await cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);
  await cluster.run(5_000);
  const acts = new Acts(cluster);
  const jobs = new RecipeJobs(cluster, acts);
  const rest = (): Promise<void> =>
    cluster.until(
      'the end of all jobs',
      600_000,
      () => acts.idle && cluster.leader()?.member.state.find('jobs', 'open').length === 0,
    );

  async function finish(ops: readonly OpInput[]): Promise<Job> {
    const request = jobs.submit(ops);
    await rest();
    return cluster
      .leader()!
      .member.state.list('jobs')
      .find(({ request_id }) => request_id === request)!;
  }

  jobs.restock();
  await rest();
  return { cluster, acts, jobs, rest, finish };
}
