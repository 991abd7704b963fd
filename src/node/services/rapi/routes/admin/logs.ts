/** `/skein/v1/nodes/NAME/log`: the log of a node's agent. */
import * as z from 'zod';
import type { LogCursor } from '../../../../../drivers/host/log-file.ts';
import { HttpError, shortened } from '../../../../base/api/http-error.ts';
import type { Resource } from '../../resource.ts';
import { typedRoute } from '../../typed-route.ts';

const default_lines = 200;

const page = z.object({
  lines: z.array(z.string()).describe('The oldest line comes first. Each line is a JSON object as text.'),
  cursor: z.string().describe('Pass it as the parameter cursor to get the lines that follow.'),
});

function parseCursor(text: string | null): LogCursor | undefined {
  if (text === null) return undefined;
  const match = /^(\d{1,20})-(\d{1,15})$/.exec(text);
  if (!match)
    throw new HttpError(400, `Invalid cursor ${shortened(text)}: expected the cursor of an earlier answer`);
  return { inode: Number(match[1]), offset: Number(match[2]) };
}

export const log_resource: Resource = typedRoute(
  'GET /skein/v1/nodes/{name}/log',
  "Returns the last lines of an agent's log, or those after a cursor",
  { result: page, query: ['lines', 'cursor'] },
  async ({ path, query, signal }, _body, cluster) => {
    const after = parseCursor(query.text('cursor'));
    const params = {
      node: path['name'],
      lines: Number(query.text('lines') ?? default_lines),
      ...(after && { cursor: after }),
    };
    const { lines, cursor } = await cluster.call('node.log', params, signal);
    return { lines, cursor: `${cursor.inode}-${cursor.offset}` };
  },
);
