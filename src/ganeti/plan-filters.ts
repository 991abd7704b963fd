/**
 * Rules of the job queue. They are no steps of the plan, and entered only when that is asked for: one that pauses or rejects would stop
 * the very jobs that take guests over.
 */
import type { JobFilter } from '../config/model.ts';
import type { Planning } from './planning.ts';

/** Its watermark is of the moment of its entry. */
export type WaitingFilter = Omit<JobFilter, 'watermark'>;

/** Those that are not here yet, in the order in which they are to be entered. */
export function planFilters({ document, present, trial, notes }: Planning): readonly WaitingFilter[] {
  const theirs = Object.entries(document.filters)
    .map(([uuid, filter]) => ({ ...filter, uuid }))
    .sort((a, b) => a.priority - b.priority || a.watermark - b.watermark || (a.uuid < b.uuid ? -1 : 1));
  const waiting: WaitingFilter[] = [];
  let last = { uuid: '', priority: 0 };
  for (const { uuid, priority: given, predicates, action, reason_trail } of theirs) {
    // They may all get one watermark, and then the UUID decides among equals.
    const priority = Math.max(given, last.priority + (uuid < last.uuid ? 1 : 0));
    last = { uuid, priority };
    if (present.filters.some((here) => here.uuid === uuid)) continue;
    const say = (text: string) => notes.add(`job filter ${uuid}`, text);
    const filter = { uuid, priority, predicates, action, reason_trail } as WaitingFilter;
    const refusal = trial.add({ type: 'filter-set', filter }) ?? foreignJobs(filter);
    if (refusal !== null) {
      say(`left out: ${refusal}`);
      continue;
    }
    say('entered only with --yes --filters, once the guests are here: it could hold their jobs');
    if (priority !== given) say(`its priority is ${priority}, so that it keeps its place among the others`);
    if (JSON.stringify(predicates).includes('"drbd"')) say('it names drbd, which is mirror in jobs here');
    waiting.push(filter);
  }
  return waiting;
}

function foreignJobs({ predicates }: WaitingFilter): string | null {
  const has_number = predicates.some(
    ([kind, part]) => kind === 'jobid' && /[1-9]/.test(JSON.stringify(part)),
  );
  return has_number ? 'it names jobs by their numbers, which are those of other jobs here' : null;
}
