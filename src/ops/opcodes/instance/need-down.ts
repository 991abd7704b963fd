/**
 * Checks that an instance is stopped, for opcodes that change the content or location of its disks, or its
 * name.
 */

import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { releaseRetired } from './retired-devices.ts';

/**
 * Checks the configuration only.
 * @throws OpError if the instance is marked as up, or if its node is offline.
 */
export function refuseUnlessDown({ name, admin_state, node_name, node_offline }: InstanceFacts): void {
  if (admin_state === 'up')
    throw new OpError(
      'OpPrereqError',
      `instance ${name} is running; stop it first: skein instance shutdown ${name}`,
      'wrong_state',
      because('instance-running', { instance: name }),
    );
  if (node_offline)
    throw new OpError(
      'OpPrereqError',
      `node ${node_name} of instance ${name} is marked offline`,
      'wrong_state',
    );
}

/**
 * Asks the node whether the guest is really stopped, because it may have been started with `no_remember`.
 * @throws OpError if the guest runs, or if the node is down.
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
