/**
 * The implementation of the mesh, which connects the cluster's nodes (members), on top of any carrier (the
 * network below it). It admits peers, keeps the links to the members, and provides calls, byte streams and
 * the join protocol. It guarantees two things:
 * - A peer that is not in the last `setPeers` can use only the join protocol, and only while joining is open.
 * - A member is reported up only while both its streams are open, and is reported down as soon as either
 *   fails.
 */
import type { Transport } from '../consensus/types.ts';
import { deadlineSignal } from '../runtime/deadline.ts';
import { acceptByteStream, type ByteStreamHandler, greetByteStream } from './byte-stream.ts';
import type { Carrier, CarrierConnection, CarrierEvents, CarrierStream, MeshEnv } from './carrier.ts';
import { DialQueue } from './dial-queue.ts';
import { forward_method, forwarded_methods, forwardHandler } from './forwarded-calls.ts';
import { type JoinHandler, JoinService, requestJoin } from './join-service.ts';
import { join_protocol, type MeshProtocol, mesh_limits, stream_protocol } from './limits.ts';
import type { LinkSession } from './link-session.ts';
import { MemberLinks } from './member-links.ts';
import type { CallOptions, MeshPeer, PeerNetworks } from './mesh-types.ts';
import { type ByteStream, type MeshCluster, type RawMesh, RpcError, type RpcHandler } from './mesh-types.ts';
import { RelayedCalls } from './relayed-calls.ts';
import { first_generation } from './rpc/rpc-frame.ts';
import { loopbackSession, type RpcSession } from './rpc/rpc-session.ts';
import { type LinkKind, standingLinks, type Topology } from './standing-links.ts';
import { watchStream } from './watched-stream.ts';
import { errorText } from './wire.ts';

export interface MeshCoreOptions {
  readonly env: MeshEnv;
  /**
   * This host's member number, or 0 while it is in no cluster. `setPeers` replaces it if the list contains
   * this host's peer ID.
   */
  readonly self_member: number;
  /**
   * A number that increases with every start of this host's agent. Of two connections from one peer, the one
   * with the higher number is kept.
   */
  readonly generation: number;
  /**
   * Supplies the cluster's generation, which counts its forced recoveries. By default, the host is in the
   * first generation, and does not report peers of other generations.
   */
  readonly cluster?: MeshCluster;
}

const never_recovered: MeshCluster = { own: () => first_generation, other: () => undefined };

export class MeshCore implements RawMesh, CarrierEvents {
  readonly raft: Transport;
  readonly #env: MeshEnv;
  readonly #generation: number;
  readonly #cluster: MeshCluster;
  readonly #handlers = new Map<string, RpcHandler>();
  readonly #stream_handlers = new Map<string, ByteStreamHandler>();
  /** A link is created when it is first needed. */
  readonly #links = new Map<number, MemberLinks>();
  #others: PeerIndex = { by_member: new Map(), by_id: new Map() };
  #topology: Topology = { kind: 'full' };
  #standing: ReadonlyMap<number, LinkKind> = new Map();
  readonly #dials: DialQueue;
  readonly #started_ms: number;
  /** The list from the last `setPeers`. */
  #peers: readonly MeshPeer[] = [];
  readonly #visitors = new Set<CarrierConnection>();
  readonly #join: JoinService;
  readonly #relayed: RelayedCalls;
  readonly #local: RpcSession;
  readonly #peer_listeners = new Set<(member: number, up: boolean) => void>();
  readonly #raft_listeners: ((from: number, bytes: Uint8Array) => void)[] = [];
  #carrier_: Carrier | null = null;
  #self_member: number;
  #closed = false;

  constructor(options: MeshCoreOptions) {
    this.#env = options.env;
    this.#self_member = options.self_member;
    this.#generation = options.generation;
    this.#cluster = options.cluster ?? never_recovered;
    this.#join = new JoinService(options.env);
    this.#local = loopbackSession(options.env, () => this.#self_member, this.#handlers);
    this.#dials = new DialQueue(options.env);
    this.#started_ms = options.env.now_ms();
    this.handle(
      forward_method,
      forwardHandler((...call) => this.#callDirectly(...call)),
    );
    this.#relayed = new RelayedCalls({
      env: options.env,
      handlers: this.#handlers,
      isPeer: (member) => this.#others.by_member.has(member),
      isUp: (member) => this.isUp(member),
      callDirectly: (...call) => this.#callDirectly(...call),
    });
    this.raft = {
      send: (to, bytes) => this.#sendRaft(to, bytes),
      onMessage: (handler) => {
        this.#raft_listeners.push(handler);
      },
      onPeer: (handler) => {
        this.#peer_listeners.add(handler);
      },
      probe: (member, timeout_ms) => this.#probe(member, timeout_ms),
    };
  }

  /** Sets the carrier. Until then, the mesh admits no peer. */
  start(carrier: Carrier): void {
    if (this.#carrier_ !== null) throw new Error('invariant: the mesh has a carrier already');
    this.#carrier_ = carrier;
  }

  get peer_id(): string {
    return this.#carrier.peer_id;
  }

  get addresses(): readonly string[] {
    return this.#carrier.addresses;
  }

  setPeers(peers: readonly MeshPeer[]): void {
    if (this.#closed || samePeers(peers, this.#peers)) return;
    const others = indexPeers(peers);
    this.#self_member = others.by_id.get(this.#carrier.peer_id)?.member ?? this.#self_member;
    others.by_id.delete(others.by_member.get(this.#self_member)?.peer_id ?? '');
    others.by_member.delete(this.#self_member);
    this.#peers = peers;
    this.#others = others;
    for (const [member, link] of this.#links) {
      const peer = others.by_member.get(member);
      if (peer?.peer_id === link.peer_id) {
        link.setPeer(peer);
        continue;
      }
      this.#links.delete(member);
      link.close('no longer a member');
      // A peer that has rejoined has a new member number. It stays connected, because it is waiting for the
      // answer to its join request.
      if (!others.by_id.has(link.peer_id)) this.#carrier.disconnect(link.peer_id, 'no longer a member');
    }
    this.#planLinks();
  }

  setTopology(topology: Topology): void {
    if (this.#closed || JSON.stringify(topology) === JSON.stringify(this.#topology)) return;
    this.#topology = topology;
    this.#planLinks();
  }

  /**
   * Returns the unsent bytes on each stream of each connected member, for checks that the queues stay
   * bounded.
   */
  queuedBytes(): readonly { readonly member: number; readonly raft: number; readonly rpc: number }[] {
    return [...this.#links.values()].flatMap(({ member, session }) =>
      session === null ? [] : [{ member, ...session.queued_bytes }],
    );
  }

  isUp(member: number): boolean {
    return (this.#links.get(member)?.session ?? null) !== null;
  }

  networksTo(member: number): PeerNetworks {
    const secondary = this.#others.by_member.get(member)?.secondary_address === undefined ? null : false;
    return (
      this.#links.get(member)?.networks ?? {
        primary: false,
        secondary,
        in_use: null,
        has_secondary_worked: false,
      }
    );
  }

  testNetworks(member: number): void {
    this.#linkTo(member)?.testNetworks();
  }

  setRelay(member: number, via: number, duration_ms: number): void {
    this.#relayed.setRoute(member, via, duration_ms);
  }

  relayTo(member: number): number | null {
    return this.#relayed.relayTo(member);
  }

  isStanding(member: number): boolean {
    return this.#standing.has(member);
  }

  connect(member: number): void {
    this.#linkTo(member)?.want();
  }

  connectionCount(): number {
    let count = 0;
    for (const { session } of this.#links.values()) if (session !== null) count += 1;
    return count;
  }

  onPeer(handler: (member: number, up: boolean) => void): () => void {
    this.#peer_listeners.add(handler);
    return () => this.#peer_listeners.delete(handler);
  }

  call(member: number, method: string, params: unknown, options: CallOptions): Promise<unknown> {
    const via = this.relayTo(member);
    if (via !== null) {
      this.connect(member);
      return this.#relayed.call(via, member, method, params, options);
    }
    const voter = forwarded_methods.has(method) ? this.#forwarderTo(member) : undefined;
    if (voter === undefined) return this.#callDirectly(member, method, params, options);
    const request = { member, method, params, timeout_ms: options.timeout_ms };
    return this.#callDirectly(voter, forward_method, request, options);
  }

  handle(method: string, handler: RpcHandler): void {
    if (this.#handlers.has(method)) throw new Error(`invariant: method ${method} has a handler already`);
    this.#handlers.set(method, handler);
  }

  async openStream(member: number, purpose: string, hello: unknown, timeout_ms: number): Promise<ByteStream> {
    if (member === this.#self_member) throw new RpcError('invalid', 'cannot open a stream to the local node');
    const link = this.#linkTo(member);
    if (link === undefined) throw this.#unreachable(member);
    return link.use({ timeout_ms }, async (session, left_ms) => {
      const end_ms = this.#env.now_ms() + left_ms;
      const stream = await this.#openStreamOn(session, `stream ${purpose} to member ${member}`, left_ms);
      return greetByteStream(this.#env, stream, purpose, hello, Math.max(1, end_ms - this.#env.now_ms()));
    });
  }

  handleStream(purpose: string, handler: ByteStreamHandler): void {
    if (this.#stream_handlers.has(purpose))
      throw new Error(`invariant: stream ${purpose} has a handler already`);
    this.#stream_handlers.set(purpose, handler);
  }

  serveJoin(open: () => boolean, handler: JoinHandler): void {
    this.#join.serve(open, handler);
  }

  requestJoin(
    addresses: readonly string[],
    peer_id: string,
    request: unknown,
    timeout_ms: number,
  ): Promise<unknown> {
    if (this.#closed) return Promise.reject(new RpcError('unreachable', 'the mesh is closed'));
    return requestJoin(this.#env, this.#carrier, addresses, peer_id, request, timeout_ms);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    for (const link of this.#links.values()) link.close('the mesh is closed');
    this.#links.clear();
    for (const visitor of [...this.#visitors]) visitor.abort('the mesh is closed');
    this.#local.end('the mesh is closed');
    await this.#carrier.close();
  }

  // Events from the carrier.

  admit(peer_id: string): boolean {
    if (this.#closed || this.#carrier_ === null) return false;
    if (this.#others.by_id.has(peer_id)) return true;
    return this.#join.open && this.#visitors.size < mesh_limits.max_visitors;
  }

  inbound(connection: CarrierConnection): void {
    const { peer_id } = connection;
    if (!this.admit(peer_id)) {
      connection.abort('not a member');
      return;
    }
    const link = this.#linkOf(peer_id);
    if (link === undefined) this.#visitors.add(connection);
    else link.arrived(connection);
    const cancel = this.#env.after(mesh_limits.visitor_ms, () => {
      if (this.#linkOf(peer_id)?.sessionOf(connection) === undefined)
        connection.abort('the connection is not used');
    });
    connection.onClose(() => {
      cancel();
      this.#visitors.delete(connection);
    });
  }

  stream(connection: CarrierConnection, protocol: MeshProtocol, stream: CarrierStream): void {
    if (protocol === join_protocol) {
      this.#join.onStream(connection, stream);
      return;
    }
    const link = this.#linkOf(connection.peer_id);
    if (link === undefined) {
      connection.abort('not a member');
      return;
    }
    if (protocol !== stream_protocol) {
      link.adopt(connection, protocol, stream);
      return;
    }
    const session = link.sessionOf(connection) ?? link.session;
    const held = session === null ? stream : watchStream(stream, session.hold());
    acceptByteStream(this.#env, link.member, held, this.#stream_handlers);
  }

  // Private methods.

  get #carrier(): Carrier {
    if (this.#carrier_ === null) throw new Error('invariant: the mesh has not been started');
    return this.#carrier_;
  }

  #planLinks(): void {
    const members = this.#peers.map(({ member }) => member);
    this.#standing = standingLinks(this.#self_member, members, this.#topology);
    for (const member of this.#standing.keys()) this.#linkTo(member);
    for (const [member, link] of this.#links) link.setKind(this.#standing.get(member) ?? 'on-demand');
  }

  #linkOf(peer_id: string): MemberLinks | undefined {
    const peer = this.#others.by_id.get(peer_id);
    return peer && this.#linkTo(peer.member);
  }

  /** Undefined if the member is no peer of this host. */
  #linkTo(member: number): MemberLinks | undefined {
    const known = this.#links.get(member);
    if (known !== undefined) return known;
    const peer = this.#others.by_member.get(member);
    if (peer === undefined || this.#closed) return undefined;
    const link = new MemberLinks(peer, {
      env: this.#env,
      carrier: this.#carrier,
      generation: this.#generation,
      cluster: this.#cluster,
      handlers: this.#handlers,
      dials: this.#dials,
      isVoter: (id) => this.#voters.includes(id),
      timeoutFactor: () => this.#timeoutFactor(member),
      spread_ms: () => this.#dialSpread_ms(),
      onRaft: (from, frame) => {
        for (const listener of this.#raft_listeners) listener(from, frame);
      },
      onPeer: (id, up) => this.#notifyPeer(id, up),
    });
    this.#links.set(member, link);
    return link;
  }

  #timeoutFactor(member: number): number {
    if (this.#topology.kind === 'full' || this.#standing.get(member) === 'voters') return 1;
    return this.#topology.timeout_factor ?? 1;
  }

  get #voters(): readonly number[] {
    return this.#topology.kind === 'sparse' ? this.#topology.voters : [];
  }

  #dialSpread_ms(): number {
    const { knock_delay_ms, dial_spread_ms, starting_ms } = mesh_limits;
    const starting = this.#env.now_ms() - this.#started_ms < starting_ms;
    if (starting && !this.#voters.includes(this.#self_member)) return knock_delay_ms / 2;
    return knock_delay_ms + dial_spread_ms * this.#peers.length;
  }

  /**
   * Returns the connected voter that last sent this host anything, if reaching `member` directly would need a
   * new connection.
   */
  #forwarderTo(member: number): number | undefined {
    if (!this.#others.by_member.has(member) || this.isStanding(member) || this.isUp(member)) return undefined;
    const heard_ms = (voter: number): number => this.#links.get(voter)!.session!.heard_ms;
    return this.#voters.filter((voter) => this.isUp(voter)).sort((a, b) => heard_ms(b) - heard_ms(a))[0];
  }

  #callDirectly(member: number, method: string, params: unknown, options: CallOptions): Promise<unknown> {
    if (member === this.#self_member && !this.#closed) return this.#local.call(method, params, options);
    const link = this.#linkTo(member);
    if (link === undefined) return Promise.reject(this.#unreachable(member));
    return link.use(options, ({ rpc }, timeout_ms) => rpc.call(method, params, { ...options, timeout_ms }));
  }

  async #openStreamOn(session: LinkSession, name: string, timeout_ms: number): Promise<CarrierStream> {
    const deadline = deadlineSignal(this.#env, timeout_ms);
    const letGo = session.hold();
    try {
      return watchStream(await session.connection.openStream(stream_protocol, deadline.signal), letGo);
    } catch (error) {
      letGo();
      throw new RpcError(deadline.signal.aborted ? 'timeout' : 'unreachable', `${name}: ${errorText(error)}`);
    } finally {
      deadline.clear();
    }
  }

  #sendRaft(to: number, bytes: Uint8Array): void {
    if (bytes.byteLength > mesh_limits.max_frame_bytes) {
      const fields = { to, bytes: bytes.byteLength, limit: mesh_limits.max_frame_bytes };
      this.#env.log('error', 'a raft message is over the frame limit and was dropped', fields);
      return;
    }
    this.#linkTo(to)?.sendRaft(bytes);
  }

  /**
   * Resolves to true as soon as one of the member's addresses answers. The secondary address is probed only
   * while the mesh has a connection on that network.
   */
  #probe(member: number, timeout_ms: number): Promise<boolean> {
    const peer = this.#peers.find((each) => each.member === member);
    const secondary = this.#links.get(member)?.networks.secondary ? peer?.secondary_address : undefined;
    const addresses = [...(peer?.addresses ?? []), ...(secondary === undefined ? [] : [secondary])];
    if (addresses.length === 0) return Promise.resolve(true);
    return new Promise((resolve) => {
      const probes = addresses.map(async (address) => {
        if (await this.#carrier.probe(address, timeout_ms)) resolve(true);
      });
      void Promise.all(probes).then(() => resolve(false));
    });
  }

  #notifyPeer(member: number, up: boolean): void {
    for (const listener of [...this.#peer_listeners]) listener(member, up);
  }

  #unreachable(member: number): RpcError {
    if (this.#closed) return new RpcError('unreachable', 'the mesh is closed');
    return new RpcError('unreachable', `member ${member} is not a peer of this node`);
  }
}

interface PeerIndex {
  readonly by_member: Map<number, MeshPeer>;
  readonly by_id: Map<string, MeshPeer>;
}

/**
 * A shortcut for the usual case: most changes to a node do not affect connections, and the entries of the
 * other nodes are the same objects as before.
 */
function samePeers(a: readonly MeshPeer[], b: readonly MeshPeer[]): boolean {
  return a.length === b.length && a.every((peer, at) => samePeer(peer, b[at]!));
}

function samePeer(a: MeshPeer, b: MeshPeer): boolean {
  return (
    a === b ||
    (a.member === b.member &&
      a.peer_id === b.peer_id &&
      a.secondary_address === b.secondary_address &&
      (a.addresses === b.addresses || a.addresses.join() === b.addresses.join()))
  );
}

/**
 * Indexes the peers by member number and by peer ID. It throws if the list is invalid, which is a broken
 * invariant because the list comes from the replicated state.
 */
function indexPeers(peers: readonly MeshPeer[]): PeerIndex {
  if (peers.length > mesh_limits.max_peers)
    throw new Error(`${peers.length} peers, expected at most ${mesh_limits.max_peers}`);
  const members = new Map<number, MeshPeer>();
  const ids = new Map<string, MeshPeer>();
  for (const peer of peers) {
    if (!Number.isSafeInteger(peer.member) || peer.member < 1)
      throw new Error(`member ${peer.member}, expected a positive integer`);
    if (peer.peer_id === '') throw new Error(`member ${peer.member} has no peer id`);
    if (members.has(peer.member)) throw new Error(`member ${peer.member} is listed twice`);
    if (ids.has(peer.peer_id)) throw new Error(`peer id ${peer.peer_id} is listed twice`);
    members.set(peer.member, peer);
    ids.set(peer.peer_id, peer);
  }
  return { by_member: members, by_id: ids };
}
