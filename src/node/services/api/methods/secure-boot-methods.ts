/** Asks a node for the Secure Boot certificates of one of its guests, or of a new guest. */
import * as z from 'zod';
import type { SecureBootReport } from '../../../../config/hypervisors/secure-boot-report.ts';
import type { Node } from '../../../../config/model.ts';
import { inspectsCluster, readsInstance } from '../../../base/api/bearer.ts';
import { needNode } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import type { Member } from '../../../base/member-types.ts';
import type { PeerParams } from '../../../base/peer-calls.ts';
import { awaitLink } from '../await-link.ts';
import { withOwner } from './instance-methods.ts';

/** `skein instance info` waits for this answer. */
const guest_timeout_ms = 5_000;
/** This is longer than the timeout of the program that the node runs. */
const host_timeout_ms = 25_000;

async function askNode(
  member: Member,
  node: Node,
  question: PeerParams<'secure-boot.report'>,
  timeout_ms: number,
): Promise<SecureBootReport> {
  try {
    await awaitLink(member, node.member);
    return await member.mesh.call(node.member, 'secure-boot.report', question, { timeout_ms });
  } catch (error) {
    const is_old = (error as { readonly code?: string }).code === 'no-method';
    const why = is_old ? 'runs a release that cannot report certificates; upgrade it' : 'does not answer';
    return { certificates: null, problem: `node ${node.name} ${why}` };
  }
}

export const secure_boot_methods = {
  /** Reads the certificates from the instance's UEFI variables on its primary node. */
  'instance.secure-boot': clusterMethod({
    params: z.object({ instance: z.string().min(1) }),
    access: readsInstance,
    async run(member, { instance: name }): Promise<SecureBootReport> {
      const { instance, node } = await withOwner(member, name);
      return askNode(member, node, { instance: instance.uuid }, guest_timeout_ms);
    },
  }),
  /** Returns the certificates that a guest would get if it first started on this node. */
  'node.secure-boot': clusterMethod({
    params: z.object({ node: z.string().min(1), hypervisor: z.string().min(1) }),
    access: inspectsCluster,
    run: async (member, { node, hypervisor }): Promise<SecureBootReport> =>
      askNode(member, needNode(member, node), { hypervisor }, host_timeout_ms),
  }),
};
