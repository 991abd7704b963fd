/**
 * Handles "timed tags", which suspend automatic repair or pause the restarting of guests until a time that is
 * part of the tag.
 */
import type { Draft } from '../store/draft.ts';
import { beginLifetime, lifetimeKey } from './lifetime.ts';

const timed_tag = /^ganeti:watcher:(?:autorepair:suspend|pause:until):(\d+(?:\.\d+)?)$/;

/** Returns the time at which a timed tag ends, in Unix seconds. Returns null for any other tag. */
export function endOfTag(tag: string): number | null {
  const end = Number(timed_tag.exec(tag)?.[1]);
  return Number.isFinite(end) ? end : null;
}

/**
 * Starts a lifetime (a counter of elapsed time) for each timed tag that has none yet. Objects with the same
 * tag share one lifetime, because the tag's text contains its end time.
 */
export function beginTagLifetimes(draft: Draft, tags: readonly string[], time: number): void {
  for (const tag of tags) {
    const [end, key] = [endOfTag(tag), lifetimeKey('tag', tag)];
    if (end !== null && end > time && draft.get('lifetimes', key) === undefined)
      beginLifetime(draft, key, time, end);
  }
}
