/**
 * A wrapper for writes that may be repeated after space was freed on a full disk. Never use it for a sync.
 * After a failed sync, the state of the page cache is unknown, and a second sync could succeed without having
 * written the data.
 */

/** Runs a write; may run it a second time. */
export type WriteGuard = <T>(write: () => Promise<T>) => Promise<T>;

/** Runs the write once, without a retry. */
export const unguarded: WriteGuard = (write) => write();
