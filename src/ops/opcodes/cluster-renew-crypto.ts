/**
 * A new authority for the remote API, with a new key, and new certificates on every node. The opcode only withdraws the
 * present one and waits: keys are made by whoever leads (node/rapi/authority.ts), and are never in the log.
 */
import type { RunContext } from '../op-context.ts';
import { flag, idle, optional, parser } from '../params.ts';
import { summary } from '../summary.ts';
import type { Opcode } from '../types.ts';
import { cluster_params, cluster_shared, isLost } from './lookup.ts';

const no_ssh = 'nodes do not use SSH';
const parse = parser({
  /** Not Ganeti's, whose command does that without a job. */
  rapi_certificate: optional(flag, false),
  node_certificates: idle('a node gets a new key by leaving and joining again', false),
  renew_ssh_keys: idle(no_ssh, false),
  ssh_key_type: idle(no_ssh, null),
  ssh_key_bits: idle(no_ssh, null),
  verbose: { ...optional(flag, false), unused: true },
  debug: { ...optional(flag, false), unused: true },
});

export const clusterRenewCrypto: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_CLUSTER_RENEW_CRYPTO',
  version: 1,
  parse,
  summary: () => summary('OP_CLUSTER_RENEW_CRYPTO', null),
  locks: () => [cluster_shared, cluster_params],
  async run(ctx: RunContext, given) {
    if (!given.rapi_certificate) {
      await ctx.log('nothing was to be renewed');
      return null;
    }
    const nodes = await ctx.learn('nodes', () =>
      ctx.state
        .list('nodes')
        .map((node) => ({ uuid: node.uuid, name: node.name, away: node.offline || isLost(node) })),
    );
    await ctx.commit('withdraw', [
      { type: 'cluster-set', time: ctx.wall(), changes: { rapi_authority: '' } },
    ]);
    ctx.pointOfNoReturn();
    await ctx.log('the authority of the remote API is replaced: clients that pin it need the new one');
    for (const { uuid, name, away } of nodes) {
      const shown = away
        ? null
        : await ctx.step(`certificate-${name}`, uuid, 'node.certificate', {}, { tolerate_lost: true });
      if (shown === null) await ctx.log(`node ${name} gets its certificate when it is back`, 'warning');
      else if (shown.given !== '') await ctx.log(`node ${name} goes on showing ${shown.given}`, 'warning');
    }
    return null;
  },
};
