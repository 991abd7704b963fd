/**
 * API methods that run a command on another node's host or copy a file to it. They are only available through
 * the local socket, which only root can open.
 */
import * as z from 'zod';
import { needNode } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import type { Member } from '../../../base/member-types.ts';
import { awaitLink } from '../await-link.ts';

/** Extra time for the answer to arrive after the command's own timeout. */
const answer_grace_ms = 15_000;
const part_timeout_ms = 60_000;

async function reach(member: Member, name: string): Promise<number> {
  const node = needNode(member, name);
  await awaitLink(member, node.member);
  return node.member;
}

export const remote_methods = {
  /**
   * Runs a command line as root on a node's host. `output` in the result is the end of the command's output.
   */
  'node.command': clusterMethod({
    params: z.object({
      node: z.string().min(1),
      command: z.string().min(1).max(100_000),
      timeout_s: z.number().positive().max(86_400),
    }),
    access: 'root',
    async run(member, { node, command, timeout_s }, { signal }) {
      const timeout_ms = timeout_s * 1000;
      const options = { timeout_ms: timeout_ms + answer_grace_ms, signal };
      return await member.mesh.call(
        await reach(member, node),
        'command.run',
        { command, timeout_ms },
        options,
      );
    },
  }),
  /** Copies a file of this host to the same path on another node's host. */
  'node.copy-file': clusterMethod({
    params: z.object({ node: z.string().min(1), path: z.string().startsWith('/').max(4_096) }),
    access: 'root',
    async run(member, { node, path }, { signal }) {
      const to = await reach(member, node);
      for (let offset = 0; ;) {
        const part = await member.drivers.commands.readPart(path, offset);
        await member.mesh.call(to, 'file.put', part, { timeout_ms: part_timeout_ms, signal });
        if (part.end !== null) return null;
        offset += part.bytes.byteLength;
      }
    },
  }),
};
