/**
 * Renames the cluster, and changes the master IP if one is given. Ganeti resolves the name to get the
 * address. Skein does not, because the answer depends on the host that resolves it.
 */

import { checkIp } from '../../../config/validate.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { clusterHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { name, nullable, parser, text, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_params, cluster_shared, clusterOf } from '../common/lookup.ts';
import { checkNetmask } from './cluster-set-params.ts';

const parse = parser({ name, master_ip: nullable(text) });

const inUse = (address: string, how: string): OpError =>
  new OpError(
    'OpPrereqError',
    `address ${address} cannot be the master IP: ${how}; choose an unused address`,
    'resource_not_unique',
  );

export const clusterRename: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_CLUSTER_RENAME',
  version: 2,
  rights: 'internal',
  hooks: clusterHooks('cluster-rename', { env: paramEnv({ NEW_NAME: 'name' }) }),
  parse(input) {
    const given = parse(input);
    const wrong = given.master_ip === null ? null : checkIp(given.master_ip);
    if (wrong !== null) throw wrongInput(`OP_CLUSTER_RENAME: parameter master_ip: ${wrong}`);
    return given;
  },
  summary: (given) => summary('OP_CLUSTER_RENAME', given.name),
  locks: () => [cluster_shared, cluster_params],
  async run(ctx: RunContext, given) {
    const { changes, asker } = await ctx.learn('changes', () => {
      const { cluster_name, master_ip, master_netmask } = clusterOf(ctx.state);
      const ip = given.master_ip ?? master_ip;
      if (given.name === cluster_name && ip === master_ip)
        throw wrongInput(
          `nothing to change: the cluster is already called ${cluster_name}, and its master IP is unchanged`,
        );
      checkNetmask({ master_ip: ip, master_netmask });
      // The configuration is checked first, because a node that is down would not answer the probe.
      const holder = ctx.state
        .list('nodes')
        .find((node) => [node.primary_ip, node.secondary_ip].includes(ip));
      if (ip !== master_ip && holder !== undefined) throw inUse(ip, `node ${holder.name} has it`);
      const asker = ip === master_ip ? null : ctx.ports.leader();
      return { changes: { cluster_name: given.name, master_ip: ip }, asker };
    });
    if (asker !== null) {
      const found = await ctx.step('look-up', asker, 'node.look-up', {
        name: changes.master_ip,
        probe: true,
      });
      if (found?.in_use) throw inUse(changes.master_ip, 'another host responds at this address');
    }
    await ctx.commit('rename', [{ type: 'cluster-set', time: ctx.wall(), changes }]);
    return given.name;
  },
};
