/**
 * The API method `node.log`, which reads the log file of this agent or of another node. It needs no leader,
 * because logs are needed most when there is none.
 */
import * as z from 'zod';
import type { LogPage } from '../../../../drivers/host/log-file.ts';
import { findNamed } from '../../../../ops/engine/full-names.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { hostMethod } from '../../../base/api/method.ts';
import type { Host } from '../../../base/host/host.ts';
import type { Member } from '../../../base/member-types.ts';
import { administers } from '../../access/administration.ts';
import { awaitLink } from '../await-link.ts';

const peer_timeout_ms = 10_000;

const request_schema = z.object({
  node: z.string().optional(),
  lines: z.number().int().min(0).max(100_000),
  cursor: z.object({ inode: z.number(), offset: z.number().int().min(0) }).optional(),
});

function parseRequest(params: unknown): z.infer<typeof request_schema> {
  const parsed = request_schema.safeParse(params);
  if (parsed.success) return parsed.data;
  throw new ApiFailure('invalid', z.prettifyError(parsed.error).replaceAll('\n', ' '), 'skein logs --help');
}

/** Also answers the peer call `log.read`. */
export async function readOwnLog(host: Pick<Host, 'readLog'>, params: unknown): Promise<LogPage> {
  const { cursor = null, lines } = parseRequest(params);
  if (host.readLog === undefined) throw new ApiFailure('not-found', 'this host has no log file');
  return host.readLog(cursor, lines);
}

interface LogDeps {
  readonly host: Host;
  readonly options: { readonly name: string };
  member(): Member | null;
}

export const log_methods = {
  /** The last `lines` JSON lines of an agent's log, or those after `cursor`. Needs no leader. */
  'node.log': hostMethod({
    params: request_schema,
    help: 'skein logs --help',
    access: administers,
    async run({ host, options, member }: LogDeps, { node: name, ...request }, { signal }): Promise<LogPage> {
      const here = member();
      if (name === undefined || (here === null && name === options.name)) return readOwnLog(host, request);
      const node = findNamed(here?.state.list('nodes') ?? [], name);
      if (!here || !node)
        throw new ApiFailure('not-found', `node ${JSON.stringify(name)} does not exist`, 'skein node list');
      if (node.uuid === here.node_uuid) return readOwnLog(host, request);
      try {
        await awaitLink(here, node.member);
        return await here.mesh.call(node.member, 'log.read', request, {
          timeout_ms: peer_timeout_ms,
          signal,
        });
      } catch (error) {
        throw new ApiFailure(
          'unavailable',
          `cannot read the log of ${node.name}: ${(error as Error).message}`,
          `on ${node.name}: journalctl -u skeind`,
        );
      }
    },
  }),
};
