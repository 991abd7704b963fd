/** Decides whether an optional move leaves a group at least as well prepared for failures as it was. */

import type { Table } from '../model/table.ts';
import { lossesOf, one_node } from './loss.ts';
import { bears, isOneNode, isRedundant, openRedundancy, playLoss } from './redundancy.ts';
import type { Loss, Redundancy } from './redundancy-model.ts';
import { type Residents, readResidents } from './residents.ts';
import { restartedResidents } from './stranded.ts';

function countHomeless(redundancy: Redundancy, gone: readonly number[]): number {
  let count = 0;
  if (!bears(redundancy, gone)) playLoss(redundancy, gone, () => ++count > 0);
  return count;
}

/**
 * Returns whether no failure leaves more guests without a node in `after` than in `before`, and the group
 * does not lose the reserve that admission wants, which also covers instances with local disks.
 * @param nodes The indexes of one group's nodes.
 * @param loss The failure for which admission reserves capacity.
 */
export function keepsRedundancy(before: Table, after: Table, nodes: readonly number[], loss: Loss): boolean {
  const open = (table: Table, residents: Residents, judged: Loss): Redundancy =>
    openRedundancy(table, residents, nodes, { only_online: true, loss: judged });
  function restartsAsMany(judged: Loss): boolean {
    const was = open(before, restartedResidents(before), judged);
    const is = open(after, restartedResidents(after), judged);
    return lossesOf(is).every(({ nodes: gone }) => {
      const homeless = countHomeless(is, gone);
      return homeless === 0 || homeless <= countHomeless(was, gone);
    });
  }
  const hasReserve = (table: Table): boolean => isRedundant(open(table, readResidents(table), loss));
  return (
    restartsAsMany(one_node) &&
    (isOneNode(loss) || restartsAsMany(loss)) &&
    (hasReserve(after) || !hasReserve(before))
  );
}
