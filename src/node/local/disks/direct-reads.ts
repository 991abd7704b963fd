/**
 * Moves the reads of a long copy from the mesh to a connection of their own, which takes less CPU time
 * (docs/internals/copying.md). The mesh remains the fallback for each request, so a firewall, an older
 * release or a broken connection only makes the copy slower. Both ways end in the same handlers and their
 * checks.
 */

import type { StateView } from '../../../config/api.ts';
import type { ReadChannel, TransferDriver } from '../../../drivers/transfer/types.ts';
import type { RpcHandler } from '../../../mesh/mesh-types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { AskNode, PeerMethod } from '../../base/peer-calls.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

/** These methods change nothing, and return bytes or null. */
const read_methods: ReadonlySet<string> = new Set<PeerMethod>([
  'disk.read',
  'snapshot.read',
  'backup.read',
  'image.read',
  'image-file.read',
]);
/** A connection is opened after this many reads from a node without a long pause. */
const reads_before_connecting = 16;
const pause_ms = 10_000;
const retry_ms = 60_000;

interface Deps {
  readonly env: Pick<Env, 'now_ms' | 'log'>;
  readonly state: StateView;
  readonly drivers: { readonly transfer: Pick<TransferDriver, 'channels'> };
  readonly node_uuid: string;
}

interface Peer {
  reads: number;
  read_ms: number;
  next_attempt_ms: number;
  channel?: ReadChannel;
}

export function withDirectReads({ env, state, drivers }: Deps, ask: AskNode): AskNode {
  const channels = drivers.transfer.channels;
  if (channels === undefined) return ask;
  const peers = new Map<string, Peer>();

  async function connect(node: string, peer: Peer): Promise<void> {
    peer.next_attempt_ms = env.now_ms() + retry_ms;
    try {
      peer.channel = await channels!.open(await ask(node, 'reads.offer', {}));
      peer.next_attempt_ms = env.now_ms() + pause_ms;
    } catch (error) {
      const fields = { node: state.get('nodes', node)?.name, error: (error as Error).message };
      env.log('info', 'cannot open a direct connection for a copy, which goes through the mesh', fields);
    }
  }

  async function read(
    node: string,
    method: PeerMethod,
    params: never,
    timeout_ms?: number,
  ): Promise<unknown> {
    const now_ms = env.now_ms();
    const peer = peers.get(node) ?? { reads: 0, read_ms: now_ms, next_attempt_ms: 0 };
    peers.set(node, peer);
    peer.reads = now_ms - peer.read_ms > pause_ms ? 1 : peer.reads + 1;
    peer.read_ms = now_ms;
    const is_due = peer.reads >= reads_before_connecting && now_ms >= peer.next_attempt_ms;
    if (is_due && !peer.channel?.is_open) void connect(node, peer);
    const answer = await peer.channel?.read({ method, params });
    return answer === undefined ? await ask(node, method, params, timeout_ms) : answer;
  }

  return ((node, method, params: never, timeout_ms) =>
    (read_methods.has(method) ? read : ask)(node, method, params, timeout_ms)) as AskNode;
}

/** Returns the function with which the handlers must be registered, so that they serve both ways. */
export function serveDirectReads(
  { state, drivers, node_uuid }: Deps,
  mesh: Pick<Mesh, 'handle'>,
): Mesh['handle'] {
  const handlers = new Map<string, RpcHandler>();
  const channels = drivers.transfer.channels;
  const context = { note: () => undefined, signal: new AbortController().signal };
  if (channels !== undefined)
    mesh.handle('reads.offer', (member) =>
      channels.offer(state.get('nodes', node_uuid)!.secondary_ip, async (request) => {
        const { method, params } = request as { method: string; params: unknown };
        if (!state.list('nodes').some((node) => node.member === member)) throw new Error('it was removed');
        return (await handlers.get(method)!(member, params, context)) as Uint8Array | null;
      }),
    );
  return (method, handler) => {
    if (read_methods.has(method)) handlers.set(method, handler as RpcHandler);
    mesh.handle(method, handler);
  };
}
