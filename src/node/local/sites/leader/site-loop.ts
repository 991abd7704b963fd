/**
 * Runs the leader's periodic work for the replication of instances between paired clusters (sites). It
 * exchanges reports with other sites, and submits and cancels replication jobs. If the cluster has no other
 * site, it sets no timer.
 */

import type { Command } from '../../../../config/commands.ts';
import { isFinal } from '../../../../config/jobs/job-status.ts';
import { jobKey } from '../../../../config/keys.ts';
import { mayCompare } from '../../../../config/sites/comparison.ts';
import { toEnroll } from '../../../../ops/opcodes/site/chosen.ts';
import type { SitePorts } from '../../../../ops/types.ts';
import { startTask, type TaskEnv } from '../../../../runtime/task.ts';
import { type CheckDeps, checkPorts } from '../checks/check-ports.ts';
import { comparisonsInTheWay } from './comparisons.ts';
import { type Contact, type ContactDeps, createContact } from './contact.ts';
import { type Attempt, dueTasks, hasFailed, longest_retry_ms, type Task } from './decide.ts';
import { jobsToArchive, memberJobsInTheWay, periodic_source, transfersInTheWay } from './make-way.ts';
import { countRemovedAges } from './removed-ages.ts';

export type SiteLoopDeps = ContactDeps & CheckDeps & Pick<TaskEnv, 'tasks'>;

export interface SiteLoop extends SitePorts {
  /** Returns whether the site has answered an exchange of this leader, and the answer has been applied. */
  answered(site: string): boolean;
  /** The outcome of this leader's exchanges so far. */
  standing(site: string): Pick<Contact, 'answered_at' | 'problem'>;
  /** Call it whenever Raft log entries were applied. */
  wake(): void;
  stop(): void;
}

const tick_ms = 1_000;
/**
 * After a wake-up, the loop waits this long, so that one pass handles all entries that are applied in that
 * time.
 */
const gather_ms = 50;

export function createSiteLoop(deps: SiteLoopDeps, term: number): SiteLoop {
  const { state } = deps;
  const contacts = new Map<string, Contact>();
  const attempts = new Map<string, Attempt>();
  let submitted = 0;
  const dueAges = countRemovedAges(state, deps.now_ms);

  const hasSites = (): boolean => state.count('sites') > 0;
  // These are two tasks, so that a slow proposal does not delay the exchanges with other sites.
  const looking = startTask(deps, 'site-exchanges', {
    first_ms: null,
    every_ms: () => (hasSites() ? tick_ms : null),
    on_failure: ['error', 'cannot begin the exchanges with other sites'],
    run: runPass,
  });
  const acting = startTask(deps, 'site-replication', {
    retry_ms: 5 * tick_ms,
    on_failure: ['warn', 'cannot schedule replication'],
    no_problem: 'Replication that is overdue has its own problem.',
    run: act,
  });
  const { signal } = looking;

  function wake(): void {
    if (hasSites()) looking.wake(gather_ms);
  }

  function contactOf(site: string): Contact {
    if (!contacts.has(site)) contacts.set(site, createContact(deps, site, signal, wake));
    return contacts.get(site)!;
  }

  function reviewAttempts(): void {
    const now_ms = deps.now_ms();
    for (const [key, attempt] of attempts) {
      const job = state.get('jobs', jobKey(attempt.job));
      const failures = job && hasFailed(job) ? attempt.failures + 1 : 0;
      if (attempt.ended_ms === null && (!job || isFinal(job.status)))
        attempts.set(key, { ...attempt, ended_ms: now_ms, failures });
      if (now_ms - (attempt.ended_ms ?? now_ms) > 2 * longest_retry_ms) attempts.delete(key);
    }
  }

  async function submit(tasks: readonly Task[]): Promise<void> {
    const reason = [[periodic_source, 'replication between sites', 0] as const];
    const { value } = await deps.propose({
      type: 'job-submit',
      time: deps.wall_s(),
      request_id: `replication-${term}-${++submitted}`,
      jobs: tasks.map(({ op, priority }) => ({ ops: [op], priority, depends: [], reason })),
    });
    for (const [at, { key }] of tasks.entries()) {
      const failures = attempts.get(key)?.failures ?? 0;
      attempts.set(key, { job: (value as number[])[at]!, began_ms: deps.now_ms(), ended_ms: null, failures });
    }
  }

  function* upkeep(): Iterable<Command> {
    const time = deps.wall_s();
    const instances = toEnroll(state);
    if (instances.length > 0) yield { type: 'replicas-enroll', time, instances };
    for (const { job, waiting } of transfersInTheWay(state, time)) {
      const text = `this transfer is interrupted, because job ${waiting} is waiting for it; it will be repeated`;
      yield { type: 'op-log', time, job, op: 0, kind: 'warning', text };
      yield { type: 'job-cancel', time, job, or_ended: true };
    }
    const ages = dueAges(time);
    if (ages !== null) yield ages;
    for (const { id: job, ops } of memberJobsInTheWay(state, time)) {
      const op = ops.findIndex(({ status }) => status === 'running');
      const text = 'this job is canceled, because a job of the replication between sites is waiting for it';
      if (op >= 0) yield { type: 'op-log', time, job, op, kind: 'warning', text };
      yield { type: 'job-cancel', time, job, or_ended: true };
    }
    const jobs = jobsToArchive(state);
    if (jobs.length > 0) yield { type: 'job-archive', time, jobs };
  }

  async function act(): Promise<void> {
    for (const job of comparisonsInTheWay(state))
      await deps.propose({ type: 'job-cancel', time: deps.wall_s(), job, or_ended: true });
    reviewAttempts();
    const answering = [...contacts].filter(([, one]) => one.answered_at !== null && one.problem === null);
    const reachable = new Set(answering.map(([site]) => site));
    const tasks = dueTasks({ state, now_ms: deps.now_ms(), wall_s: deps.wall_s(), reachable, attempts });
    if (tasks.length > 0) await submit(tasks);
    for (const command of upkeep()) await deps.propose(command);
  }

  function runPass(): void {
    for (const site of contacts.keys()) if (!state.get('sites', site)) contacts.delete(site);
    for (const { name, cluster_uuid } of state.list('sites'))
      if (cluster_uuid !== null) contactOf(name).exchangeIfDue();
    if (acting.isIdle()) acting.wake();
  }

  function standing(site: string): Pick<Contact, 'answered_at' | 'problem'> {
    const { answered_at = null, problem = null } = contacts.get(site) ?? {};
    return { answered_at, problem };
  }

  wake();
  return {
    answered: (site) => standing(site).answered_at !== null,
    standing,
    ...checkPorts(deps, signal),
    contact: (site) => contactOf(site).exchange(),
    obstacles: async (site, instances) =>
      (await deps.ask(site, 'obstacles', { instances, verifies: mayCompare(state) }, signal)).problems,
    outOfSync: async (site, instances) =>
      (await deps.ask(site, 'out-of-sync', { instances }, signal)).instances,
    verify: (site, instances, since) => deps.ask(site, 'verify', { instances, since }, signal),
    wake,
    stop() {
      looking.stop();
      acting.stop();
    },
  };
}
