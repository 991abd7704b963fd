/**
 * What stands between a waiting job and its locks beside other jobs: the rules that operators made for the
 * queue, and limits that reasons carry (`rate-limit:N:LABEL`: so many jobs with that label at a time). Kept
 * by the engine of one term; all of it can be told anew from the state.
 *
 * Repairs pass: to keep the guests of lost hosts where they are is not the queue's affair
 * (docs/internals/fencing.md, "Disarming"). Nor are jobs limited that wait for jobs of their own, which might
 * be counted with them.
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
   * Takes note of changed rules.
   * @returns whether there were any: jobs that passed and wait for locks are to pass anew
   */
  renew(): boolean;
  /** Whether a job may ask for its locks. From then on it is counted, until it leaves. */
  pass(job: Job): Passage;
  /** One that has begun is counted whatever the limits say. */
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
 * In one turn of the event loop: the sizes of the filters, times the opcodes and reasons that they are tried
 * on.
 */
const work_per_turn = 20_000;

/** In the order in which rules are looked at. */
export function byPriority(a: JobFilter, b: JobFilter): number {
  return a.priority - b.priority || a.watermark - b.watermark || (a.uuid < b.uuid ? -1 : 1);
}

/**
 * A project gets a quarter of the job slots. Its reasons count for nothing, or it could fill the limits of
 * others.
 */
function ownLimits(state: StateView, { project, reason }: Job): readonly Limit[] {
  if (project !== undefined) {
    const slots = state.get('cluster', cluster_key)?.max_running_jobs ?? 1;
    const share = { bucket: project, most: Math.ceil(slots / 4), what: 'its project' };
    // Four projects could otherwise leave no slot for a transfer or a promotion.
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
 * @param isFree whom neither rules nor limits hold up
 * @param later calls the function in a later turn of the event loop, and then has the held jobs pass again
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

  /** By job, because one that is held is looked at again after every entry. */
  const found = new Map<number, JobFilter>();
  const next_rule = new Map<number, number>();
  let work = 0;
  let is_resting = false;

  /**
   * The first that says something, unless it is to go on. It is `later` if the search must continue in
   * another turn.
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
