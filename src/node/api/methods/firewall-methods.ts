/** API methods about security groups that need no job. */
import * as z from 'zod';
import { needs } from '../../access/bearer.ts';
import { ApiFailure } from '../api-server.ts';
import { checkConnection } from '../firewall-check.ts';
import type { FirewallCheck } from '../firewall-types.ts';
import { clusterMethod } from '../method.ts';
import { readState } from '../read-state.ts';

const word = z.string().max(512);

export const firewall_methods = {
  /** `from` and `to` are each an instance, `INSTANCE:NIC` or an address. */
  'firewall.check': clusterMethod({
    params: z.object({ from: word, to: word, protocol: word, port: z.int().optional() }),
    access: needs('*', 'read', 'a check of security groups'),
    async run(member, question): Promise<FirewallCheck> {
      await readState(member, false);
      try {
        return checkConnection(member.state, question);
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
        throw new ApiFailure('invalid', error.message, 'skein firewall check --help');
      }
    },
  }),
};
