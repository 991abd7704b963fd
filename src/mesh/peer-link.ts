/**
 * The link to one other node (a member) on one network (docs/internals/mesh.md). Depending on its kind, it is
 * standing (always connected), or connects when a caller needs it.
 *
 * In a full mesh, where all nodes are connected to each other, only the lower peer ID dials. The other side
 * may *knock*: an authenticated connection that carries nothing and means "dial me now", so that a restarted
 * host does not wait for the end of a back-off. Otherwise either side dials. If both do, the lower peer ID
 * greets on only one of the connections, so only one ever carries a call. A newer connection replaces the one
 * in use, unless it is from before the peer restarted, or from a host that is not admitted although it has
 * the peer's key (`MeshHosts`).
 */

import { Backoff } from '../runtime/backoff.ts';
import { deadlineSignal } from '../runtime/deadline.ts';
import {
  type Carrier,
  type CarrierConnection,
  type CarrierStream,
  DialError,
  type MeshEnv,
} from './carrier.ts';
import type { DialQueue } from './dial-queue.ts';
import { link_protocols, mesh_limits } from './limits.ts';
import { LinkSession } from './link-session.ts';
import type { MeshCluster, MeshNetwork, MeshPeer, RpcHandler, Verdict } from './mesh-types.ts';
import type { LinkKind } from './standing-links.ts';
import { errorText } from './wire.ts';

export interface PeerLinkParts {
  readonly env: MeshEnv;
  readonly carrier: Carrier;
  readonly generation: number;
  readonly cluster: MeshCluster;
  readonly handlers: ReadonlyMap<string, RpcHandler>;
  readonly dials: DialQueue;
  readonly isVoter: (member: number) => boolean;
  /**
   * The mean delay before a `standing` link is dialled. It keeps the dials of many hosts, and of the two
   * ends, apart.
   */
  readonly spread_ms: () => number;
  readonly timeoutFactor: () => number;
  readonly onRaft: (member: number, frame: Uint8Array) => void;
}

/** What a link needs from the holder of both links to a member, and what it reports to it. */
export interface LinkOwner {
  readonly network: MeshNetwork;
  /** The open session on the other network. */
  readonly otherSession: () => LinkSession | null;
  /** Whether calls or frames wait for a connection. */
  readonly isAwaited: () => boolean;
  readonly onUsable: (session: LinkSession) => void;
  /** Called when an attempt or a connection has failed, and no other is open or under way. */
  readonly onFailed: () => void;
  readonly onUp: (session: LinkSession) => void;
  /** Called when the open connection has ended, unless it was closed for being idle. */
  readonly onDown: () => void;
  readonly onPreferred: () => void;
}

const isSameAgent = (a: LinkSession, b: LinkSession): boolean =>
  a.peer_generation === b.peer_generation &&
  a.peer_host?.claim.machine.boot_id === b.peer_host?.claim.machine.boot_id;

interface Half {
  raft: CarrierStream | null;
  rpc: CarrierStream | null;
  /** The connection belongs to the link on the other network. */
  is_foreign?: true;
}

export class PeerLink {
  readonly peer_id: string;
  readonly member: number;
  /** This side has the lower peer ID. */
  readonly #lower: boolean;
  readonly #parts: PeerLinkParts;
  readonly #backoff: Backoff;
  readonly #halves = new Map<CarrierConnection, Half>();
  readonly #greeting = new Set<LinkSession>();
  readonly #owner: LinkOwner;
  #kind: LinkKind = 'on-demand';
  #addresses: readonly string[];
  readonly #made_ms: number;
  #attempts = 0;
  #current: LinkSession | null = null;
  #dialing: { readonly abort: () => void; readonly since_ms: number } | null = null;
  #knocking: CarrierConnection | null = null;
  #knocked_ms = -Infinity;
  /** When this side greeted on a connection that it had dialled; null once that connection has ended. */
  #outbound: { readonly session: LinkSession; readonly since_ms: number; readonly address: string } | null =
    null;
  /**
   * Since when connections have been failing. Null before the first attempt, while a connection is open, and
   * after an idle connection was closed.
   */
  #down_since_ms: number | null = null;
  /** The end of the back-off. */
  #retry_ms = 0;
  /** Whether `want` has been called since the last attempt. */
  #wanted = false;
  #timer_ms = Infinity;
  #cancelTimer: () => void = () => undefined;
  #cancelKnock: () => void = () => undefined;
  #cancelPatience: () => void = () => undefined;
  #closed = false;

  constructor(peer: MeshPeer, parts: PeerLinkParts, owner: LinkOwner) {
    this.peer_id = peer.peer_id;
    this.member = peer.member;
    this.#lower = parts.carrier.peer_id < peer.peer_id;
    this.#addresses = peer.addresses;
    this.#parts = parts;
    this.#made_ms = parts.env.now_ms();
    this.#backoff = new Backoff(mesh_limits.redial_min_ms, mesh_limits.redial_max_ms, parts.env.random);
    this.#owner = owner;
  }

  /** The open session; null while the link is down. */
  get session(): LinkSession | null {
    return this.#current;
  }

  /** Whether this side has dialled the open session at that address. */
  isDialledAt(address: string): boolean {
    return (
      this.#current !== null &&
      this.#outbound?.session === this.#current &&
      this.#outbound.address === address
    );
  }

  setKind(kind: LinkKind): void {
    if (kind === this.#kind) return;
    this.#kind = kind;
    this.#current?.kindChanged();
    if (kind === 'on-demand') return;
    if (!this.#knocks) this.#dialIn(this.#courtesy_ms());
    else {
      this.#owner.onFailed();
      this.#knockIn(this.#courtesy_ms());
    }
  }

  setAddresses(addresses: readonly string[]): void {
    // It is usually the same array, because this is called for every link whenever any member changes.
    if (addresses === this.#addresses || addresses.join() === this.#addresses.join()) return;
    this.#addresses = addresses;
    this.#dialNow();
  }

  /** Asks for one attempt to connect, as soon as the back-off allows. */
  want(): void {
    if (this.#current !== null) return;
    const now_ms = this.#parts.env.now_ms();
    if (!this.#knocks) {
      this.#wanted = true;
      this.#dialIn(Math.max(0, this.#retry_ms - now_ms));
    } else if (
      now_ms - Math.max(this.#knocked_ms, this.#down_since_ms ?? this.#made_ms) >
      mesh_limits.knock_again_ms
    )
      // Knock again, because the peer may have missed that the cluster has returned to a full mesh (when its
      // feature level was lowered), and then does not dial by itself.
      this.#knock();
  }

  /** The peer has connected. It may knock, or go on to open its streams. */
  arrived(connection: CarrierConnection): void {
    const now_ms = this.#parts.env.now_ms();
    if (this.#kind === 'full') {
      // A peer knocks only if it has no link, and a knock takes at most one dial timeout. An older session is
      // therefore left over from before the peer restarted. A younger session may be the one that the peer is
      // asking for. If it is not, the peer knocks again.
      const session = this.#current;
      if (this.#lower && session !== null && now_ms - session.opened_ms > mesh_limits.dial_timeout_ms)
        session.end('the peer has restarted');
      this.#dialNow();
      return;
    }
    // Postpone this side's own dial, which would only be a second handshake with the same peer.
    this.#retry_ms = now_ms + mesh_limits.young_dial_ms;
    const half = this.#halfOf(connection);
    connection.onClose(() => {
      if (half.is_foreign) return;
      // It was a knock, from a peer that still expects a full mesh.
      if (this.#lower && half.raft === null && half.rpc === null) this.want();
    });
  }

  /** Marks an inbound connection as belonging to the link on the other network. */
  forget(connection: CarrierConnection): void {
    this.#halfOf(connection).is_foreign = true;
  }

  /**
   * Whether this side must knock instead of dialling. In a full mesh, an agent of an earlier release would
   * refuse its streams.
   */
  get #knocks(): boolean {
    return this.#kind === 'full' && !this.#lower;
  }

  /**
   * Whether a caller should wait for this link to connect. It does not wait for a standing link that is known
   * to be down.
   */
  get worth_waiting(): boolean {
    if (this.#current !== null || this.#kind === 'on-demand') return true;
    return this.#kind !== 'full' && this.#down_since_ms === null;
  }

  /** Dials at once if the link is down and needed. An attempt that is hanging is aborted first. */
  #dialNow(): void {
    if (this.#closed || this.#knocks || this.#current !== null) return;
    this.#retry_ms = 0;
    this.#backoff.reset();
    if (this.#dialing !== null) {
      // A recent attempt may be about to succeed. An older one is probably stuck, because the peer was
      // unreachable when it started.
      const dialing = this.#dialing;
      const left_ms = mesh_limits.young_dial_ms - (this.#parts.env.now_ms() - dialing.since_ms);
      this.#cancelPatience();
      if (left_ms <= 0) dialing.abort();
      else
        this.#cancelPatience = this.#parts.env.after(left_ms, () => {
          if (this.#dialing === dialing) dialing.abort();
        });
      return;
    }
    this.#dialIn(0);
  }

  /**
   * Takes over a Raft or RPC stream that the peer has opened. The session begins once both streams are there.
   */
  adopt(connection: CarrierConnection, key: 'raft' | 'rpc', stream: CarrierStream): void {
    if (this.#closed) {
      connection.abort('the link is closed');
      return;
    }
    const half = this.#halfOf(connection);
    if (half[key] !== null) {
      connection.abort(`a second ${key} stream`);
      return;
    }
    half[key] = stream;
    if (half.raft === null || half.rpc === null) return;
    if (this.#lower) {
      const { env } = this.#parts;
      if (this.#outbound !== null && env.now_ms() - this.#outbound.since_ms <= this.#dial_timeout_ms) {
        // Both sides have dialled. The peer drops this connection when ours opens; an earlier end would fail
        // its calls.
        connection.onClose(
          env.after(mesh_limits.knock_hold_ms, () => connection.abort('both sides dialled')),
        );
        return;
      }
      this.#dialing?.abort();
    }
    this.#begin(connection, half.raft, half.rpc, false);
  }

  close(reason: string): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelTimer();
    this.#cancelKnock();
    this.#cancelPatience();
    this.#dialing?.abort();
    this.#knocking?.abort(reason);
    // A connection without streams stays open, because it may carry this peer's request to rejoin.
    for (const [connection, { raft, rpc }] of [...this.#halves])
      if (raft !== null || rpc !== null) connection.abort(reason);
    for (const session of [...this.#greeting]) session.end(reason);
    this.#current?.end(reason);
  }

  #halfOf(connection: CarrierConnection): Half {
    const known = this.#halves.get(connection);
    if (known !== undefined) return known;
    const half: Half = { raft: null, rpc: null };
    if (connection.open) this.#halves.set(connection, half);
    connection.onClose(() => this.#halves.delete(connection));
    return half;
  }

  #begin(
    connection: CarrierConnection,
    raft: CarrierStream,
    rpc: CarrierStream,
    is_dialled: boolean,
  ): LinkSession {
    const { env, generation, cluster, handlers } = this.#parts;
    const connected_to = this.#open_sessions[0]?.peer_host?.claim.machine.boot_id ?? '';
    const session = new LinkSession(connection, raft, rpc, {
      env,
      member: this.member,
      peer_id: this.peer_id,
      generation,
      cluster,
      host: cluster.hosts && { claim: cluster.hosts.own(), connected_to },
      handlers,
      kind: () => this.#kind,
      timeoutFactor: this.#parts.timeoutFactor,
      onKept: this.#owner.onUsable,
      onPreferred: this.#owner.onPreferred,
      onOpen: (opened) => this.#opened(opened, is_dialled),
      onRaft: (frame) => this.#parts.onRaft(this.member, frame),
      onEnd: (ended, reason) => this.#ended(ended, reason),
    });
    if (session.state === 'greeting') this.#greeting.add(session);
    return session;
  }

  /** The open sessions to the member on both networks, that of the primary network first. */
  get #open_sessions(): readonly LinkSession[] {
    const both = [this.#current, this.#owner.otherSession()];
    return (this.#owner.network === 'primary' ? both : both.reverse()).filter((each) => each !== null);
  }

  #judge({ peer_host, connection }: LinkSession, is_dialled: boolean): Verdict {
    const { hosts } = this.#parts.cluster;
    if (hosts === undefined || peer_host === undefined) return 'admit';
    const sessions = this.#open_sessions;
    const [current] = sessions;
    const connected = current?.peer_host
      ? {
          claim: current.peer_host.claim,
          address: current.connection.remote_address,
          heard_ms: Math.max(...sessions.map(({ heard_ms }) => heard_ms)),
        }
      : null;
    return hosts.admit({
      ...peer_host,
      peer_id: this.peer_id,
      address: connection.remote_address,
      // A cloned host that was given a new primary address may still have the secondary address of the
      // original.
      is_dialled: is_dialled && this.#owner.network === 'primary',
      connected,
    });
  }

  #opened(session: LinkSession, is_dialled: boolean): void {
    const earlier = this.#open_sessions;
    const verdict = this.#judge(session, is_dialled);
    if (verdict === 'refuse') {
      session.end('another host has the place of this member');
      // Find out whether the original host still answers, with a ping or else with a dial.
      for (const each of earlier) each.challenge();
      if (earlier.length === 0 && !is_dialled) this.want();
      return;
    }
    const newer = earlier.find(({ peer_generation }) => session.peer_generation < peer_generation);
    if (verdict === 'admit' && newer !== undefined) {
      session.end(
        `a connection from before the peer restarted (generation ${session.peer_generation}, now ${newer.peer_generation})`,
      );
      return;
    }
    // End the old sessions first, so that the member is reported down before it is up. Both sides must learn
    // that the calls on the old connection have ended.
    for (const each of earlier.toReversed())
      if (each === this.#current || !isSameAgent(each, session)) each.end('replaced by a newer connection');
    this.#greeting.delete(session);
    if (session.state !== 'open' || this.#closed) return;
    this.#current = session;
    this.#down_since_ms = null;
    this.#wanted = false;
    this.#dialing?.abort();
    if (this.#outbound?.session !== session) this.#outbound?.session.end('both sides dialled');
    this.#parts.env.log(this.#kind === 'on-demand' ? 'debug' : 'info', 'peer is up', {
      member: this.member,
      address: session.connection.remote_address,
    });
    this.#owner.onUsable(session);
    this.#owner.onUp(session);
  }

  #ended(session: LinkSession, reason: string): void {
    this.#greeting.delete(session);
    if (this.#outbound?.session === session) this.#outbound = null;
    const { env } = this.#parts;
    if (this.#current !== session) {
      env.log('debug', 'a connection ended before it was up', { member: this.member, reason });
      this.#failed();
      return;
    }
    this.#current = null;
    if (env.now_ms() - session.opened_ms >= mesh_limits.stable_ms) this.#backoff.reset();
    if (session.released) {
      env.log('debug', 'closed an idle connection', { member: this.member });
      if (this.#owner.isAwaited() || this.#kind !== 'on-demand') this.want();
      return;
    }
    const is_down = this.#owner.otherSession() === null;
    const text = is_down ? 'peer is down' : `the connection on the ${this.#owner.network} network has ended`;
    env.log('info', text, { member: this.member, reason });
    this.#down_since_ms = env.now_ms();
    this.#failed();
    this.#owner.onDown();
  }

  get #dial_timeout_ms(): number {
    return mesh_limits.dial_timeout_ms * this.#parts.timeoutFactor();
  }

  get #connecting(): boolean {
    return this.#dialing !== null || this.#greeting.size > 0;
  }

  /**
   * Handles the end of a connection or of an attempt. Unless another is under way, it notifies the owner and
   * schedules the next attempt.
   */
  #failed(): void {
    if (this.#closed || this.#current !== null || this.#connecting) return;
    const now_ms = this.#parts.env.now_ms();
    this.#down_since_ms ??= now_ms;
    this.#wanted = false;
    this.#owner.onFailed();
    if (this.#knocks) return;
    const backoff_ms = this.#backoff.next();
    this.#retry_ms = now_ms + backoff_ms;
    if (this.#kind === 'on-demand') return;
    const { slow_redial_share, slow_redial_max_ms } = mesh_limits;
    // A host that comes back dials by itself, so these attempts matter only after a network failure.
    const slow_ms = Math.min((now_ms - this.#down_since_ms) * slow_redial_share, slow_redial_max_ms);
    this.#dialIn(Math.max(backoff_ms, this.#kind === 'standing' ? slow_ms : 0) + this.#courtesy_ms());
  }

  /** Returns how long this side waits before it dials, so that the peer can dial first. */
  #courtesy_ms(): number {
    const { env, spread_ms } = this.#parts;
    if (this.#kind === 'standing') return spread_ms() * (0.5 + env.random());
    return this.#lower ? 0 : mesh_limits.knock_delay_ms * (0.5 + env.random());
  }

  /** Schedules a dial, unless one is already scheduled for an earlier time. */
  #dialIn(delay_ms: number): void {
    const { env, dials, isVoter } = this.#parts;
    const due_ms = env.now_ms() + delay_ms;
    if (this.#closed || this.#current !== null || this.#connecting || due_ms >= this.#timer_ms) return;
    this.#cancelTimer();
    this.#timer_ms = due_ms;
    this.#cancelTimer = env.after(delay_ms, () => {
      this.#timer_ms = Infinity;
      const early_ms = this.#retry_ms - env.now_ms();
      if (early_ms > 1) this.#dialIn(early_ms);
      else if (this.#kind === 'full' || isVoter(this.member)) this.#dial(() => undefined);
      else dials.add(this.#dial);
    });
  }

  readonly #dial = (done: () => void): void => {
    const needed = !this.#knocks && (this.#wanted || this.#kind !== 'on-demand');
    if (this.#closed || this.#current !== null || this.#connecting || !needed) {
      done();
      return;
    }
    const { env, carrier } = this.#parts;
    const address = this.#addresses[this.#attempts++ % Math.max(1, this.#addresses.length)];
    const deadline = deadlineSignal(env, this.#dial_timeout_ms);
    this.#dialing = { abort: deadline.abort, since_ms: env.now_ms() };
    let connection: CarrierConnection | null = null;
    const attempt = async () => {
      if (address === undefined) throw new DialError('unreachable', 'the member has no address');
      const { network } = this.#owner;
      connection = await carrier.dial(this.peer_id, address, deadline.signal, network);
      // Both streams are opened in one round trip. The RPC stream is second, so that the Raft stream is open
      // when the hello arrives.
      const [raft, rpc] = await Promise.all([
        connection.openStream(link_protocols[network].raft, deadline.signal),
        connection.openStream(link_protocols[network].rpc, deadline.signal),
      ]);
      if (deadline.signal.aborted) throw new DialError('timeout', 'gave up connecting');
      return { connection, raft, rpc, address };
    };
    const finish = (): void => {
      this.#dialing = null;
      deadline.clear();
      done();
    };
    attempt().then(
      (made) => {
        finish();
        this.#outbound = {
          session: this.#begin(made.connection, made.raft, made.rpc, true),
          since_ms: env.now_ms(),
          address: made.address,
        };
      },
      (error: unknown) => {
        finish();
        connection?.abort('could not open its streams');
        env.log('debug', 'dial failed', { member: this.member, address, error: errorText(error) });
        this.#failed();
      },
    );
  };

  #knockIn(delay_ms: number): void {
    this.#cancelKnock();
    this.#cancelKnock = this.#parts.env.after(delay_ms, () => this.#knock());
  }

  #knock(): void {
    const address = this.#addresses[0];
    if (this.#closed || !this.#knocks || this.#current !== null || this.#connecting || address === undefined)
      return;
    const { env, carrier } = this.#parts;
    this.#knocked_ms = env.now_ms();
    const deadline = deadlineSignal(env, mesh_limits.dial_timeout_ms);
    carrier.dial(this.peer_id, address, deadline.signal).then(
      (connection) => {
        deadline.clear();
        // The connection stays open briefly, because ending it at once could discard the last message of the
        // handshake.
        this.#knocking = connection;
        if (this.#closed) connection.abort('knocked');
        else
          this.#cancelKnock = env.after(mesh_limits.knock_hold_ms, () => {
            connection.abort('knocked');
            this.#knockAgain();
          });
      },
      (error: unknown) => {
        deadline.clear();
        env.log('debug', 'connection request failed', {
          member: this.member,
          address,
          error: errorText(error),
        });
        this.#knockAgain();
      },
    );
  }

  /**
   * Repeats the knock during the first `silence_ms` of this link. By then the peer has timed out any
   * connection from before this agent restarted, and dials by itself.
   */
  #knockAgain(): void {
    if (this.#closed || this.#parts.env.now_ms() - this.#made_ms > mesh_limits.silence_ms) return;
    this.#knockIn(mesh_limits.knock_delay_ms);
  }
}
