/**
 * An opcode for compatibility with Ganeti scripts. It only logs that there is nothing to distribute, because
 * the configuration is replicated to every node automatically.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared } from '../common/lookup.ts';

export const clusterRedistConf: Opcode<unknown> = {
  id: 'OP_CLUSTER_REDIST_CONF',
  version: 1,
  rights: 'internal',
  parse: parser({}),
  summary: () => summary('OP_CLUSTER_REDIST_CONF', null),
  locks: () => [cluster_shared],
  async run(ctx: RunContext) {
    await ctx.log('nothing to distribute: the configuration is replicated to every node automatically');
    return null;
  },
};
