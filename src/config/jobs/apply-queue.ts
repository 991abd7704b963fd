/**
 * Commands on the job queue as a whole: its rules, and whether it takes jobs.
 */
import type { Command } from '../commands.ts';
import { meta_key } from '../keys.ts';
import { limits } from '../limits.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

/** A rule is about the jobs of now, or those after: the highest id is kept with it. Value: the rule's uuid. */
export function applyFilterSet(draft: Draft, { filter }: Of<'filter-set'>): string {
  draft.cluster();
  if (draft.get('filters', filter.uuid) === undefined && draft.count('filters') >= limits.filters)
    refuse('full', `the limit of ${limits.filters} job filters is reached; delete some first`);
  draft.put('filters', filter.uuid, { ...filter, watermark: draft.meta().next_job - 1 });
  return filter.uuid;
}

/** Value: null. */
export function applyFilterRemove(draft: Draft, { uuid }: Of<'filter-remove'>): null {
  if (draft.get('filters', uuid) === undefined) refuse('not-found', `there is no job filter ${uuid}`);
  draft.delete('filters', uuid);
  return null;
}

/** Value: null. */
export function applyQueueDrain(draft: Draft, { drained }: Of<'queue-drain'>): null {
  draft.cluster();
  const { queue_drained: _, ...rest } = draft.meta();
  draft.put('meta', meta_key, drained ? { ...rest, queue_drained: true } : rest);
  return null;
}
