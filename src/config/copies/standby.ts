/**
 * Describes the loss of a standby's disks, for the rule in rule.ts. The original at the other site does not
 * count as a survivor, because that site may be lost. Only the recovery point that replaces the disks does.
 */

import type { Instance } from '../model.ts';
import { hasOwnDisks } from '../sites/roles.ts';
import { reportedCopy } from './reported.ts';
import { type Loss, type Refusal, refusal } from './rule.ts';
import type { Reader } from './survivors.ts';

function defectOf(state: Reader, { uuid, name }: Instance, point: string): Refusal | null {
  const replica = state.get('site_replicas', uuid);
  if (replica === undefined || replica.role === 'primary')
    return refusal(`instance ${name} is not a standby, so its disks are kept`);
  if (hasOwnDisks(replica))
    return refusal(
      `the disks of instance ${name} are kept, because they have writes that no recovery point has; to continue from them: skein site promote ${replica.site} ${name}`,
    );
  if (replica.points.some(({ id }) => id === point)) return null;
  return refusal(`the disks of instance ${name} are kept, because it has no recovery point ${point}`);
}

/** Describes overwriting, removing or replacing the disks in order to write the recovery point `point`. */
export function lossOfStandby(state: Reader, instance: Instance, point: string): Loss {
  const { uuid, name, owner } = instance;
  const survivor = reportedCopy(point, `recovery point ${point}`, defectOf(state, instance, point));
  return {
    copy: { id: uuid, node: owner.node, generation: 0 },
    text: `the standby ${name}`,
    instance: uuid,
    owner_epoch: owner.epoch,
    basis: { kind: 'survivors', parts: [[survivor]] },
    remedy: 'it is updated from the next recovery point',
  };
}
