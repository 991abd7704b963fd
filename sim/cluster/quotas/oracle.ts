/**
 * Oracle O18: no Raft entry raises a project's usage above a limit, and a quota refuses only changes that
 * would do so.
 */
import type { State } from '../../../src/config/api.ts';
import type { ApplyResult, Command } from '../../../src/config/commands.ts';
import { jobKey } from '../../../src/config/keys.ts';
import type { Project } from '../../../src/config/model.ts';
import { createState } from '../../../src/config/store/state.ts';
import { type Amounts, countUsage, resources } from './usage.ts';

type StepEnd = Extract<Command, { type: 'step-end' }>;

const never_refused =
  /FAILOVER|MIGRATE|REMAKE|ROLLBACK|REMOVE|REPAIR|REPLACE|RECREATE|STARTUP|SHUTDOWN|REPLICA_|SITE_/;

function stepsIn(command: Command): readonly StepEnd[] {
  if (command.type === 'batch') return command.commands.flatMap(stepsIn);
  return command.type === 'step-end' && command.commands.length > 0 ? [command] : [];
}

/** The state that the step would have led to if no project had a quota. */
function withoutQuotas(state: State, { commands, time }: StepEnd): State {
  const copy = createState();
  const entries = [...state.entries()].map((entry) =>
    entry.table === 'projects' ? { ...entry, value: { ...(entry.value as Project), quota: {} } } : entry,
  );
  copy.load(0, entries);
  const wanted = commands.flatMap((each) =>
    each.type === 'quota-hold' ? (each.commands as Command[]) : each,
  );
  copy.apply(1, { type: 'batch', time, commands: wanted });
  return copy;
}

export class QuotaOracle {
  readonly #fail: (what: string) => void;
  readonly #watched = new WeakSet<State>();
  /**
   * The highest quota limit that applied while a job was open, by job, project and resource. A job may finish
   * what it began before the limit was lowered.
   */
  readonly #highest = new Map<string, number>();
  /**
   * The last Raft index that was checked, by generation of the cluster (each disaster recovery starts one).
   * One replica is enough, because oracle O5 checks that all replicas have the same state.
   */
  readonly #judged = new Map<number, number>();
  refusals = 0;
  rises = 0;

  constructor(fail: (what: string) => void) {
    this.#fail = fail;
  }

  watch(state: State, generation: number): void {
    if (this.#watched.has(state)) return;
    this.#watched.add(state);
    const apply = state.apply.bind(state);
    state.apply = (index, command): ApplyResult => {
      if (state.count('projects') === 0 || index <= (this.#judged.get(generation) ?? 0))
        return apply(index, command);
      this.#judged.set(generation, index);
      this.#noteLimits(state);
      // A standby, which is a stopped copy of another cluster's instance, may grow beyond the quota.
      const standbys = state
        .list('site_replicas')
        .flatMap(({ role, instance }) => (role === 'standby' ? instance : []));
      const before = state
        .list('projects')
        .map((project) => [project, countUsage(state, project.name, standbys)] as const);
      const result = apply(index, command);
      this.#noteLimits(state);
      for (const [project, used] of before) this.#judgeRise(state, command, project, used, standbys);
      if (!result.ok && result.error.code === 'over-quota')
        this.#judgeRefusal(state, command, result.error.message);
      return result;
    };
  }

  #noteLimits(state: State): void {
    for (const { name, quota } of state.list('projects'))
      for (const { id } of state.find('jobs', 'open'))
        for (const resource of resources) {
          const key = `${id} ${name} ${resource}`;
          this.#highest.set(key, Math.max(this.#highest.get(key) ?? 0, quota[resource] ?? Infinity));
        }
  }

  #judgeRise(
    state: State,
    command: Command,
    { name, quota }: Project,
    before: Amounts,
    standbys: readonly string[],
  ): void {
    const without_standbys = countUsage(state, name, standbys);
    const after = countUsage(state, name);
    for (const resource of resources) {
      if (without_standbys[resource] <= before[resource]) continue;
      this.rises += 1;
      const earlier = stepsIn(command).map(({ job }) => this.#highest.get(`${job} ${name} ${resource}`) ?? 0);
      const limit = Math.max(quota[resource] ?? Infinity, ...earlier);
      if (after[resource] > limit)
        this.#fail(
          `O18: ${resource} of project ${name} rose from ${before[resource]} to ${after[resource]}, above the limit of ${limit}`,
        );
    }
  }

  #judgeRefusal(state: State, command: Command, message: string): void {
    // The parts of a refused batch are proposed again, one by one.
    if (command.type === 'batch') return;
    this.refusals += 1;
    const what = command.type === 'step-end' ? wronglyRefused(state, command) : command.type;
    if (what !== null) this.#fail(`O18: a quota refused ${what}: ${message}`);
  }
}

/** Returns a description of the step if no quota should have refused it, and otherwise null. */
function wronglyRefused(state: State, step: StepEnd): string | null {
  const id = state.get('jobs', jobKey(step.job))!.ops[step.op]!.input.OP_ID;
  if (step.status === 'undone') return `the rollback of ${id}`;
  if (never_refused.test(id)) return id;
  const steps = state.list('steps').filter(({ job, op }) => job === step.job && op === step.op);
  if (steps.some(({ verb }) => /^disk\.(make|create|extend)$/.test(verb)))
    return `${id} after it had worked on disks`;
  const unlimited = withoutQuotas(state, step);
  // Another job may have reserved what is left.
  const is_alone = state.find('jobs', 'open').length === 1;
  const has_cause = state.list('projects').some(({ name, quota }) => {
    const [now, then] = [countUsage(state, name), countUsage(unlimited, name)];
    return resources.some(
      (each) =>
        quota[each] !== undefined && then[each] > now[each] && (!is_alone || then[each] > quota[each]),
    );
  });
  return has_cause ? null : `${id}, which raises nothing above a limit`;
}
