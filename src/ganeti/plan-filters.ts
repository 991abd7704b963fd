/**
 * Plans the import of Ganeti's job filters. The jobs of the import plan do not add them; that happens only on
 * a separate request. A filter that pauses or rejects jobs could block the jobs that take over the guests.
 */
import type { JobFilter } from '../config/model.ts';
import type { Planning } from './planning.ts';

/** A filter that is not imported yet. It gets its watermark (the highest job ID so far) when it is added. */
export type WaitingFilter = Omit<JobFilter, 'watermark'>;

/** Returns the filters that this cluster does not have yet, in the order in which they must be added. */
export function planFilters({ document, present, trial, notes }: Planning): readonly WaitingFilter[] {
  const theirs = Object.entries(document.filters)
    .map(([uuid, filter]) => ({ ...filter, uuid }))
    .sort((a, b) => a.priority - b.priority || a.watermark - b.watermark || (a.uuid < b.uuid ? -1 : 1));
  const waiting: WaitingFilter[] = [];
  let last = { uuid: '', priority: 0 };
  for (const { uuid, priority: given, predicates, action, reason_trail } of theirs) {
    // The imported filters may all get the same watermark, and then the UUID decides between equal
    // priorities. Raise the priority where that would change Ganeti's order.
    const priority = Math.max(given, last.priority + (uuid < last.uuid ? 1 : 0));
    last = { uuid, priority };
    if (present.filters.some((here) => here.uuid === uuid)) continue;
    const say = (text: string) => notes.add(`job filter ${uuid}`, text);
    const filter = { uuid, priority, predicates, action, reason_trail } as WaitingFilter;
    const refusal = trial.add({ type: 'filter-set', filter }) ?? foreignJobs(filter);
    if (refusal !== null) {
      say(`not imported: ${refusal}`);
      continue;
    }
    say(
      'imported only with --yes --filters; do that after the instances have moved, because it could block their jobs',
    );
    if (priority !== given) say(`its priority is ${priority}, to keep the order of the filters`);
    if (JSON.stringify(predicates).includes('"drbd"'))
      say('it refers to drbd, which is called mirror in Skein jobs');
    waiting.push(filter);
  }
  return waiting;
}

function foreignJobs({ predicates }: WaitingFilter): string | null {
  const has_number = predicates.some(
    ([kind, part]) => kind === 'jobid' && /[1-9]/.test(JSON.stringify(part)),
  );
  return has_number ? 'it refers to job IDs, which mean different jobs in this cluster' : null;
}
