/** Describes the removal of an instance whose disks were copied elsewhere, for the rule in rule.ts. */

import type { Instance } from '../model.ts';
import { reportedCopy } from './reported.ts';
import type { Loss, Place, Refusal, Survivor } from './rule.ts';
import { secondaryRefusal } from './secondary.ts';
import { nodeName, type Reader } from './survivors.ts';

/** The copy is read from the primary replicas, so it replaces the secondary ones only if those may go. */
export const leavingRefusal = (state: Reader, instance: Instance): Refusal | null =>
  secondaryRefusal(state, instance, 'drop');

function lossOfInstance({ uuid, name, owner }: Instance, survivor: Survivor): Loss {
  return {
    copy: { id: uuid, node: owner.node, generation: 0 },
    text: `instance ${name}`,
    instance: uuid,
    owner_epoch: owner.epoch,
    basis: { kind: 'survivors', parts: [[survivor]] },
    remedy: `if you have checked the other copy, remove this one: skein instance remove ${name}`,
  };
}

export function lossOfSent(state: Reader, instance: Instance): Loss {
  const defect = leavingRefusal(state, instance);
  return lossOfInstance(
    instance,
    reportedCopy(`sent ${instance.uuid}`, 'its copy in the other cluster', defect),
  );
}

export function lossOfExported(
  state: Reader,
  instance: Instance,
  node: string,
  which: Pick<Extract<Place, { kind: 'export' }>, 'name' | 'time'>,
): Loss {
  return lossOfInstance(instance, {
    id: `export ${which.name}`,
    node,
    generation: 0,
    text: `its export on node ${nodeName(state, node)}`,
    place: { kind: 'export', ...which, disks: instance.disks },
    defect: leavingRefusal(state, instance),
  });
}
