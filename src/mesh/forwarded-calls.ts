/**
 * Forwards the queries that go to every node. A node that does not vote in Raft sends them through a voter,
 * which is connected to every node already, and so saves a handshake with each. The receiving node sees the
 * voter as the caller, so only methods that read and that do not care who asks may be listed here.
 */
import { z } from 'zod';
import { type RawMesh, RpcError, type RpcHandler } from './mesh-types.ts';

export const forward_method = 'mesh.forward';

export const forwarded_methods: ReadonlySet<string> = new Set([
  'devices.list',
  'os.list',
  'storage.providers',
  'usage.history',
  'usage.latest',
]);

const request_schema = z.object({
  member: z.number(),
  method: z.string(),
  params: z.unknown(),
  timeout_ms: z.number(),
});

/** Returns the handler with which a voter forwards these queries. */
export function forwardHandler(call: RawMesh['call']): RpcHandler {
  return async (_from, request, { signal }) => {
    const { member, method, params, timeout_ms } = request_schema.parse(request);
    if (!forwarded_methods.has(method)) throw new RpcError('invalid', `${method} cannot be forwarded`);
    return call(member, method, params, { timeout_ms, signal });
  };
}
