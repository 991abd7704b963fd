/**
 * The mesh as the agent sees it: authenticated connections between members, one long-lived stream per pair
 * and purpose, and a request/answer layer. Implemented over libp2p, and in memory for sim/ and tests.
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
 * Which life of its cluster a host is a member of: `cluster recover` begins a new one
 * (docs/internals/consensus.md).
 */
export interface ClusterGeneration {
  readonly generation: number;
  /**
   * When and on which node this generation began, in whole Unix seconds; 0 and '': with the founding, or not
   * known here.
   */
  readonly recovered_s: number;
  readonly recovered_by: string;
}

/** What a host says about itself in each greeting, because a copy of its disks has the same key. */
export interface HostClaim {
  readonly machine: { readonly id: string; readonly boot_id: string };
  readonly name: string;
  /** The boot of its node that the host's own state entitles it to; 0 if there is none. */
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

/** After `admit`, the connection of the agent that started last is kept. After `replace`, the new one is. */
export type Verdict = 'admit' | 'replace' | 'refuse';

export interface MeshHosts {
  own(): HostClaim;
  /** It is not asked about peers of release 0.2.0, which make no claim. */
  admit(arrival: Arrival): Verdict;
}

/**
 * What a mesh says of its cluster in every greeting, and whom it tells of a peer that says something else.
 */
export interface MeshCluster {
  own(): ClusterGeneration;
  /** `member` greeted from another generation: nothing else passes between the two. */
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
  /** Multiaddrs it listens on, without the peer id. */
  readonly addresses: readonly string[];
  /** Raft's own stream. */
  readonly raft: Transport;
  /**
   * Only these are let in. Connections to others are closed. Called at start and whenever the nodes change.
   */
  setPeers(peers: readonly MeshPeer[]): void;
  /** Which links are standing. It is the full mesh until this is called. */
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
   * gets what the handler sends before its answer. Every call has a timeout; notes extend nothing. It waits
   * for one attempt to connect, unless the link is standing and known to be down.
   */
  call(member: number, method: string, params: unknown, options: CallOptions): Promise<unknown>;
  /** One handler a method. A thrown error with a `code` arrives with that code. */
  handle(method: string, handler: RpcHandler): void;
  /** A raw duplex byte stream to `purpose` on a member (console). */
  openStream(member: number, purpose: string, hello: unknown, timeout_ms: number): Promise<ByteStream>;
  handleStream(purpose: string, handler: (from: number, hello: unknown, stream: ByteStream) => void): void;
  /**
   * Serves joiners that are no members: only this one method, only while the predicate says so, at most a few
   * at a time.
   */
  serveJoin(open: () => boolean, handler: (peer_id: string, request: unknown) => Promise<unknown>): void;
  /** The joiner's side: connects to an address expecting exactly that peer id. */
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
   * `unreachable`: it was not sent. `broken`: the connection ended before the answer, the outcome is unknown.
   * `timeout`: likewise. Others come from the handler.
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
