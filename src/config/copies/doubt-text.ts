/** The words for a copy that was read from a doubtful replica, which the web interface uses too. */

import type { Doubt } from './doubt-marks.ts';

const reasons: Readonly<Record<Doubt, string>> = {
  failed: 'has returned I/O errors, so it may lack writes',
  differs: 'differed from the other one, so it may be damaged',
  recovered: 'had not been checked since the cluster was recovered, so it may lack writes',
};

/** @param what Names the copy, such as `snapshot monday`. */
export const doubtText = (what: string, doubt: Doubt): string =>
  `${what} was read from a replica that ${reasons[doubt] ?? 'was doubtful'}`;
