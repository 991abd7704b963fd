/**
 * The command with which the leader records how much time has passed for records that expire, such as tokens
 * and sessions. It also removes the expired ones.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { keptFor } from './lifetime.ts';
import { type Lifetime, lifetimes_level } from './tables.ts';
import { type TimedRecord, timedRecords } from './timed-records.ts';

export const max_counts = 5_000;
/**
 * The lifetime for a record that has none yet and already seems to be expired. The clock may be wrong, so
 * this leaves a day to correct it before the record ends permanently.
 */
const expired_grace_s = 86_400;

/**
 * Creates the lifetime (the counter of elapsed time) of a record that has none, for example because it is
 * older than feature level 5.
 */
function adopt(draft: Draft, { key, expires }: TimedRecord, time: number): Lifetime {
  const began = Math.min(draft.cluster().ctime, time);
  const lasts_s = expires > time ? expires - time : expired_grace_s;
  const lifetime = { key, index: draft.index, began, lasts_s, passed_s: 0 };
  draft.put('lifetimes', key, lifetime);
  return lifetime;
}

export const commands = {
  /**
   * Raises the elapsed time (`passed_s`) of these lifetimes, and removes the records that have expired. It
   * also creates missing lifetimes, and deletes those whose record no longer exists. An elapsed time is a
   * lower bound, so a late or repeated command does no harm.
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
