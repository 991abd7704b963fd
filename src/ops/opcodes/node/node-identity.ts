/** The checks and warnings of OP_NODE_SET_PARAMS when a node gets a new primary IP address or a new name. */

import type { StateView } from '../../../config/api.ts';
import { levelHasCommand } from '../../../config/commands.ts';
import type { Node } from '../../../config/model.ts';
import {
  movedTo,
  type NodeAddresses,
  neededIps,
  whyUnfitAddress,
} from '../../../config/nodes/node-addresses.ts';
import { fillNdParams, oobProgram } from '../../../config/params.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { clusterOf, findNode, isLost, needGroup } from '../common/lookup.ts';

export interface AddressPlan {
  readonly changes: NodeAddresses;
  /** The new addresses that the host must confirm it has, or null if the host is not asked. */
  readonly ips: readonly string[] | null;
}

export function planAddress(
  ctx: RunContext,
  node: Node,
  primary_ip: string,
  { secondary_ip, force }: { readonly secondary_ip: string | null; readonly force: boolean },
): AddressPlan {
  const cluster = clusterOf(ctx.state);
  const others = ctx.state.list('nodes').filter(({ uuid }) => uuid !== node.uuid);
  const why = whyUnfitAddress(cluster, node, primary_ip, others);
  if (why !== null) throw wrongInput(why);
  const changes = movedTo(node, primary_ip, secondary_ip);
  // An offline or lost host is not asked. It may be unreachable just because the cluster has its old address.
  const is_asked = !force && !node.offline && !isLost(node);
  const before = neededIps(node);
  return { changes, ips: is_asked ? neededIps(changes).filter((ip) => !before.includes(ip)) : null };
}

/** Refuses an address that the host does not have, which would cut it off from the others. */
export async function checkAddress(
  ctx: RunContext,
  node: Pick<Node, 'uuid' | 'name'>,
  { changes, ips }: AddressPlan,
): Promise<void> {
  const missing =
    ips &&
    (await ctx.step('check-address', node.uuid, 'node.lacks-addresses', { ips }, { tolerate_lost: true }));
  if (missing === null)
    await ctx.log(
      `node ${node.name} was not asked whether it has the address ${changes.primary_ip}`,
      'warning',
    );
  else if (missing.length > 0)
    throw new OpError(
      'OpPrereqError',
      `node ${node.name} does not have the address ${missing.join(' or ')}; add it to the host first, or use --force if the host gets it at its next boot`,
      'wrong_state',
    );
}

/** Checks a new name, and returns what the administrator must know about it. */
export function checkRename(state: StateView, node: Node, new_name: string): readonly string[] {
  const cluster = clusterOf(state);
  if (!levelHasCommand(cluster.feature_level, 'node-rename'))
    throw new OpError(
      'OpPrereqError',
      `the cluster is at feature level ${cluster.feature_level}, at which nodes cannot be renamed; run skein cluster upgrade`,
      'wrong_state',
    );
  if (findNode(state, new_name) !== undefined)
    throw new OpError('OpPrereqError', `node ${new_name} already exists`, 'already_exists');
  const script = oobProgram(fillNdParams(cluster, needGroup(state, node.group), node));
  return script === '' || node.bmc
    ? []
    : [
        `the out-of-band script ${script} now gets the name ${new_name}; check it: skein node power status ${new_name}`,
      ];
}
