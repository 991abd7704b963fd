/**
 * A standby is the stopped copy of an instance from another cluster (site), written from a backup that is
 * called a recovery point. This file reads the results of comparing its disks with the stored checksums of
 * that point (docs/internals/sites.md). The functions have no side effects.
 */

import { cluster_key } from '../keys.ts';
import { levelHas } from '../levels.ts';
import type { TableReader } from '../store/table-reader.ts';
import type { Comparison, SiteReplica } from './replica.ts';

type Reader = Pick<TableReader, 'get'>;

const nothing: Comparison = { pass: null, finished: null, failure: null, damage: null, before_switch: false };

export const comparisonOf = (replica: SiteReplica | undefined): Comparison => replica?.comparison ?? nothing;

export const isDamaged = (replica: SiteReplica | undefined): boolean =>
  comparisonOf(replica).damage?.repaired === false;

export const mayCompare = (state: Reader): boolean =>
  levelHas(state.get('cluster', cluster_key)?.feature_level ?? 1, 'the comparison of standbys');

/**
 * Whether the instance is a standby whose disks can be compared with a recovery point. The disks of a former
 * primary are excluded until they are saved as a point, because they are the only copy of their data.
 */
export function isComparable(state: Reader, uuid: string): boolean {
  const replica = state.get('site_replicas', uuid);
  if (replica?.role !== 'standby' || replica.handover !== null || replica.seed !== undefined) return false;
  return replica.points.length > 0 && state.get('instances', uuid) !== undefined;
}

/**
 * Whether the standby is damaged, or has no complete comparison that was started by the job `since` or a
 * later one.
 */
export function lacksComparison(state: Reader, uuid: string, since: number): boolean {
  const replica = state.get('site_replicas', uuid);
  return (
    isComparable(state, uuid) && (isDamaged(replica) || (comparisonOf(replica).finished?.job ?? 0) < since)
  );
}

/**
 * Whether the other site has taken over the instance by force (`diverged`), without first checking its copy
 * against the checksums. Turning the instance here into a standby would then let unchecked data overwrite the
 * original. Older releases never report a comparison.
 */
export const isPromotedUncompared = ({ role, peer }: SiteReplica): boolean =>
  role === 'diverged' && peer?.compared !== true;

export const damageText = ({ text, repaired }: NonNullable<Comparison['damage']>): string =>
  `the standby ${repaired ? 'was damaged and has been repaired' : 'is damaged'}: ${text}`;
