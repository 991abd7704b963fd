/**
 * Names of removed nodes. The configuration forgets them, but the evidence of a change of owner names the
 * former one.
 */

import type { OwnerChange } from '../../../config/model.ts';
import { nodeInEvidence } from '../../../errors/released-messages.ts';

/** Undefined: the log does not tell. */
export function formerName(owner_log: readonly OwnerChange[], node_uuid: string): string | undefined {
  return owner_log
    .filter(({ from }) => from?.node === node_uuid)
    .flatMap(({ evidence }) => nodeInEvidence(evidence.text) ?? [])
    .at(0);
}
