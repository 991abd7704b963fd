/** API methods about security groups that need no job. */
import * as z from 'zod';
import { right_kinds } from '../../../../config/access/api-token.ts';
import type { Node } from '../../../../config/model.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { mayAll, needs, pinned } from '../../../base/api/bearer.ts';
import { clusterMethod, no_params } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { asBearer, isMember, reader_schema, readerOf, rolesOnly } from '../../access/members/reader.ts';
import { visibleState } from '../../access/members/visible-state.ts';
import { checkConnection } from '../firewall-check.ts';
import type { FirewallCheck, FirewallStatus } from '../firewall-types.ts';
import { firewall_report_methods } from './firewall-report-methods.ts';

const word = z.string().max(512);
const ask_timeout_ms = 5_000;

async function statusOf({ mesh, state }: Member, { name, member }: Node): Promise<FirewallStatus[number]> {
  try {
    const report = await mesh.call(
      member,
      'firewall.enforced',
      { index: state.index },
      { timeout_ms: ask_timeout_ms },
    );
    return { node: name, ...report };
  } catch (error) {
    return { node: name, problems: [`its filters are unknown: ${(error as Error).message}`], nics: null };
  }
}

export const firewall_methods = {
  ...firewall_report_methods,
  'firewall.status': clusterMethod({
    params: no_params,
    access: needs('*', 'read', 'the status of security groups'),
    async run(member): Promise<FirewallStatus> {
      await readState(member, false);
      const nodes = member.state.list('nodes').filter(({ offline }) => !offline);
      return Promise.all(
        nodes.sort((a, b) => a.name.localeCompare(b.name)).map((node) => statusOf(member, node)),
      );
    },
  }),
  /**
   * Checks whether the security groups would allow a connection. `from` and `to` are each an instance,
   * `INSTANCE:NIC` or an address.
   */
  'firewall.check': clusterMethod({
    params: z.object({
      from: word,
      to: word,
      protocol: word,
      port: z.int().optional(),
      service: word.optional(),
      reader: reader_schema.optional(),
    }),
    access(who, params, pass) {
      if (!isMember(who) || right_kinds.every((kind) => mayAll(who, kind, 'read')))
        return needs('*', 'read', 'a check of security groups')(who, params, pass);
      // A caller who has only roles in projects may name only one of those projects' instances as the
      // destination. The path to an arbitrary address would reveal the addresses of nodes and the port
      // forwards of others.
      const [name, ...nic] = params.to.split(':');
      return pass({
        ...params,
        to: [pinned(rolesOnly(who), 'instance', 'read', name), ...nic].join(':'),
        reader: readerOf(rolesOnly(who)),
      });
    },
    async run(member, { reader, ...question }): Promise<FirewallCheck> {
      await readState(member, false);
      try {
        const { state } = member;
        return checkConnection(
          reader ? visibleState(asBearer(reader, state), ['instances']) : state,
          question,
        );
      } catch (error) {
        if (!(error instanceof RangeError)) throw error;
        throw new ApiFailure('invalid', error.message, 'skein firewall check --help');
      }
    },
  }),
};
