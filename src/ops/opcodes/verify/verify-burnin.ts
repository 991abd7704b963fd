/**
 * The part of `cluster verify` that reports temporary guests that a burn-in (a test of the cluster) has left
 * behind. It is pure.
 */

import type { StateView } from '../../../config/api.ts';
import type { Instance } from '../../../config/model.ts';
import { supervisors } from '../burnin/runs.ts';
import type { Finding } from './finding.ts';

export function verifyTestGuest(state: StateView, { name, burnin }: Instance): readonly Finding[] {
  if (burnin === undefined || supervisors(state).length > 0) return [];
  const text =
    'is a test guest of an earlier burn-in, and is neither backed up nor replicated; to remove it: skein cluster burnin --clean-up';
  return [['WARNING', 'EINSTANCEPOLICY', 'instance', name, text]];
}
