/** `skein join TOKEN`: adds this host to the cluster that issued the token. */

import { ApiCallError } from '../../../src/node/services/api/api-client.ts';
import { parseDuration } from '../../options/sizes.ts';
import { addExamples } from '../../runtime/examples.ts';
import { usageError } from '../../runtime/exit-status.ts';
import type { Register } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';
import { warnOfHostProblems } from './host.ts';
import { joinPools } from './join-pools.ts';

interface JoinOptions {
  readonly name?: string;
  readonly primaryIp?: string;
  readonly timeout: string;
}

/** The third host makes failover possible, but not yet for the guests that are already running. */
async function nextCommand(session: Session): Promise<string> {
  const count = async (resource: 'node' | 'instance', field: string): Promise<number> => {
    const { rows } = await session.call('query', { resource, fields: [field], stale: true });
    return rows.filter((row) => row[field]).length;
  };
  try {
    if ((await count('node', 'master_capable')) === 3 && (await count('instance', 'admin_up')) > 0)
      return 'skein ha protect --all, so that the running guests can fail over';
  } catch (error) {
    // The host has joined, so a failed query must not fail the command.
    if (!(error instanceof ApiCallError)) throw error;
  }
  return 'skein node list';
}

export const register: Register = (program, wrap) => {
  addExamples(program.command('join'), 'skein join skein-join-1:TOKEN')
    .description('add this host to a cluster, with a token from `skein node add`')
    .argument('<token>')
    .option('--name <name>', 'name of this node (default: its host name)')
    .option(
      '--primary-ip <address>',
      'address at which other nodes reach this host (default: its address in their subnet)',
    )
    .option('--timeout <time>', 'how long to wait for this node to receive the cluster’s state', '60s')
    .action(
      wrap(async (session, token: string, options: JoinOptions) => {
        const timeout_ms = parseDuration(options.timeout, '--timeout') * 1000;
        if (timeout_ms === 0) throw usageError('--timeout must be greater than 0', '--timeout 60s');
        const params = {
          token,
          timeout_ms,
          ...(options.name === undefined ? {} : { name: options.name }),
          ...(options.primaryIp === undefined ? {} : { primary_ip: options.primaryIp }),
        };
        // The call is safe to repeat, because the same host may use its token again.
        const joined = await session.callAgain('cluster.join', params, { timeout_ms: timeout_ms + 5_000 });
        await joinPools(session, joined.name);
        await warnOfHostProblems(session);
        if (session.globals.json) session.printJson(joined);
        else
          session.print(
            `This host is ${joined.name} in cluster ${joined.cluster_name}. Next: ${await nextCommand(session)}`,
          );
      }),
    );
};
