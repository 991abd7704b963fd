/** Finds the guests that run at both sites, whether or not they are replicated. */

import { identityOf } from '../../../../config/backups/backup-owner.ts';
import type { Instance } from '../../../../config/model.ts';
import { isRehearsalCopy, isStandby } from '../../../../config/sites/standby.ts';
import type { SiteWorld } from '../types.ts';
import type { GuestConflict } from './status-types.ts';

type World = Pick<SiteWorld, 'state' | 'liveNodes'>;

/** A node's report may be older than the end of a switch, so a standby never counts. */
export function runningInstances({ state, liveNodes }: World): readonly Instance[] {
  const live = liveNodes();
  const seen = new Set([...live.values()].flatMap(({ guests }) => guests.map(({ uuid }) => uuid)));
  return state
    .list('instances')
    .filter(({ uuid, admin_state }) => seen.has(uuid) || admin_state === 'up')
    .filter((instance) => !isRehearsalCopy(instance) && !isStandby(state, instance.uuid));
}

function identitiesOf({ state }: World, instance: Instance): readonly string[] {
  const { uuid } = instance;
  return [...new Set([uuid, identityOf(instance), state.get('site_replicas', uuid)?.identity ?? uuid])];
}

/** What the other site is told. It learns no names. */
export function runningMarks(world: World): string[] {
  return runningInstances(world).flatMap((one) => [
    ...identitiesOf(world, one),
    ...one.nics.map(({ mac }) => mac),
  ]);
}

/**
 * @param before those that ran when the other site was asked. A guest that has moved meanwhile is no
 * conflict.
 */
export function findConflicts(
  world: World,
  before: readonly Instance[],
  marks: readonly string[],
): readonly GuestConflict[] {
  const [theirs, earlier] = [new Set(marks), new Set(before.map(({ uuid }) => uuid))];
  return runningInstances(world).flatMap((instance) => {
    const { uuid, name, nics } = instance;
    if (!earlier.has(uuid)) return [];
    if (identitiesOf(world, instance).some((identity) => theirs.has(identity)))
      return { uuid, name, reason: 'the same guest runs at the other site' };
    const nic = nics.find(({ mac }) => theirs.has(mac));
    return nic
      ? { uuid, name, reason: `a guest at the other site runs with its MAC address ${nic.mac}` }
      : [];
  });
}
