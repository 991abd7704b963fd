/**
 * `hbal -X`: executes a balancing plan as jobs on the cluster for which it was made. The moves are grouped
 * into job sets, whose jobs can run in parallel. The jobs of one set are submitted together, and the next set
 * only after all of them have succeeded. After SIGINT, it exits when the current set has ended. After SIGTERM
 * or a second SIGINT, it exits at once, and the jobs keep running.
 *
 * No job is submitted if any move of the plan cannot be run as a job. The jobs and the output match Ganeti's:
 * running instances are migrated, and instances that are stopped or cannot be migrated are failed over.
 */
import type { OpInput } from '../../src/config/model.ts';
import type { Step } from '../../src/placement/balance/balance.ts';
import { splitJobsets } from '../../src/placement/balance/jobsets.ts';
import { isRunning, type PlacementCluster } from '../../src/placement/model/cluster.ts';
import {
  FAILOVER,
  FAILOVER_AND_REPLACE,
  FAILOVER_TO_ANY,
  REPLACE_AND_FAILOVER,
  REPLACE_PRIMARY,
  REPLACE_SECONDARY,
} from '../../src/placement/model/moves.ts';
import type { Table } from '../../src/placement/model/table.ts';
import { type Agent, AgentError, type EndedJob } from './agent.ts';
import type { CommonOptions } from './options.ts';
import { Failure, skein_version, type World } from './program.ts';

/** The job for one move. */
interface Planned {
  readonly instance: string;
  /** The job's opcodes, or null if the move cannot be run as a job. `problem` then gives the reason. */
  readonly ops: readonly OpInput[] | null;
  readonly problem: string;
}

type JobSet = readonly Planned[];

const priorities: Readonly<Record<string, number>> = { low: 10, normal: 0, high: -10 };

/** Executes the plan and resolves with the exit status. Throws {@link Failure} if it cannot be completed. */
export async function executePlan(
  options: CommonOptions,
  socket: string,
  world: World,
  { cluster, rules }: Table,
  steps: readonly Step[],
): Promise<number> {
  const all = splitJobsets(steps, rules?.rules ?? null);
  const sets = (options.first_job_group ? all.slice(0, 1) : all).map((set) =>
    set.map((step) => planned(step, cluster)),
  );
  const problems = new Set(
    sets
      .flat()
      .flatMap(({ instance, ops, problem }) => (ops === null ? [`  ${instance}: ${problem}\n`] : [])),
  );
  if (problems.size > 0) {
    throw new Failure(
      `hbal: nothing was submitted, because some moves cannot be run as jobs:\n${[...problems].join('')}`,
    );
  }
  const run: Run = { options, world, sets, stop: false, running: [] };
  const at_once = Promise.withResolvers<number>();
  const endNow = (): void => {
    world.out('Double cancel request, exiting now...\n');
    if (run.running.length > 0) world.out(`Jobs still running: ${run.running.join(',')}\n`);
    at_once.resolve(2);
  };
  const undo = [
    world.onSignal('SIGTERM', endNow),
    world.onSignal('SIGINT', () => {
      if (run.stop) return endNow();
      run.stop = true;
      world.out('Cancel request registered, will exit at the end of the current job set...\n');
    }),
  ];
  let agent: Agent | null = null;
  try {
    agent = await world.openAgent(socket === '' ? null : socket);
    return await Promise.race([runSets(run, agent), at_once.promise]);
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    const jobs = run.running.length === 0 ? '' : `, while these jobs were running: ${run.running.join(',')}`;
    throw new Failure(`hbal: ${error.message}${jobs}`);
  } finally {
    for (const takeBack of undo) takeBack();
    await agent?.close();
  }
}

/**
 * Builds the job for a move, with its opcodes in Ganeti's order. After a replica is replaced, the job waits
 * for the resync before it continues.
 */
function planned(step: Step, { instances, nodes }: PlacementCluster): Planned {
  const { name, uuid, status } = instances[step.instance]!;
  const named = { instance_name: name, instance_uuid: uuid };
  const to = (node: number) => ({ name: nodes[node]!.name, uuid: nodes[node]!.uuid });
  const migrateTo = (node: number): OpInput => ({
    OP_ID: 'OP_INSTANCE_MIGRATE',
    ...named,
    target_node: to(node).name,
    target_node_uuid: to(node).uuid,
    allow_failover: true,
  });
  const copy = (node: number): readonly OpInput[] => [
    {
      OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
      ...named,
      mode: 'replace_new_secondary',
      remote_node: to(node).name,
      remote_node_uuid: to(node).uuid,
    },
    { OP_ID: 'OP_INSTANCE_AWAIT_SYNC', ...named },
  ];
  const { kind, target, old_secondary, primary } = step;
  if (kind !== FAILOVER && kind !== FAILOVER_TO_ANY && !isRunning(status)) {
    const problem = `it is stopped, and hbal replaces only the replicas of running instances; start it, or use --exclude-instances=${name}`;
    return { instance: name, ops: null, problem };
  }
  const ops = ((): readonly OpInput[] => {
    switch (kind) {
      case FAILOVER:
      case FAILOVER_TO_ANY:
        return [migrateTo(primary)];
      case REPLACE_PRIMARY:
        return [migrateTo(old_secondary), ...copy(target), migrateTo(target)];
      case REPLACE_SECONDARY:
        return copy(target);
      case REPLACE_AND_FAILOVER:
        return [...copy(target), migrateTo(target)];
      case FAILOVER_AND_REPLACE:
        return [migrateTo(old_secondary), ...copy(target)];
      default:
        return kind satisfies never;
    }
  })();
  return { instance: name, ops, problem: '' };
}

interface Run {
  readonly options: CommonOptions;
  readonly world: World;
  readonly sets: readonly JobSet[];
  /** Whether to stop after the current job set. */
  stop: boolean;
  /** The IDs of the jobs of the current set. */
  running: readonly number[];
}

async function runSets(run: Run, agent: Agent): Promise<number> {
  const { options, world, sets } = run;
  const priority = priorities[options.priority ?? 'normal']!;
  const reason = options.reason ?? `hbal ${skein_version} called`;
  const done: string[] = [];
  for (const [at, set] of sets.entries()) {
    if (run.stop) {
      endEarly(world, done, sets.slice(at));
      return 0;
    }
    run.running = await agent.submit(set.map(({ ops }) => ({ ops: ops!, priority, reason })));
    world.out(`Got job IDs ${run.running.join(',')}\n`);
    const ended: EndedJob[] = [];
    for (const id of run.running) ended.push(await agent.ended(id));
    run.running = [];
    needSuccess(world, set, ended);
    const states = ended.map(({ id, status }) => `(${id},${statusName(status)})`);
    done.push(`(${JSON.stringify(setTitle(set))},[${states.join(',')}])`);
  }
  return 0;
}

function needSuccess(world: World, set: JobSet, ended: readonly EndedJob[]): void {
  const failures = ended.filter(({ status }) => status !== 'success');
  if (failures.length === 0) return;
  for (const [at, { id, problem }] of ended.entries()) {
    if (problem !== null) world.err(`job ${id} (${set[at]!.instance}): ${problem}\n`);
  }
  const states = failures.map(({ id, status }) => `(JobId {fromJobId = ${id}},${statusName(status)})`);
  throw new Failure(`hbal: Not all jobs completed successfully: [${states.join(',')}]\nAborting.\n`);
}

function endEarly(world: World, done: readonly string[], left: readonly JobSet[]): void {
  const titles = left.map((set) => JSON.stringify(setTitle(set)));
  world.out(
    `Exiting early due to user request, \n${done.length}jobset(s) submitted: \n[${done.join(',')}]\n` +
      `${left.length} jobset(s) not submitted:\n[${titles.join(',')}]\n`,
  );
}

const setTitle = (set: JobSet): string =>
  `Executing jobset for instances ${set.map(({ instance }) => instance).join(',')}`;

const statusName = (status: EndedJob['status']): string => `JOB_STATUS_${status.toUpperCase()}`;
