/**
 * The calling and the serving half of the RPC layer on one connection, and the pings between the two ends. A
 * session ends with its connection, so an answer can never be matched to a call from an earlier connection.
 */

import type { MeshEnv } from '../carrier.ts';
import type { CallOptions, ClusterGeneration, HostGreeting, RpcHandler } from '../mesh-types.ts';
import { RpcCalls } from './rpc-calls.ts';
import { decodeRpcFrame, encodeRpcFrame, first_generation, RpcFrameError } from './rpc-frame.ts';
import { RpcServe } from './rpc-serve.ts';

export interface RpcSessionParts {
  readonly env: MeshEnv;
  /**
   * The Raft member number of the other end, and its name in errors. `member` is a function because a joining
   * host learns its own number late.
   */
  readonly member: () => number;
  readonly peer: string;
  readonly handlers: ReadonlyMap<string, RpcHandler>;
  /** Sends a request, or a progress message (note) of a running call. Returns false if the queue is full. */
  readonly send: (frame: Uint8Array) => boolean;
  /** Sends an answer. It disconnects the peer rather than drop the answer. */
  readonly answer: (frame: Uint8Array) => void;
  /** Sends a frame about the link itself, which does not count as a use of the link. */
  readonly control: (frame: Uint8Array) => void;
  /** A request, `release`, `keep` or `prefer` has arrived. */
  readonly onSignal: (kind: 'request' | 'release' | 'keep' | 'prefer') => void;
  readonly onHello: (
    version: number,
    generation: number,
    cluster: ClusterGeneration,
    host?: HostGreeting,
  ) => void;
  /** The peer broke the protocol; the owner ends the connection. */
  readonly onBad: (reason: string) => void;
}

export class RpcSession {
  readonly #parts: RpcSessionParts;
  readonly #calls: RpcCalls;
  readonly #serve: RpcServe;
  #nonce = 0;
  #greeted = false;

  constructor(parts: RpcSessionParts) {
    this.#parts = parts;
    this.#calls = new RpcCalls(parts.env, parts.peer, parts.send);
    this.#serve = new RpcServe(parts.env, parts.member, parts.handlers, parts.answer, parts.send);
  }

  get in_flight(): number {
    return this.#calls.in_flight;
  }

  /** Whether a call is in flight in either direction. */
  get busy(): boolean {
    return this.#calls.in_flight > 0 || this.#serve.running > 0;
  }

  /** Always the first frame of each side. */
  hello(version: number, generation: number, cluster: ClusterGeneration, host?: HostGreeting): void {
    this.#parts.control(
      encodeRpcFrame({ kind: 'hello', version, generation, cluster, ...(host && { host }) }),
    );
  }

  call(method: string, params: unknown, options: CallOptions): Promise<unknown> {
    return this.#calls.call(method, params, options);
  }

  ping(): void {
    this.#parts.control(encodeRpcFrame({ kind: 'ping', nonce: this.#nonce++ }));
  }

  onFrame(bytes: Uint8Array): void {
    try {
      this.#dispatch(bytes);
    } catch (error) {
      if (!(error instanceof RpcFrameError)) throw error;
      this.#parts.onBad(error.message);
    }
  }

  end(reason: string): void {
    this.#calls.end(reason);
    this.#serve.end();
  }

  #dispatch(bytes: Uint8Array): void {
    const frame = decodeRpcFrame(bytes);
    if (this.#greeted !== (frame.kind !== 'hello')) {
      throw new RpcFrameError(this.#greeted ? 'a second hello' : `${frame.kind} before hello`);
    }
    switch (frame.kind) {
      case 'hello':
        this.#greeted = true;
        this.#parts.onHello(frame.version, frame.generation, frame.cluster, frame.host);
        return;
      case 'request':
        this.#serve.onRequest(frame.id, frame.method, frame.params);
        this.#parts.onSignal('request');
        return;
      case 'answer':
        this.#calls.onAnswer(frame.id, frame.result);
        return;
      case 'error':
        this.#calls.onError(frame.id, frame.code, frame.message, frame.data, frame.info);
        return;
      case 'note':
        this.#calls.onNote(frame.id, frame.note);
        return;
      case 'cancel':
        this.#serve.onCancel(frame.id);
        return;
      case 'ping':
        this.#parts.control(encodeRpcFrame({ kind: 'pong', nonce: frame.nonce }));
        return;
      case 'release':
      case 'keep':
      case 'prefer':
        this.#parts.onSignal(frame.kind);
        return;
      case 'pong':
        return;
    }
  }
}

/**
 * Returns a session whose other end is itself, so that a node's calls to itself behave like all others,
 * without the network.
 */
export function loopbackSession(
  env: MeshEnv,
  member: () => number,
  handlers: ReadonlyMap<string, RpcHandler>,
): RpcSession {
  const deliver = (frame: Uint8Array) => {
    queueMicrotask(() => session.onFrame(frame));
    return true;
  };
  const session: RpcSession = new RpcSession({
    env,
    member,
    peer: 'this node',
    handlers,
    send: deliver,
    answer: deliver,
    control: deliver,
    onSignal: () => undefined,
    onHello: () => undefined,
    onBad: (reason) => {
      throw new Error(`invariant: own rpc frame is bad: ${reason}`);
    },
  });
  session.hello(0, 0, first_generation);
  return session;
}
