/** What the state says about standby instances and the copies of a rehearsal. Pure. */

import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import type { RecoveryPoint, SiteReplica } from './replica.ts';

type Reader = Pick<TableReader, 'get'>;

/** Whether OP_REPLICA_RECEIVE has work to do. */
export function needsReceive(state: Reader, replica: SiteReplica): boolean {
  if (replica.role !== 'standby' || replica.handover !== null) return false;
  if (replica.incoming?.complete || replica.seed === 'wanted') return true;
  const newest = replica.points.at(-1);
  // A standby that the administrator has removed comes back only with a new point.
  const exists = state.get('instances', replica.instance) !== undefined;
  return exists && newest !== undefined && replica.seed === undefined && replica.applied !== newest.id;
}

/** Why the instance may not run here, and what to do about it. Null if it may run. */
export function inactiveReason(
  state: Reader,
  { uuid, name }: Pick<Instance, 'uuid' | 'name'>,
): string | null {
  const replica = state.get('site_replicas', uuid);
  if (replica === undefined || replica.role === 'primary') return null;
  const { site } = replica;
  return replica.role === 'standby'
    ? `instance ${name} is a standby for site ${site}; to use it here, run skein site switch at that site, or after a disaster skein site promote ${site} ${name}`
    : `instance ${name} has diverged, because site ${site} has promoted it; clone, export or back up what you need of its disks, and then run skein site release ${site} ${name}`;
}

export const isStandby = (state: Reader, uuid: string): boolean =>
  state.get('site_replicas', uuid)?.role === 'standby';

export function expiredPoints(
  { points, applied, loading }: SiteReplica,
  time: number,
): readonly RecoveryPoint[] {
  const in_use = [applied, loading?.from, loading?.to];
  return points.filter(
    ({ id, keep, keep_until }, at) =>
      keep_until <= time && points.length - 1 - at >= keep && !in_use.includes(id),
  );
}

/** The part of a disk's UUID that a guest sees as its serial number. It is the same at both sites. */
export const diskSerial = (uuid: string): string => /^[\da-f]{8}-(?:[\da-f]{4}-){3}/.exec(uuid)?.[0] ?? '';

export const isRehearsalCopy = ({ rehearsal }: Pick<Instance, 'rehearsal'>): boolean =>
  rehearsal !== undefined;
