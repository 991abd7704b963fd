/** Describes the loss of what a failed import has copied, for the rule in rule.ts. */

import { reportedCopy } from './reported.ts';
import type { Loss } from './rule.ts';

/** @param guest The guest's name or number on the source. */
export const lossOfImported = (guest: string): Loss => ({
  copy: { id: guest, node: '', generation: 0 },
  text: 'the imported data',
  instance: '',
  owner_epoch: 0,
  basis: { kind: 'survivors', parts: [[reportedCopy(`source ${guest}`, 'the guest on the source')]] },
  remedy: 'it may be inconsistent, so delete it when you have checked the source',
});
