/**
 * Decides whether a replica is doubtful. A backup, an export, a snapshot or a recovery point is still read
 * from such a replica, because it is the best data that is left, but carries the doubt as a mark.
 */

import { recordedDifference } from '../disks/comparisons.ts';
import type { Instance } from '../model.ts';
import type { Doubt } from './doubt-marks.ts';
import { disksOf, type Reader } from './survivors.ts';

/** Returns why the instance's primary replicas are doubtful, or null if they are not. */
export function doubtOf(state: Reader, instance: Instance | undefined): Doubt | null {
  if (instance === undefined) return null;
  const mirrors = disksOf(state, instance).flatMap(({ mirror }) => mirror ?? []);
  if (mirrors.some(({ own_failed }) => own_failed)) return 'failed';
  if (recordedDifference(state, instance) !== null) return 'differs';
  return mirrors.some(({ doubted }) => doubted) ? 'recovered' : null;
}
