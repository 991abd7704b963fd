/**
 * Renews the certificates of the remote API, in one of two ways:
 * - It replaces the CA and its key, and every node gets a new certificate. The opcode only withdraws the
 *   current CA and waits. The leader generates the keys (node/services/rapi/tls/authority.ts), and they are
 *   never stored in the Raft log.
 * - It installs an administrator's certificate on all nodes. That certificate is stored encrypted in the Raft
 *   log.
 */
import type { RunContext } from '../../engine/op-context.ts';
import { flag, idle, nullable, optional, parser, text, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_params, cluster_shared, clusterOf, isLost } from '../common/lookup.ts';

const no_ssh = 'nodes do not use SSH';
const parse = parser({
  /**
   * Ganeti's opcode does not have this parameter, because Ganeti's command renews the certificate without a
   * job.
   */
  rapi_certificate: optional(flag, false),
  /**
   * The certificate, its chain and its key. The value is already encrypted when the job runs. Ganeti does not
   * have this parameter either.
   */
  rapi_pem_secret: nullable(text),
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
  rights: 'internal',
  parse(input) {
    const given = parse(input);
    if (given.rapi_certificate && given.rapi_pem_secret !== null)
      throw wrongInput(
        'OP_CLUSTER_RENEW_CRYPTO: cannot both generate a new certificate and use a custom one; choose one',
      );
    return given;
  },
  summary: () => summary('OP_CLUSTER_RENEW_CRYPTO', null),
  locks: () => [cluster_shared, cluster_params],
  async run(ctx: RunContext, { rapi_certificate, rapi_pem_secret: sealed }) {
    if (!rapi_certificate && sealed === null) {
      await ctx.log('nothing to renew');
      return null;
    }
    const nodes = await ctx.learn('nodes', () =>
      ctx.state
        .list('nodes')
        .map((node) => ({ uuid: node.uuid, name: node.name, away: node.offline || isLost(node) })),
    );
    await (sealed === null ? withdraw(ctx) : installCertificate(ctx, sealed));
    for (const { uuid, name, away } of nodes) {
      const shown = away
        ? null
        : await ctx.step(`certificate-${name}`, uuid, 'node.certificate', {}, { tolerate_lost: true });
      if (shown === null)
        await ctx.log(`node ${name} will get its certificate when it is reachable again`, 'warning');
      else if (shown.given !== '')
        await ctx.log(`node ${name} still uses the certificate ${shown.given}`, 'warning');
    }
    return null;
  },
};

async function withdraw(ctx: RunContext): Promise<void> {
  const was_given = await ctx.learn('given', () => clusterOf(ctx.state).rapi_pem !== undefined);
  const changes = { rapi_authority: '', ...(was_given && { rapi_pem: '' }) };
  await ctx.commit('withdraw', [{ type: 'cluster-set', time: ctx.wall(), changes }]);
  ctx.pointOfNoReturn();
  await ctx.log('the CA of the remote API was replaced; clients that pin it need the new one');
}

async function installCertificate(ctx: RunContext, sealed: string): Promise<void> {
  const judge = await ctx.learn('judge', () => ctx.ports.leader());
  const { problem } = await ctx.step('check', judge, 'node.check-certificate', { sealed });
  if (problem !== '')
    throw wrongInput(
      `the certificate cannot be used (${problem}): expected a PEM file with a valid certificate, its chain, and its key without a passphrase`,
    );
  await ctx.commit('give', [{ type: 'cluster-set', time: ctx.wall(), changes: { rapi_pem: sealed } }]);
  ctx.pointOfNoReturn();
}
