/**
 * Checks whether the nodes have enough memory for their standby instances if these start one after the other.
 * A standby is the stopped copy of an instance of a paired cluster. This file does no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import type { Instance } from '../../../../config/model.ts';
import { isRehearsalCopy } from '../../../../config/sites/standby.ts';
import { sameData } from '../../../../config/store/canonical.ts';
import type { Choice } from '../../../../ops/placement-types.ts';
import { stateWithChanged } from '../../../../ops/planning/admit-change.ts';
import { leastMemory } from '../../../../ops/planning/ballooning.ts';
import { createPlacementViewer, wantedInstance } from '../../../../ops/planning/placement-view.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import { answerAsk } from '../../../../placement/answer-ask.ts';

function withoutGuests(report: LiveNode, ended: readonly Instance[]): LiveNode {
  const gone = report.guests.filter((guest) => ended.some(({ uuid }) => uuid === guest.uuid));
  return {
    ...report,
    guests: report.guests.filter((guest) => !gone.includes(guest)),
    free_memory_mib: gone.reduce((sum, guest) => sum + guest.memory_mib, report.free_memory_mib),
  };
}

/**
 * Returns a function that applies the memory check of `instance startup` on one node. Each instance that fits
 * reduces the memory that is left for the following ones.
 */
export function roomOn(
  present: StateView,
  live: ReadonlyMap<string, LiveNode>,
  node: string,
): (instance: Instance) => boolean {
  // The temporary copies that a rehearsal (a test boot of the standbys) has created are not counted, because
  // they are removed before the standbys are started and before the next rehearsal.
  const copies = present.find('instances', `owner ${node}`).filter(isRehearsalCopy);
  let state = present;
  for (const copy of copies) state = stateWithChanged(state, 'instances', { ...copy, admin_state: 'down' });
  const reports = new Map(live);
  if (live.has(node)) reports.set(node, withoutGuests(live.get(node)!, copies));
  const earlier: Choice[] = [];
  return (instance) => {
    if (!sameData(instance.beparams, state.get('instances', instance.uuid)?.beparams))
      state = stateWithChanged(state, 'instances', instance);
    const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
    const row = {
      ...wantedInstance(state, instance, disks, 'running'),
      memory_mib: leastMemory(state, instance, node),
    };
    const view = createPlacementViewer(state).view((uuid) => reports.get(uuid), earlier, new Set([node]));
    if (answerAsk(view, { type: 'admit', instance: row, node, admission: 'off' }).refused.length > 0)
      return false;
    earlier.push({ kind: 'making', job: 0, op: 0, instance: instance.uuid, starts: true });
    return true;
  };
}
