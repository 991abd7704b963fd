/**
 * Applies job filters and rate limits to waiting jobs before they request their locks. Operators define the
 * filters. A rate limit comes from a job's reason: `rate-limit:N:LABEL` allows N jobs with that reason at a
 * time. The job engine of each term has its own bookkeeping, which can be rebuilt from the state.
 *
 * Two kinds of jobs are exempt:
 * - Repairs, because failovers are suspended by disarming HA and not through the queue
 *   (docs/internals/fencing.md, "Disarming").
 * - Jobs that wait for child jobs, because they might use up the limit that their children need.
 */

import type { StateView } from '../../config/api.ts';
import { type CompiledFilter, compileStoredFilter } from '../../config/jobs/job-filter.ts';
import { cluster_key } from '../../config/keys.ts';
import type { Job, JobFilter } from '../../config/model.ts';

export type Passage =
  | { readonly type: 'passes' }
  | { readonly type: 'held'; readonly why: string; readonly is_rate_limited?: true }
  | { readonly type: 'rejected'; readonly why: string };

export interface QueueRules {
  /**
   * Reloads the job filters if they have changed.
   * @returns True if they have changed. Jobs that have passed and are waiting for locks must then be checked
   * again.
   */
  renew(): boolean;
  /**
   * Checks whether a job may request its locks. A job that passes counts against its limits until `leave` is
   * called.
   */
  pass(job: Job): Passage;
  /** Counts a job that has already started, even if that exceeds its limits. */
  count(job: Job): void;
  leave(id: number): void;
}

interface Limit {
  readonly bucket: string;
  readonly most: number;
  readonly what: string;
}

interface Rule {
  readonly filter: JobFilter;
  readonly isAbout: CompiledFilter;
}

const rate_limit = /^rate-limit:(\d{1,9}):/;
const all_projects = 'all projects';
const passes: Passage = { type: 'passes' };
/**
 * Limits the filter matching in one turn of the event loop. Matching a filter against a job costs the size of
 * the filter times the number of the job's opcodes and reasons.
 */
const work_per_turn = 20_000;

/** Sorts job filters in the order in which they are evaluated. */
export function byPriority(a: JobFilter, b: JobFilter): number {
  return a.priority - b.priority || a.watermark - b.watermark || (a.uuid < b.uuid ? -1 : 1);
}

/**
 * Returns the limits on concurrent jobs that apply to a job, apart from those of job filters. A project (a
 * tenant) gets a quarter of the job slots. Rate limits in the reasons of its jobs are ignored, because it
 * could otherwise use up the limits of other users.
 */
function ownLimits(state: StateView, { project, reason }: Job): readonly Limit[] {
  if (project !== undefined) {
    const slots = state.get('cluster', cluster_key)?.max_running_jobs ?? 1;
    const share = { bucket: project, most: Math.ceil(slots / 4), what: 'its project' };
    // If the cluster is paired with another site for disaster recovery, all projects together are also
    // limited. Four projects could otherwise leave no slot for a job that replicates instances or takes them
    // over from that site.
    const together = { bucket: all_projects, most: Math.max(1, slots - share.most), what: all_projects };
    return state.count('sites') > 0 ? [share, together] : [share];
  }
  return reason.flatMap(([, text]): readonly Limit[] => {
    const [, most] = rate_limit.exec(text) ?? [];
    if (most === undefined || Number(most) === 0) return [];
    return [{ bucket: text, most: Number(most), what: `its reason ${text}` }];
  });
}

/**
 * @param isFree Returns true for the jobs that are exempt from filters and limits.
 * @param later Calls its argument in a later turn of the event loop, and then checks the held jobs again.
 */
export function createQueueRules(
  state: StateView,
  isFree: (job: Job) => boolean,
  later: (act: () => void) => void,
): QueueRules {
  let known: readonly JobFilter[] | null = null;
  let rules: readonly Rule[] = [];
  const limits_of = new Map<number, readonly Limit[]>();
  const buckets = new Map<string, Set<number>>();

  /** Caches the matching filter by job ID, because a held job is checked again after every Raft log entry. */
  const found = new Map<number, JobFilter>();
  const next_rule = new Map<number, number>();
  let work = 0;
  let is_resting = false;

  /**
   * Returns the first filter that matches the job and whose action is not `CONTINUE`. Returns `later` if the
   * search must continue in another turn of the event loop.
   */
  function ruleFor(job: Job, may_rest: boolean): JobFilter | 'later' | undefined {
    if (rules.length === 0) return undefined;
    for (let at = next_rule.get(job.id) ?? 0; at < rules.length && !found.has(job.id); at++) {
      if (may_rest && mustRest()) return 'later';
      const { filter, isAbout } = rules[at]!;
      work += isAbout.size * (job.ops.length + job.reason.length);
      if (filter.action !== 'CONTINUE' && isAbout(job)) found.set(job.id, filter);
      next_rule.set(job.id, at + 1);
    }
    return found.get(job.id);
  }

  function mustRest(): boolean {
    if (work < work_per_turn || is_resting) return is_resting;
    is_resting = true;
    later(() => {
      work = 0;
      is_resting = false;
    });
    return true;
  }

  function limitsOf(job: Job, rule: JobFilter | undefined): readonly Limit[] {
    const own = ownLimits(state, job);
    if (rule === undefined || typeof rule.action === 'string') return own;
    return [...own, { bucket: rule.uuid, most: rule.action[1], what: `job filter ${rule.uuid}` }];
  }

  function enter(id: number, limits: readonly Limit[]): void {
    if (limits.length === 0) return;
    limits_of.set(id, limits);
    for (const { bucket } of limits) buckets.set(bucket, (buckets.get(bucket) ?? new Set()).add(id));
  }

  function leave(id: number): void {
    for (const { bucket } of limits_of.get(id) ?? []) {
      const inside = buckets.get(bucket);
      inside?.delete(id);
      if (inside?.size === 0) buckets.delete(bucket);
    }
    limits_of.delete(id);
    found.delete(id);
    next_rule.delete(id);
  }

  return {
    renew() {
      const now = state.list('filters');
      if (now === known) return false;
      known = now;
      found.clear();
      next_rule.clear();
      rules = [...now].sort(byPriority).map((filter) => ({ filter, isAbout: compileStoredFilter(filter) }));
      return true;
    },
    pass(job) {
      if (isFree(job)) return passes;
      const rule = ruleFor(job, true);
      if (rule === 'later') return { type: 'held', why: 'waits for the job filters' };
      if (rule?.action === 'PAUSE') return { type: 'held', why: `is held by job filter ${rule.uuid}` };
      if (rule?.action === 'REJECT') return { type: 'rejected', why: `rejected by job filter ${rule.uuid}` };
      const limits = limitsOf(job, rule);
      for (const { bucket, most, what } of limits) {
        const inside = [...(buckets.get(bucket) ?? [])];
        if (inside.length < most) continue;
        if (bucket === all_projects) return { type: 'held', why: 'waits for other jobs to end' };
        const shown = `${inside.slice(0, 5).join(', ')}${inside.length > 5 ? ', …' : ''}`;
        return {
          type: 'held',
          why: `waits for a rate limit: ${what} allows ${most} at a time (now: ${shown})`,
          is_rate_limited: true,
        };
      }
      enter(job.id, limits);
      return passes;
    },
    count(job) {
      leave(job.id);
      if (isFree(job)) return;
      const rule = ruleFor(job, false);
      if (rule !== 'later') enter(job.id, limitsOf(job, rule));
    },
    leave,
  };
}
