/** Lists every record that has an expiry time, together with the function that removes it when it expires. */
import { cluster_key } from '../keys.ts';
import type { TableName, Tables } from '../model.ts';
import { type Draft, touched } from '../store/draft.ts';
import { lifetimeKey } from './lifetime.ts';
import { endOfTag } from './timed-tags.ts';

export const tagged_tables = ['cluster', 'groups', 'nodes', 'instances'] as const;

export interface TimedRecord {
  /** The key of its lifetime. */
  readonly key: string;
  readonly expires: number;
  /**
   * Removes the expired record. Undefined for an API token, which is kept, and for a period in which high
   * availability is suspended, which the leader ends by itself.
   */
  readonly remove?: (draft: Draft, time: number) => void;
}

type Values = <T extends TableName>(table: T) => Iterable<Tables[T]>;

function removeTag(draft: Draft, tag: string, time: number): void {
  for (const table of tagged_tables)
    for (const object of [...draft.values(table)].filter(({ tags }) => tags.includes(tag))) {
      const tags = object.tags.filter((other) => other !== tag);
      draft.put(table, table === 'cluster' ? cluster_key : object.uuid, touched({ ...object, tags }, time));
    }
}

export function* timedRecords(values: Values): Iterable<TimedRecord> {
  for (const { name, expires } of values('api_tokens'))
    if (expires !== null) yield { key: lifetimeKey('api-token', name), expires };
  for (const { id, expires } of values('tokens'))
    yield { key: lifetimeKey('join-token', id), expires, remove: (draft) => draft.delete('tokens', id) };
  for (const { id, expires } of values('sessions'))
    yield { key: lifetimeKey('session', id), expires, remove: (draft) => draft.delete('sessions', id) };
  for (const { disarmed } of values('meta'))
    if (disarmed) yield { key: lifetimeKey('disarm', disarmed.id), expires: disarmed.time + disarmed.for_s };
  const found = new Set<string>();
  for (const table of tagged_tables)
    for (const { tags } of values(table))
      for (const tag of tags) {
        const expires = endOfTag(tag);
        if (expires === null || found.has(tag)) continue;
        found.add(tag);
        yield { key: lifetimeKey('tag', tag), expires, remove: (draft, time) => removeTag(draft, tag, time) };
      }
}
