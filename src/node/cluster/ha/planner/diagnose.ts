/** Pure functions that find an instance's symptoms, and count how long each has lasted. */

import { byUuid } from '../../../../config/by-uuid.ts';
import { attemptKey } from '../../../../config/ha/repair-attempts.ts';
import type { Instance } from '../../../../config/model.ts';
import { eachInSteps, type Steps } from '../../../base/api/paced.ts';
import { isHealthy } from '../evidence.ts';
import { isReportedDown } from '../repair/attempts.ts';
import type { HaWorld, Sighting } from '../world.ts';
import type { Subject, Symptom } from './symptom.ts';
import { cutOff } from './symptoms/cut-off.ts';
import { degradedHost } from './symptoms/degraded-host.ts';
import { guestDown, shutDownByUser } from './symptoms/down.ts';
import { failedPrimary } from './symptoms/failed-primary.ts';
import { failedStateDisk } from './symptoms/failed-state-disk.ts';
import { lostDevice } from './symptoms/lost-device.ts';
import { lostSecondary } from './symptoms/lost-secondary.ts';
import { besideHungShare, failsToWrite, hangsOnCeph } from './symptoms/lost-storage.ts';
import { stalledPrimary } from './symptoms/stalled-primary.ts';

/**
 * An earlier symptom is treated first. An instance with a symptom must not count as at rest in
 * repair-candidates.ts.
 */
const finders: readonly ((subject: Subject) => Symptom | null)[] = [
  shutDownByUser,
  failedPrimary,
  stalledPrimary,
  hangsOnCeph,
  failsToWrite,
  guestDown,
  cutOff,
  lostDevice,
  failedStateDisk,
  degradedHost,
  besideHungShare,
  lostSecondary,
];

/** Returns null if the instance's node is not in the cluster. */
export function subjectOf(world: HaWorld, instance: Instance): Subject | null {
  const owner = byUuid(world.nodes, instance.owner.node);
  if (owner === undefined) return null;
  const report = world.live.get(owner.uuid);
  return {
    world,
    instance,
    owner,
    disks: instance.disks.flatMap((uuid) => world.state.get('disks', uuid) ?? []),
    report,
    is_observed: report !== undefined && owner.boot === instance.owner.boot && isHealthy(world, owner),
    is_reported_down:
      report !== undefined && isReportedDown(instance, report, world.now_ms, world.job_ended_at_ms),
  };
}

export function symptomsOf(subject: Subject): readonly Symptom[] {
  return subject.instance.admin_state === 'up' ? finders.flatMap((find) => find(subject) ?? []) : [];
}

/** Returns the present symptoms of all instances. Those that `world` has already keep their time. */
export function* noteSightings(world: HaWorld): Steps<ReadonlyMap<string, Sighting>> {
  const found = new Map<string, Sighting>();
  yield* eachInSteps(world.instances, (instance) => {
    const subject = subjectOf(world, instance);
    for (const symptom of subject === null ? [] : symptomsOf(subject)) {
      const key = attemptKey(instance.uuid, symptom.cause);
      const variant = `${instance.owner.epoch} ${symptom.variant ?? ''}`;
      const before = world.sightings?.get(key);
      found.set(key, before?.variant === variant ? before : { variant, since_ms: world.now_ms });
    }
  });
  return found;
}
