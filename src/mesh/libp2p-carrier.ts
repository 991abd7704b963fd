/**
 * The carrier (the network below the mesh) for production: libp2p over TCP with Noise and yamux. libp2p's own
 * keep-alives, pruning, pings and redialling are switched off, because the mesh manages its connections
 * itself. The remaining limits only protect against hosts that are not members.
 */

import type { Connection, PrivateKey, Stream } from '@libp2p/interface';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { multiaddr } from '@multiformats/multiaddr';
import { createLibp2p, type Libp2p } from 'libp2p';
import {
  type Carrier,
  type CarrierConnection,
  type CarrierEvents,
  DialError,
  type MeshEnv,
} from './carrier.ts';
import { Libp2pConnection, Libp2pStream } from './libp2p-connection.ts';
import { withFastPath } from './libp2p-fast-path.ts';
import {
  join_protocol,
  link_protocols,
  type MeshProtocol,
  mesh_limits,
  raft_protocol,
  rpc_protocol,
  stream_protocol,
} from './limits.ts';
import type { MeshNetwork } from './mesh-types.ts';
import { probeTcp } from './tcp-probe.ts';
import { errorText } from './wire.ts';

/**
 * The limit of inbound streams for each protocol and connection. libp2p resets further streams without
 * reporting it, so normal use must stay well below the limit.
 */
const max_inbound_streams: Readonly<Record<MeshProtocol, number>> = {
  [raft_protocol]: 4,
  [rpc_protocol]: 4,
  [link_protocols.secondary.raft]: 4,
  [link_protocols.secondary.rpc]: 4,
  [stream_protocol]: mesh_limits.max_byte_streams,
  [join_protocol]: mesh_limits.join_max_active,
};

/** The timeouts of libp2p cannot be changed later, so each dial also has a signal with its own deadline. */
const longest_dial_ms = mesh_limits.dial_timeout_ms * mesh_limits.max_timeout_factor;

const wrong_peer_text = 'a different host answers at this address (its peer ID does not match)';

export interface Libp2pCarrierOptions {
  readonly private_key: PrivateKey;
  /** Multiaddrs such as `/ip4/192.0.2.1/tcp/1811`. */
  readonly listen: readonly string[];
  readonly env: MeshEnv;
}

/** Rejects when it cannot listen, naming the address. */
export async function createLibp2pCarrier(
  options: Libp2pCarrierOptions,
  events: CarrierEvents,
): Promise<Carrier> {
  const { env } = options;
  const node = await createLibp2p({
    privateKey: options.private_key,
    addresses: { listen: [...options.listen] },
    transports: [
      // There is no inactivity timeout, because the mesh decides when to close an idle link.
      tcp({ inboundSocketInactivityTimeout: 0, outboundSocketInactivityTimeout: 0, backlog: 511 }),
    ],
    connectionEncrypters: [noise()],
    streamMuxers: [
      withFastPath(
        yamux({
          enableKeepAlive: false,
          maxInboundStreams: mesh_limits.max_byte_streams + 16,
          maxOutboundStreams: mesh_limits.max_byte_streams + 16,
          streamOptions: { maxWriteBufferLength: 16 * 1024 * 1024 },
        }),
      ),
    ],
    connectionMonitor: { enabled: false },
    connectionManager: {
      // This is high enough that libp2p never prunes. A mesh of 200 has 200 connections, and pruning would
      // close the newest.
      maxConnections: 4000,
      // New connections per second and remote address. It is high because a rack that restarts, or a lab on
      // one address, is not an attack.
      inboundConnectionThreshold: 1000,
      maxIncomingPendingConnections: 256,
      inboundUpgradeTimeout: longest_dial_ms,
      inboundStreamProtocolNegotiationTimeout: longest_dial_ms,
      outboundStreamProtocolNegotiationTimeout: longest_dial_ms,
      maxParallelDials: 400,
      maxDialQueueLength: 1000,
      dialTimeout: longest_dial_ms,
      addressDialTimeout: longest_dial_ms,
      // libp2p's redialling gives up for good after half a minute. The mesh redials instead, and never gives
      // up.
      reconnectRetries: 0,
    },
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyInboundEncryptedConnection: (peer) => !events.admit(peer.toString()),
    },
  });
  return new Libp2pCarrier(node, env, events).begin();
}

class Libp2pCarrier implements Carrier {
  readonly peer_id: string;
  readonly addresses: readonly string[];
  readonly probe = probeTcp;
  readonly #node: Libp2p;
  readonly #env: MeshEnv;
  readonly #events: CarrierEvents;
  readonly #wrapped = new WeakMap<Connection, Libp2pConnection>();

  constructor(node: Libp2p, env: MeshEnv, events: CarrierEvents) {
    this.#node = node;
    this.#env = env;
    this.#events = events;
    this.peer_id = node.peerId.toString();
    this.addresses = node.getMultiaddrs().map((address) => address.toString().replace(/\/p2p\/[^/]+$/, ''));
  }

  async begin(): Promise<this> {
    this.#node.addEventListener('connection:open', (event) => this.#opened(event.detail));
    for (const protocol of Object.keys(max_inbound_streams) as MeshProtocol[]) {
      const handler = (stream: Stream, connection: Connection) => {
        this.#events.stream(this.#wrap(connection), protocol, new Libp2pStream(stream, this.#env));
      };
      const limits = {
        maxInboundStreams: max_inbound_streams[protocol],
        maxOutboundStreams: mesh_limits.max_byte_streams,
      };
      await this.#node.handle(protocol, handler, limits);
    }
    return this;
  }

  async dial(
    peer_id: string,
    address: string,
    signal: AbortSignal,
    network: MeshNetwork = 'primary',
  ): Promise<CarrierConnection> {
    let connection: Connection;
    try {
      // libp2p merges dials that name the same peer, and tries their addresses in turn. A dial on the
      // secondary network would then wait for one that hangs on the primary network, so it names no peer and
      // is checked below.
      const target = multiaddr(network === 'primary' ? `${address}/p2p/${peer_id}` : address);
      // `force` opens a new connection even if one exists, because the existing one may be the one to
      // replace.
      connection = await this.#node.dial(target, { signal, force: true });
    } catch (error) {
      throw dialError(error, signal);
    }
    if (signal.aborted) {
      this.#wrap(connection).abort('the connection attempt was canceled');
      throw new DialError('timeout', 'gave up connecting');
    }
    const wrapped = this.#wrap(connection);
    if (wrapped.peer_id !== peer_id) {
      wrapped.abort('another host was expected');
      throw new DialError('wrong-peer', wrong_peer_text);
    }
    wrapped.claimed = true;
    return wrapped;
  }

  disconnect(peer_id: string, reason: string): void {
    for (const connection of this.#node.getConnections()) {
      if (connection.remotePeer.toString() === peer_id) this.#wrap(connection).abort(reason);
    }
  }

  async close(): Promise<void> {
    for (const connection of this.#node.getConnections()) this.#wrap(connection).abort('the mesh is closed');
    await this.#node.stop();
  }

  #wrap(connection: Connection): Libp2pConnection {
    let wrapped = this.#wrapped.get(connection);
    if (wrapped === undefined) {
      wrapped = new Libp2pConnection(connection, this.#env);
      this.#wrapped.set(connection, wrapped);
    }
    return wrapped;
  }

  #opened(connection: Connection): void {
    const wrapped = this.#wrap(connection);
    if (connection.direction === 'inbound') {
      this.#events.inbound(wrapped);
      return;
    }
    // If a dial is canceled just as it succeeds, nothing owns its connection. Close such a connection.
    const cancel = this.#env.after(longest_dial_ms, () => {
      if (!wrapped.claimed) wrapped.abort('the connection is not needed');
    });
    wrapped.onClose(cancel);
  }
}

function dialError(error: unknown, signal: AbortSignal): DialError {
  const text = errorText(error);
  if (signal.aborted) return new DialError('timeout', 'connection timed out');
  // libp2p keeps only the message of an error in the handshake, and drops its class.
  if (/does not match expected remote peer id/.test(text)) {
    return new DialError('wrong-peer', wrong_peer_text);
  }
  if (/Remote closed connection during opening|ECONNRESET|Unexpected EOF/.test(text)) {
    return new DialError('refused', `the peer closed the connection (${text})`);
  }
  return new DialError('unreachable', text);
}
