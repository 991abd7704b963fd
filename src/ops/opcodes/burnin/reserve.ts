/**
 * Keeps the test guests of a burn-in (a test of the cluster) from using the N+1 reserve, which is the
 * capacity needed to survive the failure of one node. It uses the same check as `cluster verify`. The usual
 * admission check of placement is not sufficient: by default it only warns, and it never refuses a move, or
 * any change in a group that already lacks the reserve.
 */

import { clusterParameter } from '../../../config/cluster/cluster-parameters.ts';
import { usersOf } from '../../../config/devices/pools.ts';
import type { Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { clusterOf, needNode } from '../common/lookup.ts';

type Guest = Pick<Instance, 'burnin' | 'devices'> & Partial<Pick<Instance, 'owner'>>;

/**
 * Call this after placement has recorded the choice of this node. A spare device is often the only free one,
 * so a guest may borrow it, with a warning.
 * @throws OpError if the test guest would use the N+1 reserve.
 */
export async function keepReserve(
  { state, ports, log }: RunContext,
  { owner, devices = [] }: Guest,
  node: string,
): Promise<void> {
  const is_off = clusterParameter(clusterOf(state), 'admission') === 'off';
  if (is_off && devices.length === 0) return;
  // After the loss of a node the reserve is in use anyway, and test guests have the lowest priority.
  if (owner !== undefined && ports.evidence(owner.node) !== null) return;
  const { group } = needNode(state, node);
  const nodes = state
    .list('nodes')
    .flatMap((each) => (each.group === group && each.vm_capable && !each.offline ? each.uuid : []));
  if (nodes.length < 2) return;
  const stranded = (await ports.placement.report({ type: 'stranded', nodes })).filter(
    ({ cause }) => cause === undefined,
  );
  // The nodes whose instances may depend on a spare of the guest's pools.
  const lenders = devices
    .flatMap(({ pool, member }) => (member === undefined ? usersOf(state, pool) : []))
    .flatMap((user) => (user.burnin ? [] : needNode(state, user.owner.node).name));
  const short = stranded.find(({ node_name }) => !lenders.includes(node_name));
  if (short === undefined || is_off) {
    for (const { node_name, reasons } of stranded.filter((one) => lenders.includes(one.node_name)))
      await log(
        `a test guest borrows a spare device on which N+1 depends: if node ${node_name} failed meanwhile, ${reasons[0]}`,
        'warning',
      );
    return;
  }
  throw new OpError(
    'OpPrereqError',
    `a test guest must not use the N+1 reserve: if node ${short.node_name} failed, ${short.reasons[0]}`,
    'insufficient_resources',
  );
}
