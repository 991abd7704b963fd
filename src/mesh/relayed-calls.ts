/**
 * Calls to a node (member) that can only be reached through a third node (docs/internals/mesh.md, "Calls
 * through a peer"). The mesh does not search for such a route. The agent sets a route over which a renewal of
 * the node's lease has just been granted. A host that is refused as a clone of another gets no lease, so it
 * gets no route either.
 */
import { z } from 'zod';
import type { MeshEnv } from './carrier.ts';
import { type CallOptions, type RawMesh, RpcError, type RpcHandler } from './mesh-types.ts';

export interface RelayedCallsParts {
  readonly env: Pick<MeshEnv, 'now_ms'>;
  readonly handlers: Map<string, RpcHandler>;
  readonly isPeer: (member: number) => boolean;
  readonly isUp: RawMesh['isUp'];
  readonly callDirectly: RawMesh['call'];
}

/**
 * The caller calls `relay_method` on the relay, and the relay calls `deliver_method` on the target member.
 */
const relay_method = 'mesh.relay';
const deliver_method = 'mesh.deliver';

const call_schema = { method: z.string(), params: z.unknown() };
const relay_schema = z.object({ ...call_schema, to: z.number(), timeout_ms: z.number() });
const deliver_schema = z.object({ ...call_schema, from: z.number() });

/** With these codes the call has not begun. An agent of release 0.2.0 lacks both methods. */
const not_sent: ReadonlySet<string> = new Set(['unreachable', 'busy', 'no-method', 'not-relayed']);
const codeOf = (error: unknown): string => (error instanceof RpcError ? error.code : '');

export class RelayedCalls {
  readonly #parts: RelayedCallsParts;
  readonly #routes = new Map<number, { readonly via: number; readonly until_ms: number }>();

  constructor(parts: RelayedCallsParts) {
    this.#parts = parts;
    parts.handlers.set(relay_method, async (from, request, { note, signal }) => {
      const { to, timeout_ms, ...call } = relay_schema.parse(request);
      try {
        return await parts.callDirectly(
          to,
          deliver_method,
          { ...call, from },
          { timeout_ms, signal, onNote: note },
        );
      } catch (error) {
        throw not_sent.has(codeOf(error)) ? new RpcError('not-relayed', (error as Error).message) : error;
      }
    });
    parts.handlers.set(deliver_method, async (_relay, request, context) => {
      const { from, method, params } = deliver_schema.parse(request);
      if (!parts.isPeer(from)) throw new RpcError('not-relayed', `member ${from} is not a peer of this node`);
      const handler = method.startsWith('mesh.') ? undefined : parts.handlers.get(method);
      if (handler === undefined)
        throw new RpcError('no-relayed-method', `no method ${JSON.stringify(method.slice(0, 64))} here`);
      return handler(from, params, context);
    });
  }

  setRoute(member: number, via: number, duration_ms: number): void {
    const { env, isPeer } = this.#parts;
    if (member !== via && isPeer(member))
      this.#routes.set(member, { via, until_ms: env.now_ms() + duration_ms });
  }

  relayTo(member: number): number | null {
    const { env, isUp } = this.#parts;
    const route = this.#routes.get(member);
    if (route === undefined) return null;
    if (env.now_ms() < route.until_ms) return !isUp(member) && isUp(route.via) ? route.via : null;
    this.#routes.delete(member);
    return null;
  }

  /** Calls member `to` through member `via`. It fails with the same error codes as a direct call. */
  async call(
    via: number,
    to: number,
    method: string,
    params: unknown,
    options: CallOptions,
  ): Promise<unknown> {
    const request = { to, method, params, timeout_ms: options.timeout_ms };
    try {
      return await this.#parts.callDirectly(via, relay_method, request, options);
    } catch (error) {
      const { message } = error as Error;
      if (codeOf(error) === 'no-relayed-method') throw new RpcError('no-method', message);
      if (!not_sent.has(codeOf(error))) throw error;
      throw new RpcError(
        'unreachable',
        `member ${to} is not connected, and member ${via} cannot relay the call: ${message}`,
      );
    }
  }
}
