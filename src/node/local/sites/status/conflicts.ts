/**
 * Finds the guests that run both in this cluster and in a paired cluster (at both sites), whether or not they
 * are replicated.
 */

import { identityOf } from '../../../../config/backups/backup-owner.ts';
import type { Instance } from '../../../../config/model.ts';
import { isRehearsalCopy, isStandby } from '../../../../config/sites/standby.ts';
import type { SiteWorld } from '../types.ts';
import type { GuestConflict } from './status-types.ts';

type World = Pick<SiteWorld, 'state' | 'liveNodes'>;

/**
 * Returns the instances that run or should run at this site. A standby (the stopped copy of the other site's
 * instance) never counts, even if a node reports its guest, because that report may be from before the guest
 * moved to the other site.
 */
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

/**
 * Returns the identities and MAC addresses of the running instances, which are sent to the other site.
 * Instance names are not revealed.
 */
export function runningMarks(world: World): string[] {
  return runningInstances(world).flatMap((one) => [
    ...identitiesOf(world, one),
    ...one.nics.map(({ mac }) => mac),
  ]);
}

/**
 * @param before The instances that were running when the other site was asked. Only they are checked, because
 * a guest that has moved here in the meantime is not a conflict.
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
