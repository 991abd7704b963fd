/** The commands on the job queue as a whole. They set and remove job filters, and drain the queue. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { meta_key } from '../keys.ts';
import { limits } from '../limits.ts';
import { command } from '../store/declare-command.ts';
import { refuse } from '../store/refused.ts';
import * as schemas from './job-schemas.ts';

export const queue_commands = {
  /**
   * Creates or replaces a job filter, and records the highest job ID so far as its `watermark`. Returns the
   * filter's UUID.
   */
  'filter-set': command({
    level: 1,
    fields: { filter: schemas.newFilter },
    apply(draft, { filter }): string {
      draft.cluster();
      if (draft.get('filters', filter.uuid) === undefined && draft.count('filters') >= limits.filters)
        refuse('full', `the limit of ${limits.filters} job filters is reached; delete some first`);
      draft.put('filters', filter.uuid, { ...filter, watermark: draft.meta().next_job - 1 });
      return filter.uuid;
    },
  }),
  'filter-remove': command({
    level: 1,
    fields: { uuid: is.id },
    apply(draft, { uuid }): void {
      if (draft.get('filters', uuid) === undefined) refuse('not-found', `there is no job filter ${uuid}`);
      draft.delete('filters', uuid);
    },
  }),
  /** Sets whether new jobs are refused. Jobs that the cluster submits itself are still accepted. */
  'queue-drain': command({
    level: 1,
    fields: { drained: z.boolean() },
    apply(draft, { drained }): void {
      draft.cluster();
      const { queue_drained: _, ...rest } = draft.meta();
      draft.put('meta', meta_key, drained ? { ...rest, queue_drained: true } : rest);
    },
  }),
};
