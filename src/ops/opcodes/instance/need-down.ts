/** For ops that change what a guest must not be running with: its disks' content, their place, its name. */

import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { releaseRetired } from './retired-devices.ts';

/** What the configuration says. @throws OpError unless it is to be down, on a node that can be asked */
export function refuseUnlessDown({ name, admin_state, node_name, node_offline }: InstanceFacts): void {
  if (admin_state === 'up')
    throw new OpError(
      'OpPrereqError',
      `instance ${name} is running; stop it first: skein instance shutdown ${name}`,
      'wrong_state',
    );
  if (node_offline)
    throw new OpError(
      'OpPrereqError',
      `node ${node_name} of instance ${name} is marked offline`,
      'wrong_state',
    );
}

/**
 * What its node says: somebody may have started it without having that remembered.
 * @throws OpError if it runs
 */
export async function awaitDown(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  const { uuid, name, hypervisor, owner, node_name } = facts;
  const found: { runs: boolean } | null = await ctx.step(
    'is-down',
    owner.node,
    'instance.state',
    { instance: uuid, hypervisor },
    { tolerate_lost: true },
  );
  if (found?.runs === false) return releaseRetired(ctx, facts, 'down-');
  const why = found === null ? `node ${node_name} is down` : `it is still running on node ${node_name}`;
  throw new OpError(
    'OpPrereqError',
    `cannot confirm that instance ${name} is stopped: ${why}`,
    'wrong_state',
  );
}
