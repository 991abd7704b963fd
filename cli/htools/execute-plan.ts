/**
 * `hbal -X`: carries a plan out, by jobs of the cluster that it was made for. A set of jobs is submitted at
 * once, and the next one only when all jobs of it have ended well. Interrupted (SIGINT) it ends after the set
 * that runs; at SIGTERM, or interrupted again, at once, and the jobs go on.
 *
 * Never: a first job when any move of the plan has none. The jobs and what is printed are Ganeti's: what runs
 * is migrated; what is down, or cannot be migrated, fails over.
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

/** Of a move. */
interface Planned {
  readonly instance: string;
  /** null: there is no such job, and `problem` says why. */
  readonly ops: readonly OpInput[] | null;
  readonly problem: string;
}

type JobSet = readonly Planned[];

const priorities: Readonly<Record<string, number>> = { low: 10, normal: 0, high: -10 };

/** To the exit status; throws {@link Failure}. */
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
 * A job for a move: its steps in Ganeti's order. A copy that is made is waited for before anything else is
 * done.
 */
function planned(step: Step, { instances, nodes }: PlacementCluster): Planned {
  const { name, uuid, status } = instances[step.instance]!;
  const named = { instance_name: name, instance_uuid: uuid };
  const to = (node: number) => ({ name: nodes[node]!.name, uuid: nodes[node]!.uuid });
  const over = (node: number): OpInput => ({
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
        return [over(primary)];
      case REPLACE_PRIMARY:
        return [over(old_secondary), ...copy(target), over(target)];
      case REPLACE_SECONDARY:
        return copy(target);
      case REPLACE_AND_FAILOVER:
        return [...copy(target), over(target)];
      case FAILOVER_AND_REPLACE:
        return [over(old_secondary), ...copy(target)];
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
  /** After the set that runs. */
  stop: boolean;
  /** Jobs of that set. */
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
