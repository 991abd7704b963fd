/**
 * The interface of the mesh, which is the network between the agents (the Skein daemons) of the cluster's
 * nodes. A node is called a member here, and is identified by its Raft member number. The mesh provides
 * authenticated connections between members, with one long-lived stream for each pair and purpose, and remote
 * calls. It is implemented over libp2p, and in memory for sim/ and tests.
 */
import type { Transport } from '../consensus/types.ts';
import type { Topology } from './standing-links.ts';

export interface MeshPeer {
  readonly member: number;
  readonly peer_id: string;
  readonly addresses: readonly string[];
  /** Its multiaddr on the secondary network. Without it, the peer is reached on one network only. */
  readonly secondary_address?: string;
}

export type MeshNetwork = 'primary' | 'secondary';

/** On which networks a connection to a member is open. */
export interface PeerNetworks {
  readonly primary: boolean;
  /** Null if the two hosts do not try a secondary network. */
  readonly secondary: boolean | null;
  /** The network that carries new calls; null if the member is not connected. */
  readonly in_use: MeshNetwork | null;
  /** Whether this agent has ever been connected to the member's present secondary address. */
  readonly has_secondary_worked: boolean;
}

/**
 * The generation of the cluster that a host belongs to. Each `cluster recover` starts a new generation
 * (docs/internals/consensus.md).
 */
export interface ClusterGeneration {
  readonly generation: number;
  /**
   * When (in whole Unix seconds) and on which node this generation began. They are 0 and '' for the first
   * generation, or if this host does not know them.
   */
  readonly recovered_s: number;
  readonly recovered_by: string;
}

/**
 * How a host identifies itself in each greeting. Its key is not enough, because a copy of its disks has the
 * same key.
 */
export interface HostClaim {
  readonly machine: { readonly id: string; readonly boot_id: string };
  readonly name: string;
  /**
   * The value of its node's boot counter that the host may claim according to its own copy of the cluster
   * state, or 0 if there is none.
   */
  readonly rightful_boot: number;
}

export interface HostGreeting {
  readonly claim: HostClaim;
  /**
   * The boot ID of the host with the receiver's key to which the sender is already connected; '' if there is
   * none.
   */
  readonly connected_to: string;
}

/** A peer has greeted on a new connection. */
export interface Arrival extends HostGreeting {
  readonly peer_id: string;
  readonly address: string;
  /** Whether this host has dialled it at one of the member's primary addresses. */
  readonly is_dialled: boolean;
  /** The open connection to a host with the same key. */
  readonly connected: {
    readonly claim: HostClaim;
    readonly address: string;
    readonly heard_ms: number;
  } | null;
}

/**
 * The decision about a new connection. With `admit`, the connection of the agent that started last is kept.
 * With `replace`, the new connection is kept in any case.
 */
export type Verdict = 'admit' | 'replace' | 'refuse';

export interface MeshHosts {
  own(): HostClaim;
  /** Decides about a new connection. It is not called for peers of release 0.2.0, which send no claim. */
  admit(arrival: Arrival): Verdict;
}

/**
 * Supplies the cluster generation that the mesh sends in every greeting, and is notified of peers that send a
 * different one.
 */
export interface MeshCluster {
  own(): ClusterGeneration;
  /** Called when `member` has greeted with another generation. The two hosts exchange nothing else. */
  other(member: number, theirs: ClusterGeneration): void;
  /** Without it, every host that has a member's key is admitted. */
  readonly hosts?: MeshHosts;
}

export interface CallOptions<Note = unknown> {
  readonly timeout_ms: number;
  readonly onNote?: (note: Note) => void;
  readonly signal?: AbortSignal;
}

/** The transport, which carries any method and payload. */
export interface RawMesh {
  readonly peer_id: string;
  /** The multiaddrs that this host listens on, without the peer ID. */
  readonly addresses: readonly string[];
  /** Raft's own stream. */
  readonly raft: Transport;
  /**
   * Sets the peers that are admitted, and closes the connections to all others. It is called at start and
   * whenever the nodes change.
   */
  setPeers(peers: readonly MeshPeer[]): void;
  /** Sets which links are standing (kept open while idle). Until this is called, all of them are. */
  setTopology(topology: Topology): void;
  /** Whether a connection is open. Without one, a member is down only if its link is standing. */
  isUp(member: number): boolean;
  /**
   * Over which networks this host reaches the member now. A network that is in use is known to have failed
   * within 3 s. An idle one takes 6 s between voters and over a minute otherwise, unless it is tested.
   */
  networksTo(member: number): PeerNetworks;
  /** Dials and pings both networks. If only one of them works, `networksTo` shows that within 2 s. */
  testNetworks(member: number): void;
  /**
   * For this long, calls to the member go through `via` whenever it is not connected. Raft frames and byte
   * streams do not.
   */
  setRelay(member: number, via: number, duration_ms: number): void;
  /** The member through which calls to this one go now; null if they go directly. */
  relayTo(member: number): number | null;
  /** Whether this host keeps a connection to the member even when it has nothing to send. */
  isStanding(member: number): boolean;
  /** Starts an attempt to connect, unless a connection is open. */
  connect(member: number): void;
  /** The number of members to which a connection is open. */
  connectionCount(): number;
  /**
   * Reports each member that connects or changes networks, and each that fails. Closing an idle connection is
   * not reported.
   */
  onPeer(handler: (member: number, up: boolean) => void): () => void;
  /**
   * Calls `method` on a member (itself too, without the network). Rejects with {@link RpcError}. `onNote`
   * gets the progress messages that the handler sends before its answer. Every call has a timeout, which
   * these messages do not extend. It waits for one attempt to connect, unless the link is standing and known
   * to be down.
   */
  call(member: number, method: string, params: unknown, options: CallOptions): Promise<unknown>;
  /**
   * Registers the only handler of a method. If it throws an error with a `code`, the caller gets that code.
   */
  handle(method: string, handler: RpcHandler): void;
  /** A raw duplex byte stream to `purpose` on a member (console). */
  openStream(member: number, purpose: string, hello: unknown, timeout_ms: number): Promise<ByteStream>;
  handleStream(purpose: string, handler: (from: number, hello: unknown, stream: ByteStream) => void): void;
  /**
   * Serves join requests, which are all that a non-member may send. They are served only while `open` returns
   * true, and only a few at a time.
   */
  serveJoin(open: () => boolean, handler: (peer_id: string, request: unknown) => Promise<unknown>): void;
  /** Sends a join request. The host at the address must have exactly the given peer ID. */
  requestJoin(
    addresses: readonly string[],
    peer_id: string,
    request: unknown,
    timeout_ms: number,
  ): Promise<unknown>;
  close(): Promise<void>;
}

export type RpcHandler<Params = unknown, Result = unknown, Note = unknown> = (
  from: number,
  params: Params,
  ctx: { readonly note: (note: Note) => void; readonly signal: AbortSignal },
) => Promise<Result>;

export interface ByteStream {
  write(bytes: Uint8Array): void;
  onData(handler: (bytes: Uint8Array) => void): void;
  onClose(handler: () => void): void;
  close(): void;
}

export class RpcError extends Error {
  /**
   * `unreachable` means that the call was not sent. After `broken` (the connection ended before the answer)
   * and `timeout`, the outcome is unknown. Other codes come from the handler.
   */
  readonly code: string;
  readonly data: unknown;
  constructor(code: string, message: string, data: unknown = null) {
    super(message);
    this.name = 'RpcError';
    this.code = code;
    this.data = data;
  }
}
