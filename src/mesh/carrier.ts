/**
 * The interface between the mesh (the connections between the cluster's nodes) and the network below it,
 * which is called a carrier. A carrier provides authenticated connections with ordered byte streams. libp2p
 * is one carrier and the simulated network is another, and all code above them (framing, calls, pings,
 * redialling) is shared. A carrier proves who the remote peer is, but does not decide what the peer may do.
 */
import type { ReplicaEnv } from '../consensus/types.ts';
import type { MeshProtocol } from './limits.ts';
import type { MeshNetwork } from './mesh-types.ts';

/** The clock, timers, random numbers and logger, in the same form as the Raft replica gets them. */
export type MeshEnv = Pick<ReplicaEnv, 'now_ms' | 'after' | 'random' | 'log'>;

/**
 * An ordered, reliable byte stream with flow control. Each handler is set once. If data or the close arrives
 * before its handler is set, it is kept and delivered soon afterwards.
 */
export interface CarrierStream {
  /** Whether more may be sent now; when false, wait for `onDrain`. */
  readonly writable: boolean;
  /**
   * Takes ownership of the bytes, so the caller must not change them afterwards. It never throws, and a
   * closed stream drops the bytes.
   */
  send(bytes: Uint8Array): void;
  onData(handler: (chunk: Uint8Array) => void): void;
  onDrain(handler: () => void): void;
  /** Called once, when the remote has ended its side, or the stream or its connection is gone. */
  onClose(handler: () => void): void;
  /** Stops and restarts delivery; the sender is held back once the window is full. */
  pause(): void;
  resume(): void;
  /** Ends the stream after all queued bytes have been sent. */
  close(): void;
  abort(reason: string): void;
}

export interface CarrierConnection {
  readonly peer_id: string;
  /** Multiaddr of the remote end. */
  readonly remote_address: string;
  readonly open: boolean;
  /** Rejects when the remote refuses the protocol, the connection dies or the signal fires. */
  openStream(protocol: MeshProtocol, signal: AbortSignal): Promise<CarrierStream>;
  /**
   * Adds a handler that is called once when the connection closes, or soon if it is already closed. There can
   * be any number of handlers.
   */
  onClose(handler: (reason: string) => void): void;
  abort(reason: string): void;
}

/** The callbacks through which a carrier consults and notifies the mesh. */
export interface CarrierEvents {
  /**
   * Returns whether to keep an inbound connection. It is called after the handshake has proved the peer ID.
   */
  admit(peer_id: string): boolean;
  inbound(connection: CarrierConnection): void;
  stream(connection: CarrierConnection, protocol: MeshProtocol, stream: CarrierStream): void;
}

export interface Carrier {
  readonly peer_id: string;
  readonly addresses: readonly string[];
  /**
   * Opens a new connection, and never reuses one. Hosts may share a primary and a secondary network, and a
   * dial on one does not wait for a dial on the other. Rejects with {@link DialError}.
   */
  dial(
    peer_id: string,
    address: string,
    signal: AbortSignal,
    network?: MeshNetwork,
  ): Promise<CarrierConnection>;
  /**
   * Resolves to whether a host accepts connections at the address. The remote process does not have to
   * respond for that. It never rejects.
   */
  probe(address: string, timeout_ms: number): Promise<boolean>;
  /** Ends every connection with a peer, including those that the mesh does not track. */
  disconnect(peer_id: string, reason: string): void;
  close(): Promise<void>;
}

/**
 * A failed dial. `wrong-peer` means that a different host answered at the address. `refused` means that the
 * peer closed the connection during or after the handshake.
 */
export class DialError extends Error {
  readonly code: 'unreachable' | 'wrong-peer' | 'refused' | 'timeout';
  constructor(code: DialError['code'], message: string) {
    super(message);
    this.name = 'DialError';
    this.code = code;
  }
}
