/** `node.report`: what any node says about itself, for `skein support-bundle`. It needs no leader. */
import * as z from 'zod';
import { findNamed } from '../../../../ops/engine/full-names.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { inspectsCluster } from '../../../base/api/bearer.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { awaitLink } from '../await-link.ts';

const peer_timeout_ms = 20_000;

/**
 * The call to the other node for each part of the report. Older releases answer only `verify`, whose answer
 * also names their version.
 */
const peer_methods = { status: 'agent.status', host: 'agent.host-check', verify: 'node.verify' } as const;

export const support_methods = {
  'node.report': clusterMethod({
    params: z.object({ node: z.string(), part: z.enum(['status', 'host', 'verify']) }),
    access: inspectsCluster,
    async run(member, { node: name, part }, { signal }): Promise<unknown> {
      const node = findNamed(member.state.list('nodes'), name);
      if (!node)
        throw new ApiFailure('not-found', `node ${JSON.stringify(name)} does not exist`, 'skein node list');
      await awaitLink(member, node.member);
      return member.mesh.call(node.member, peer_methods[part], {}, { timeout_ms: peer_timeout_ms, signal });
    },
  }),
};
