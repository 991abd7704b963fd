/** Ganeti's `watcher pause` and `continue` need no queue. Here they are jobs, which a drained queue lets through. */
import type { OpInput } from '../config/model.ts';
import { suspend_tag } from '../config/protected.ts';

/** Whether it does nothing but suspend the repairs of the whole cluster, or let them go on. */
export function isWatcherPause({ OP_ID, kind, tags }: OpInput): boolean {
  return (
    (OP_ID === 'OP_TAGS_SET' || OP_ID === 'OP_TAGS_DEL') &&
    kind === 'cluster' &&
    Array.isArray(tags) &&
    tags.every((tag) => `${tag}:`.startsWith(`${suspend_tag}:`))
  );
}
