/** A check for changes after which only one node has up-to-date replicas of an instance's disks. */

import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, needNode } from '../common/lookup.ts';

/**
 * Checks that the node with the last replica answers, just before the change, because a dead host looks
 * healthy until the failover timeout has passed. The change must be the next recorded step of the job, or a
 * new leader that resumes the job would skip this check.
 * @throws OpError if the node is down.
 */
export async function needLastReplica(ctx: RunContext, { name }: InstanceFacts, node: string): Promise<void> {
  if (await ctx.probe(node)) return;
  throw new OpError(
    'OpPrereqError',
    `instance ${name} was not changed: the change would leave only one replica in sync, and its node was lost (${needNode(ctx.state, node).name}); try again after a failover, or when the node is back`,
    'wrong_state',
    because('node-lost'),
  );
}
