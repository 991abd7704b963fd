/**
 * Removes a network that no node group is connected to, or a private (overlay) network that no instance uses.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { networkHooks } from '../../hooks/declare-hooks.ts';
import { flag, name, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, needNetwork, networkLock } from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';

const parse = parser({ network_name: name, force: { ...optional(flag, false), unused: true } });

export const networkRemove: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_NETWORK_REMOVE',
  version: 1,
  hooks: networkHooks('network-remove'),
  rights: { kind: 'network', verb: 'remove' },
  parse,
  summary: ({ network_name }) => summary('OP_NETWORK_REMOVE', network_name),
  locks: ({ network_name }, state) => [cluster_shared, networkLock(state, network_name, true)],
  async run(ctx: RunContext, { network_name }) {
    const uuid = await ctx.learn('network', () => {
      const network = needNetwork(ctx.state, network_name);
      if (network.vni !== undefined) {
        refuseEarly(ctx, { type: 'network-remove', time: ctx.wall(), uuid: network.uuid });
        return network.uuid;
      }
      const groups = ctx.state
        .list('groups')
        .filter(({ networks }) => networks?.[network.uuid] !== undefined);
      if (groups.length === 0) return network.uuid;
      throw new OpError(
        'OpPrereqError',
        `network ${network.name} is still connected to ${groups.map((group) => group.name).join(', ')}; disconnect it first with skein network disconnect`,
        'wrong_state',
      );
    });
    await ctx.commit('remove', [{ type: 'network-remove', time: ctx.wall(), uuid }]);
    return null;
  },
};
