/** Gives a network another name. */

import type { RunContext } from '../../engine/op-context.ts';
import { networkHooks, paramEnv } from '../../hooks/declare-hooks.ts';
import { name, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, findNetwork, needNetwork, networkLock } from '../common/lookup.ts';
import { checkNetworkName } from './network-spec.ts';

const parse = parser({ network_name: name, new_name: name });

export const networkRename: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_NETWORK_RENAME',
  version: 1,
  hooks: networkHooks('network-rename', {
    pre: 'leader-and-nodes',
    post: 'leader-and-nodes',
    env: paramEnv({ OLD_NAME: 'network_name', NEW_NAME: 'new_name' }),
  }),
  rights: { kind: 'network', verb: 'modify', params: ['new_name'] },
  parse(input) {
    const given = parse(input);
    const wrong = checkNetworkName(given.new_name);
    if (wrong !== null) throw wrongInput(`OP_NETWORK_RENAME: ${wrong}`);
    return given;
  },
  summary: ({ network_name }) => summary('OP_NETWORK_RENAME', network_name),
  locks: ({ network_name }, state) => [cluster_shared, networkLock(state, network_name, true)],
  async run(ctx: RunContext, { network_name, new_name }) {
    const uuid = await ctx.learn('network', () => {
      const network = needNetwork(ctx.state, network_name);
      const other = findNetwork(ctx.state, new_name);
      if (other !== undefined && other.uuid !== network.uuid)
        throw new OpError('OpPrereqError', `network ${new_name} already exists`, 'already_exists');
      return network.uuid;
    });
    const changes = { name: new_name };
    await ctx.commit('rename', [
      { type: 'network-set', time: ctx.wall(), uuid, changes, reserve: [], release: [] },
    ]);
    return new_name;
  },
};
