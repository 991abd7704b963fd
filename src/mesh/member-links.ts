/**
 * The links to one other node of the cluster (a member): one on the primary network, and one on the secondary
 * network if both hosts have that (docs/internals/mesh.md, "Two networks"). The member is up while either is
 * connected, and both always lead to the same agent process. Calls and frames that find neither open wait
 * here.
 */
import type { CarrierConnection, CarrierStream } from './carrier.ts';
import { type LinkProtocol, link_protocols, mesh_limits } from './limits.ts';
import { LinkBacklog, notConnected, type SessionUse } from './link-backlog.ts';
import type { LinkSession } from './link-session.ts';
import type { CallOptions, MeshNetwork, MeshPeer, PeerNetworks } from './mesh-types.ts';
import { NetworkChoice, networks, otherNetwork } from './network-choice.ts';
import { PeerLink, type PeerLinkParts } from './peer-link.ts';
import type { LinkKind } from './standing-links.ts';

export interface MemberLinksParts extends PeerLinkParts {
  /** Reports that the member is up or down. It is reported up again when frames to it may have been lost. */
  readonly onPeer: (member: number, up: boolean) => void;
}

export class MemberLinks {
  readonly peer_id: string;
  readonly member: number;
  readonly #parts: MemberLinksParts;
  readonly #primary: PeerLink;
  #secondary: PeerLink | null = null;
  readonly #choice: NetworkChoice;
  readonly #backlog: LinkBacklog;
  /** Calls that wait for a quiet connection to prove that its network still works. */
  readonly #unconfirmed: LinkBacklog;
  /**
   * The networks that the backlog waits for. The backlog fails when an attempt has failed on each of them.
   */
  readonly #awaited = new Set<MeshNetwork>();
  #cancelSecondDial: (() => void) | null = null;
  #peer: MeshPeer;
  #kind: LinkKind = 'on-demand';
  /**
   * Whether the peer's last hello came from release 0.2.0, which supports only one connection to each peer.
   */
  #is_old_release = false;
  #has_secondary_worked = false;

  constructor(peer: MeshPeer, parts: MemberLinksParts) {
    this.peer_id = peer.peer_id;
    this.member = peer.member;
    this.#peer = peer;
    this.#parts = parts;
    this.#backlog = new LinkBacklog(parts.env, peer.member);
    this.#unconfirmed = new LinkBacklog(parts.env, peer.member);
    this.#choice = new NetworkChoice({
      env: parts.env,
      sessionOn: (network) => this.#sessionOn(network),
      dial: (network) => this.#linkOn(network)?.want(),
      doubt_ms: () => this.#doubt_ms,
      onSwitch: (network) => {
        // If the other connection has ended, the peer may just be stopping, and that end has been logged.
        if (this.#sessionOn(otherNetwork(network)) !== null)
          parts.env.log('warn', `switched to the ${network} network`, { member: this.member });
        this.#sendUnconfirmed();
        parts.onPeer(this.member, true);
      },
    });
    this.#primary = this.#createLink('primary', peer.addresses);
    // Until the kind is set, the links are on demand, so nothing is dialled.
    if (peer.secondary_address !== undefined) this.#planNetworks();
  }

  /** The session in use, or else any that is open; null while the member is down. */
  get session(): LinkSession | null {
    if (this.#secondary === null) return this.#primary.session;
    return this.#usable ?? this.#primary.session ?? this.#secondary.session;
  }

  get networks(): PeerNetworks {
    return {
      primary: this.#primary.session !== null,
      secondary: this.#secondary && this.#secondary.session !== null,
      in_use: this.#choice.in_use,
      has_secondary_worked: this.#has_secondary_worked,
    };
  }

  sessionOf(connection: CarrierConnection): LinkSession | undefined {
    return (
      [this.#primary.session, this.#secondary?.session].find((each) => each?.connection === connection) ??
      undefined
    );
  }

  setKind(kind: LinkKind): void {
    if (kind === this.#kind) return;
    this.#kind = kind;
    this.#primary.setKind(kind);
    if (this.#peer.secondary_address !== undefined) this.#planNetworks();
  }

  setPeer(peer: MeshPeer): void {
    if (peer === this.#peer) return;
    // An open connection to the former address would keep reporting a network that is no longer the secondary
    // one.
    if (peer.secondary_address !== this.#peer.secondary_address) this.#dropSecondary();
    this.#peer = peer;
    this.#planNetworks();
  }

  /** Runs `use` now, or when a link has opened. Rejects with `unreachable` if it never ran. */
  use<T>(options: CallOptions, use: SessionUse<T>): Promise<T> {
    const session = this.#prepareToSend();
    if (session !== null && this.#isQuiet(session)) return this.#confirmFirst(session, options, use);
    if (session !== null) return use(session, options.timeout_ms);
    return this.#mayWait() ? this.#backlog.add(options, use) : Promise.reject(notConnected(this.member));
  }

  sendRaft(frame: Uint8Array): void {
    const session = this.#prepareToSend();
    if (session !== null) session.sendRaft(frame);
    else if (this.#mayWait()) this.#backlog.addFrame(frame);
  }

  /**
   * Asks for one attempt to connect. The secondary network is dialled only if the primary one does not answer
   * at once.
   */
  want(): void {
    this.#primary.want();
    if (this.#secondary === null || this.session !== null) return;
    this.#cancelSecondDial ??= this.#parts.env.after(mesh_limits.second_dial_ms, () => {
      this.#cancelSecondDial = null;
      if (this.session === null) this.#secondary?.want();
    });
  }

  testNetworks(): void {
    if (this.#secondary === null) return;
    this.#primary.want();
    this.#secondary.want();
    this.#choice.test();
  }

  /**
   * Handles an inbound connection from the peer. Which network it belongs to is known only when its streams
   * open.
   */
  arrived(connection: CarrierConnection): void {
    this.#primary.arrived(connection);
  }

  adopt(connection: CarrierConnection, protocol: LinkProtocol, stream: CarrierStream): void {
    const network = networks.find((each) => Object.values(link_protocols[each]).includes(protocol))!;
    const link = this.#linkOn(network);
    if (link !== this.#primary) this.#primary.forget(connection);
    if (link === null) connection.abort('this host has no secondary network to the peer');
    else link.adopt(connection, protocol === link_protocols[network].raft ? 'raft' : 'rpc', stream);
  }

  close(reason: string): void {
    this.#cancelSecondDial?.();
    this.#dropSecondary(reason);
    this.#backlog.fail();
    this.#primary.close(reason);
  }

  get #usable(): LinkSession | null {
    const network = this.#choice.in_use;
    return network && this.#sessionOn(network);
  }

  get #doubt_ms(): number {
    return this.#kind === 'voters' ? mesh_limits.voter_doubt_ms : mesh_limits.doubt_ms;
  }

  #isQuiet(session: LinkSession): boolean {
    return this.#secondary !== null && this.#parts.env.now_ms() - session.heard_ms > this.#doubt_ms;
  }

  /**
   * Sends the call only after a quiet connection has answered a ping. A call that is sent into a failed
   * network has an unknown outcome, and would fail its job.
   */
  #confirmFirst<T>(session: LinkSession, options: CallOptions, use: SessionUse<T>): Promise<T> {
    if (this.#unconfirmed.empty) session.confirm(() => this.#sendUnconfirmed());
    this.#choice.test();
    return this.#unconfirmed.add(options, use);
  }

  #sendUnconfirmed(): void {
    const session = this.#usable;
    if (session === null) this.#unconfirmed.fail();
    else this.#unconfirmed.sendOn(session);
  }

  #linkOn(network: MeshNetwork): PeerLink | null {
    return network === 'primary' ? this.#primary : this.#secondary;
  }

  #sessionOn(network: MeshNetwork): LinkSession | null {
    return this.#linkOn(network)?.session ?? null;
  }

  #prepareToSend(): LinkSession | null {
    this.want();
    const session = this.#usable;
    if (session !== null && this.#secondary !== null) this.#choice.awaitReply();
    return session;
  }

  #mayWait(): boolean {
    const hopeful = networks.filter((network) => this.#linkOn(network)?.worth_waiting);
    if (this.#backlog.empty) {
      this.#awaited.clear();
      for (const network of hopeful) this.#awaited.add(network);
    }
    return hopeful.length > 0;
  }

  #planNetworks(): void {
    const { addresses, secondary_address } = this.#peer;
    // No secondary link is used while all nodes are connected to all others (a full mesh), because a node in
    // that mode takes any further connection for a sign that its peer has restarted.
    if (secondary_address === undefined || this.#kind === 'full' || this.#is_old_release) {
      this.#dropSecondary();
      this.#primary.setAddresses(addresses);
      return;
    }
    const others = addresses.filter((address) => address !== secondary_address);
    this.#primary.setAddresses(others.length > 0 ? others : addresses);
    this.#secondary ??= this.#createLink('secondary', [secondary_address]);
    this.#secondary.setKind(this.#kind);
  }

  #dropSecondary(reason = 'the secondary network has changed'): void {
    const link = this.#secondary;
    if (link === null) return;
    link.close(reason);
    this.#secondary = null;
    this.#has_secondary_worked = false;
    this.#choice.reset();
    if (this.#awaited.delete('secondary') && this.#awaited.size === 0) this.#backlog.fail();
  }

  #createLink(network: MeshNetwork, addresses: readonly string[]): PeerLink {
    return new PeerLink({ member: this.member, peer_id: this.peer_id, addresses }, this.#parts, {
      network,
      otherSession: () => this.#sessionOn(otherNetwork(network)),
      isAwaited: () => !this.#backlog.empty,
      onUsable: (session) => this.#backlog.sendOn(session),
      onFailed: () => this.#failed(network),
      onUp: (session) => this.#up(network, session),
      onDown: () => this.#down(network),
      onPreferred: () => this.#choice.switchTo(network),
    });
  }

  #failed(network: MeshNetwork): void {
    const other = otherNetwork(network);
    this.#awaited.delete(network);
    if (this.#awaited.has(other) && !this.#backlog.empty) this.#linkOn(other)?.want();
    else this.#backlog.fail();
  }

  #up(network: MeshNetwork, session: LinkSession): void {
    const is_old_release = this.#parts.cluster.hosts !== undefined && session.peer_host === undefined;
    if (is_old_release !== this.#is_old_release) {
      this.#is_old_release = is_old_release;
      this.#planNetworks();
    }
    if (network === 'primary') this.#choice.planReturn();
    else this.#has_secondary_worked = true;
    if (this.#sessionOn(otherNetwork(network)) === null) this.#parts.onPeer(this.member, true);
    else this.#separateNetworks();
  }

  /**
   * Ends the primary connection if its address has become the peer's secondary one. Both connections would
   * otherwise use the same network, and fail together.
   */
  #separateNetworks(): void {
    const { addresses, secondary_address = '' } = this.#peer;
    if (this.#primary.isDialledAt(secondary_address) && addresses.some((each) => each !== secondary_address))
      this.#primary.session?.end('its address is now on the secondary network');
  }

  #down(network: MeshNetwork): void {
    const other = otherNetwork(network);
    const left = this.#sessionOn(other);
    if (left === null) {
      this.#choice.reset();
      this.#unconfirmed.fail();
      this.#parts.onPeer(this.member, false);
      return;
    }
    // Ping the remaining connection. The peer may be dead, and an idle connection would hide that for a
    // minute.
    left.challenge();
    this.#choice.switchTo(other);
    if (!this.#unconfirmed.empty) left.confirm(() => this.#sendUnconfirmed());
  }
}
