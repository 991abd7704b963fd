/**
 * Implements `modify --new-primary`. Ganeti only rewrites its configuration. In Skein the primary node
 * changes only with proof that the guest is stopped, so this runs a failover of the stopped instance. `force`
 * does not skip that requirement.
 */

import { isLocal } from '../../../config/disk-templates.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { instanceFacts, needNode } from '../common/lookup.ts';
import { instanceFailover } from './instance-failover.ts';
import { isReserved, moveReservation } from './reservation-move.ts';

/** @throws OpError if the instance is marked as up or still runs, or if `target` does not have its data. */
export async function changePrimary(
  ctx: RunContext,
  ref: string,
  target: string,
  ignore_ipolicy: boolean,
): Promise<void> {
  if (isReserved(ctx, ref)) {
    await moveReservation(ctx, { instance: ref, target, ignore_ipolicy }, 'primary');
    return;
  }
  const facts = await ctx.learn('facts', () => {
    needNode(ctx.state, target);
    return instanceFacts(ctx.state, ref);
  });
  const { uuid: instance, name, hypervisor, owner, node_name } = facts;
  if (target === node_name || target === owner.node) return;
  const refusal = (why: string, command: string) =>
    new OpError(
      'OpPrereqError',
      `instance ${name} ${why}; use skein instance ${command} -n ${target} ${name}`,
      'wrong_state',
    );
  if (isLocal(facts.disk_template))
    throw refusal(`has local disks, which would be left on node ${node_name}`, 'move');
  if (facts.admin_state === 'up') throw refusal('is running', 'failover');
  const found = await ctx.step(
    'is-down',
    owner.node,
    'instance.state',
    { instance, hypervisor },
    { tolerate_lost: true },
  );
  if (found?.runs) throw refusal(`is still running on node ${node_name}`, 'failover');
  const op = { OP_ID: instanceFailover.id, instance_uuid: instance, target_node: target, ignore_ipolicy };
  await instanceFailover.run(ctx, instanceFailover.parse(op));
}
