/**
 * What is known from comparing a standby's disks with the stored checksums (docs/internals/sites.md). Pure.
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
 * The disks of a former primary are the only copy of their data until they are saved, so they are left alone.
 */
export function isComparable(state: Reader, uuid: string): boolean {
  const replica = state.get('site_replicas', uuid);
  if (replica?.role !== 'standby' || replica.handover !== null || replica.seed !== undefined) return false;
  return replica.points.length > 0 && state.get('instances', uuid) !== undefined;
}

/** Whether it still needs a pass that begins with the job `since` or a later one. */
export function lacksComparison(state: Reader, uuid: string, since: number): boolean {
  const replica = state.get('site_replicas', uuid);
  return (
    isComparable(state, uuid) && (isDamaged(replica) || (comparisonOf(replica).finished?.job ?? 0) < since)
  );
}

/**
 * Whether a release would let data that nobody has checked replace the original. Earlier releases report
 * nothing.
 */
export const isPromotedUncompared = ({ role, peer }: SiteReplica): boolean =>
  role === 'diverged' && peer?.compared !== true;

export const damageText = ({ text, repaired }: NonNullable<Comparison['damage']>): string =>
  `the standby ${repaired ? 'was damaged and has been repaired' : 'is damaged'}: ${text}`;
