/**
 * Recovers the name of a removed node from an instance's owner log, the history of the nodes that ran it. The
 * configuration no longer has the name. But each change of owner has an `evidence` text, which says why the
 * guest no longer ran on the previous node and names that node.
 */

import type { OwnerChange } from '../../../config/model.ts';
import { nodeInEvidence } from '../../../errors/released-messages.ts';

/** Returns undefined if no evidence in the owner log names the node. */
export function formerName(owner_log: readonly OwnerChange[], node_uuid: string): string | undefined {
  return owner_log
    .filter(({ from }) => from?.node === node_uuid)
    .flatMap(({ evidence }) => nodeInEvidence(evidence.text) ?? [])
    .at(0);
}
