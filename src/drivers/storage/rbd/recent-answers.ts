/**
 * Caches answers about Ceph pools. Every node asks regularly, and a command takes a quarter of a second of
 * CPU time.
 */
import type { CephPool } from './image-name.ts';

const max_age_ms = 30_000;

/** The returned function asks Ceph only if the last answer about that pool is old, or `cached` is false. */
export function recentAnswers<T>(
  ask: (where: CephPool) => Promise<T>,
): (where: CephPool, cached: boolean) => Promise<T> {
  const answers = new Map<string, { readonly at_ms: number; readonly value: Promise<T> }>();
  return (where, cached) => {
    for (const [key, { at_ms }] of answers) if (performance.now() - at_ms > max_age_ms) answers.delete(key);
    const key = JSON.stringify(where);
    if (!cached || !answers.has(key)) answers.set(key, { at_ms: performance.now(), value: ask(where) });
    return answers.get(key)!.value;
  };
}
