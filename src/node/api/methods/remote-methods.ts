/** API methods that have something done on the host of another member. The API's socket is root's alone. */
import * as z from 'zod';
import type { Member } from '../../member-types.ts';
import type { ApiHandler } from '../api-server.ts';
import { awaitLink } from '../await-link.ts';
import { needNode } from '../member-calls.ts';
import { methodTable } from '../method-table.ts';

/** For the answer to come back after the command's own time limit. */
const answer_grace_ms = 15_000;
const part_timeout_ms = 60_000;

const command_schema = z.object({
  node: z.string().min(1),
  command: z.string().min(1).max(100_000),
  timeout_s: z.number().positive().max(86_400),
});
const copy_schema = z.object({ node: z.string().min(1), path: z.string().startsWith('/').max(4_096) });

export function remoteMethods(here: Member): ReadonlyMap<string, ApiHandler> {
  const { mesh, drivers } = here;
  const { methods, on } = methodTable();
  const reach = async (name: string): Promise<number> => {
    const node = needNode(here, name);
    await awaitLink(here, node.member);
    return node.member;
  };

  on('node.command', command_schema, async ({ node, command, timeout_s }, { signal }) => {
    const timeout_ms = timeout_s * 1000;
    const options = { timeout_ms: timeout_ms + answer_grace_ms, signal };
    return await mesh.call(await reach(node), 'command.run', { command, timeout_ms }, options);
  });

  on('node.copy-file', copy_schema, async ({ node, path }, { signal }) => {
    const member = await reach(node);
    for (let offset = 0; ; ) {
      const part = await drivers.commands.readPart(path, offset);
      await mesh.call(member, 'file.put', part, { timeout_ms: part_timeout_ms, signal });
      if (part.end !== null) return null;
      offset += part.bytes.byteLength;
    }
  });
  return methods;
}
