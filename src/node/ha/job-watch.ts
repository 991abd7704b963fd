/**
 * Which instances have a job that has not ended, and when jobs on instances ended, on this leader's clock: what nodes
 * reported before that says nothing about them. Also sees a job that began and ended between two looks.
 */
import type { StateView } from '../../config/api.ts';
import type { Instance, Job } from '../../config/model.ts';

export interface JobWatch {
  /** Instances, by uuid, that a job works on or will. */
  busy(): ReadonlySet<string>;
  /** To be called before each decision: notes the ends since the last look. */
  look(now_ms: number): ReadonlyMap<string, number>;
}

const lock_prefix = 'instance/';

interface Names {
  readonly of: readonly Instance[];
  /** What was found of each job by these names. */
  readonly of_jobs: WeakMap<Job, readonly string[]>;
}

/** Bounds what is noted by uuids of instances: those that are gone are looked for only once they must be most of them. */
export function forgetRemoved(state: Pick<StateView, 'get' | 'count'>, noted: Map<string, number>): void {
  if (noted.size <= 2 * state.count('instances')) return;
  for (const uuid of noted.keys()) if (!state.get('instances', uuid)) noted.delete(uuid);
}

export function createJobWatch(
  state: Pick<StateView, 'index' | 'list' | 'get' | 'find' | 'count'>,
): JobWatch {
  const ended_at_ms = new Map<string, number>();
  let were_busy: ReadonlySet<string> = new Set();
  let highest_job = 0;
  let cached: { readonly index: number; readonly busy: ReadonlySet<string> } | null = null;

  let names: Names | null = null;
  /** Jobs change much more often than instances, and of a long queue only few at a time. */
  function namesOfNow(): Names {
    const of = state.list('instances');
    if (names?.of !== of) names = { of, of_jobs: new WeakMap() };
    return names;
  }
  function uuidsOf(job: Job): readonly string[] {
    const { of_jobs } = namesOfNow();
    const known = of_jobs.get(job);
    if (known) return known;
    const words = [
      ...job.locks.map(({ name }) =>
        name.startsWith(lock_prefix) ? name.slice(lock_prefix.length) : undefined,
      ),
      ...job.ops.map((op) => op.input['instance_name'] ?? op.input['instance_uuid']),
    ];
    const found = words
      .filter((word) => typeof word === 'string')
      .map((word) => state.find('instances', `name ${word}`)[0]?.uuid ?? word);
    of_jobs.set(job, found);
    return found;
  }

  function busy(): ReadonlySet<string> {
    if (cached?.index === state.index) return cached.busy;
    const running = state.find('jobs', 'open');
    const found = new Set(running.flatMap(uuidsOf));
    cached = { index: state.index, busy: found };
    return found;
  }

  let looked_index: number | null = null;
  function look(now_ms: number): ReadonlyMap<string, number> {
    if (looked_index === state.index) return ended_at_ms;
    looked_index = state.index;
    const are_busy = busy();
    for (const uuid of were_busy) if (!are_busy.has(uuid)) ended_at_ms.set(uuid, now_ms);
    const all = state.list('jobs');
    const fresh = all.slice(all.findLastIndex((job) => job.id <= highest_job) + 1);
    const ended = fresh.filter((job) => job.end_timestamp !== null);
    for (const job of ended) for (const uuid of uuidsOf(job)) ended_at_ms.set(uuid, now_ms);
    for (const job of fresh) highest_job = Math.max(highest_job, job.id);
    forgetRemoved(state, ended_at_ms);
    were_busy = are_busy;
    return ended_at_ms;
  }

  return { busy, look };
}
