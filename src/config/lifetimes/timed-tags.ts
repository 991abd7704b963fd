/** The tags that suspend repair or pause the watcher until a given time. Pure. */
import type { Draft } from '../store/draft.ts';
import { beginLifetime, lifetimeKey } from './lifetime.ts';

const timed_tag = /^ganeti:watcher:(?:autorepair:suspend|pause:until):(\d+(?:\.\d+)?)$/;

/** In Unix seconds. Null for any other tag. */
export function endOfTag(tag: string): number | null {
  const end = Number(timed_tag.exec(tag)?.[1]);
  return Number.isFinite(end) ? end : null;
}

/** Objects with the same tag share its lifetime, because the tag names its end. */
export function beginTagLifetimes(draft: Draft, tags: readonly string[], time: number): void {
  for (const tag of tags) {
    const [end, key] = [endOfTag(tag), lifetimeKey('tag', tag)];
    if (end !== null && end > time && draft.get('lifetimes', key) === undefined)
      beginLifetime(draft, key, time, end);
  }
}
