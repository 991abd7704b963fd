/** What one command has changed, for the checks that follow it. */

import type { TableName, Tables } from '../model.ts';
import type { Draft } from '../store/draft.ts';

export interface Transition {
  readonly before: Draft;
  readonly after: Draft;
}

/** Each object that was added, changed or removed, as it was and as it is. */
export function* changed<T extends TableName>(
  { before, after }: Transition,
  table: T,
): Iterable<readonly [was: Tables[T] | undefined, is: Tables[T] | undefined]> {
  for (const key of after.writtenKeys(table)) {
    const pair = [before.get(table, key), after.get(table, key)] as const;
    if (pair[0] !== pair[1]) yield pair;
  }
}
