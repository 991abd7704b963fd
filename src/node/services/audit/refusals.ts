/** Aggregates refused requests, so that any number of them produces only a few audit records a minute. */
import type { Env } from '../../../runtime/env.ts';
import type { AuditEvent } from './record.ts';

const window_ms = 60_000;
/**
 * How many distinct refusals are recorded in a minute. Known users and anonymous clients each have this
 * limit, so that strangers cannot hide what a user has tried.
 */
const max_distinct = 10;
const max_objects = 4;

const overflow: AuditEvent = {
  kind: 'refusal',
  user: '',
  address: '',
  action: 'other requests',
  result: 'refused',
};

export interface Refusals {
  /**
   * Adds a refusal. The first of its kind is emitted at once, and its repetitions become one event at the end
   * of the minute.
   */
  add(event: AuditEvent): void;
  flush(): void;
}

export function aggregateRefusals(after: Env['after'], emit: (event: AuditEvent) => void): Refusals {
  const seen = new Map<string, { readonly event: AuditEvent; count: number }>();
  let others = 0;
  let cancel: (() => void) | null = null;

  function flush(): void {
    cancel?.();
    cancel = null;
    for (const { event, count } of [...seen.values(), { event: overflow, count: others }])
      if (count > 0) emit({ ...event, count });
    seen.clear();
    others = 0;
  }

  function add(given: AuditEvent): void {
    cancel ??= after(window_ms, flush);
    const event = { ...given, objects: given.objects?.slice(0, max_objects) ?? [], details: {} };
    const key = JSON.stringify(event);
    const earlier = seen.get(key);
    const alike = [...seen.values()].filter((other) => (other.event.user === '') === (event.user === ''));
    if (earlier) earlier.count += 1;
    else if (alike.length >= max_distinct) others += 1;
    else {
      seen.set(key, { event, count: 0 });
      emit(event);
    }
  }

  return { add, flush };
}
