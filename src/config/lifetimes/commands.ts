/** The command by which the leader records how much time has passed. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { keptFor } from './lifetime.ts';
import { type Lifetime, lifetimes_level } from './tables.ts';
import { type TimedRecord, timedRecords } from './timed-records.ts';

export const max_counts = 5_000;
/** The time to correct the clock before a record that it wrongly shows as expired ends for good. */
const least_adopted_s = 86_400;

/** Gives a lifetime to a record that has none, for example because it is older than feature level 5. */
function adopt(draft: Draft, { key, expires }: TimedRecord, time: number): Lifetime {
  const began = Math.min(draft.cluster().ctime, time);
  const lasts_s = expires > time ? expires - time : least_adopted_s;
  const lifetime = { key, index: draft.index, began, lasts_s, passed_s: 0 };
  draft.put('lifetimes', key, lifetime);
  return lifetime;
}

export const commands = {
  /**
   * Raises these counts, and removes the records whose time is over. It also begins the missing lifetimes,
   * and drops those whose record is gone. A count is a lower bound, so one that is late or repeated does no
   * harm.
   */
  'lifetimes-count': command({
    level: lifetimes_level,
    fields: {
      counts: z
        .array(z.strictObject({ key: is.text, index: is.count, passed_s: z.number().min(0) }))
        .max(max_counts),
    },
    apply(draft, { counts, time }): void {
      for (const { key, index, passed_s } of counts) {
        const lifetime = draft.get('lifetimes', key);
        if (lifetime?.index === index && passed_s > lifetime.passed_s)
          draft.put('lifetimes', key, { ...lifetime, passed_s });
      }
      const kept = new Set<string>();
      for (const record of [...timedRecords((table) => draft.values(table))]) {
        const lifetime = draft.get('lifetimes', record.key) ?? adopt(draft, record, time);
        if (record.remove && lifetime.passed_s >= keptFor(lifetime)) record.remove(draft, time);
        else kept.add(record.key);
      }
      for (const { key } of [...draft.values('lifetimes')])
        if (!kept.has(key)) draft.delete('lifetimes', key);
    },
  }),
};
