/** `node.check-bridges`: makes any node check its guests' bridges now, for `skein cluster burnin`. */
import * as z from 'zod';
import { fillNicParams } from '../../../../config/params.ts';
import { findNamed } from '../../../../ops/engine/full-names.ts';
import type { BridgeResult } from '../../../../ops/host-problems.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { inspectsCluster } from '../../../base/api/bearer.ts';
import { needNode } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { awaitLink } from '../await-link.ts';

const peer_timeout_ms = 20_000;

const text = z.string().max(255);

export const bridge_methods = {
  /** Returns null if the node runs a release that cannot be asked. */
  'node.check-bridges': clusterMethod({
    params: z.object({
      node: z.string(),
      /** The link of a NIC with these parameters is checked too, so that a cluster needs no guests. */
      nic: z.object({ network: text, mode: text, link: text, vlan: text }).partial(),
    }),
    access: inspectsCluster,
    async run(member, { node: name, nic }, { signal }): Promise<readonly BridgeResult[] | null> {
      const { state, mesh } = member;
      const node = needNode(member, name);
      const { network: network_name, ...given } = nic;
      const network = network_name && (findNamed(state.list('networks'), network_name)?.uuid ?? network_name);
      const nicparams = Object.fromEntries(
        Object.entries(given).flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])),
      );
      const group = state.get('groups', node.group);
      const nics = [fillNicParams(clusterOf(state), { nicparams, network: network || null }, group)];
      await awaitLink(member, node.member);
      return mesh
        .call(node.member, 'probe.check-bridges', { nics }, { timeout_ms: peer_timeout_ms, signal })
        .catch((error: { code?: string }) => (error.code === 'no-method' ? null : Promise.reject(error)));
    },
  }),
};
