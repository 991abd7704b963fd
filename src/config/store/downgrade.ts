/**
 * Prepares the state for a lower feature level. What must be refused or dropped is declared by the tables,
 * and by each subject of the state (disks, nodes, jobs and so on).
 */

import { subjects } from '../commands.ts';
import { table_names, tables } from '../tables.ts';
import type { Subject } from './declare-command.ts';
import type { Draft } from './draft.ts';
import { refuse } from './refused.ts';

/**
 * Refuses if the state contains something that the lower level does not support. Otherwise drops the data
 * that can be removed without an administrator's decision.
 */
export function downgrade(draft: Draft, level: number): void {
  const all: readonly Subject[] = subjects;
  const obstacles = all.flatMap((subject) => [...(subject.blocksDowngrade?.(draft, level) ?? [])]);
  for (const name of table_names) {
    const { level: needed, disposable, what = name, order = Number.MAX_SAFE_INTEGER } = tables[name];
    if (needed === 1 || needed <= level) continue;
    if (disposable) for (const key of draft.keysUnder(name, '')) draft.delete(name, key);
    else if (draft.count(name) > 0) obstacles.push([order, `${what}; remove them first`]);
  }
  const [first] = obstacles.sort(([a], [b]) => a - b);
  if (first) refuse('in-use', `feature level ${level} does not support ${first[1]}`);
  for (const subject of all) subject.forgetAbove?.(draft, level);
}
