/**
 * One connection to another node of the cluster (a member), with its two long-lived streams for Raft and RPC.
 * The session is *open* once the peer's hello has arrived. It ends, together with all its calls, in any of
 * these cases:
 * - Either stream or the connection closes.
 * - The peer violates the protocol.
 * - Nothing has been received for too long.
 * - The Raft stream has been blocked for as long, even if the RPC stream still answers.
 *
 * A peer of another cluster generation (a counter of forced cluster recoveries) is *refused*: the two sides
 * exchange their hellos and nothing else.
 *
 * The session has one timer, which is set to its next deadline, so an idle session costs nearly nothing. An
 * idle on-demand session is *released*: this side stops using it and asks the peer to close it, which the
 * peer does unless it still needs it. No call is lost that way.
 */

import type { CarrierConnection, CarrierStream, MeshEnv } from './carrier.ts';
import { FrameChannel } from './frame-channel.ts';
import { mesh_limits, mesh_version } from './limits.ts';
import type { ClusterGeneration, HostGreeting, MeshCluster, RpcHandler } from './mesh-types.ts';
import { encodeRpcFrame } from './rpc/rpc-frame.ts';
import { RpcSession } from './rpc/rpc-session.ts';
import type { LinkKind } from './standing-links.ts';

export interface LinkSessionParts {
  readonly env: MeshEnv;
  readonly member: number;
  readonly peer_id: string;
  readonly generation: number;
  readonly cluster: MeshCluster;
  /** The description of this host that is sent in the hello. */
  readonly host: HostGreeting | undefined;
  readonly handlers: ReadonlyMap<string, RpcHandler>;
  readonly kind: () => LinkKind;
  readonly timeoutFactor: () => number;
  /** The peer has refused a release, so the session can be used again. */
  readonly onKept: (session: LinkSession) => void;
  /**
   * Called when the peer asks to use this connection, because its other connection to this host does not
   * answer.
   */
  readonly onPreferred?: () => void;
  readonly onOpen: (session: LinkSession) => void;
  readonly onRaft: (frame: Uint8Array) => void;
  readonly onEnd: (session: LinkSession, reason: string) => void;
}

export class LinkSession {
  readonly connection: CarrierConnection;
  readonly rpc: RpcSession;
  readonly #parts: LinkSessionParts;
  readonly #raft_channel: FrameChannel;
  readonly #rpc_channel: FrameChannel;
  #state: 'greeting' | 'open' | 'refused' | 'ended' = 'greeting';
  #heard_ms: number;
  /** When the first frame was sent after the last one was received (`heard_ms`). Null if none was. */
  #unanswered_ms: number | null = null;
  /** When the session ends unless the peer answers the ping that was sent. */
  #give_up_ms: number | null = null;
  #onHeard: (() => void) | null = null;
  #used_ms = 0;
  #byte_streams = 0;
  #released = false;
  /** The idle time before a ping. Each end adds its own random jitter, so that only one of them pings. */
  #idle_ping_ms: number = mesh_limits.idle_ping_after_ms;
  #check_ms = Infinity;
  #cancelCheck: () => void = () => undefined;
  #opened_ms = 0;
  /**
   * When the Raft stream last accepted a write or had an empty queue, and its number of writes at that time.
   */
  #raft_moved = { at_ms: 0, writes: 0 };
  #peer_generation = 0;
  #peer_host: HostGreeting | undefined;
  #cancelHello: () => void;

  constructor(
    connection: CarrierConnection,
    raft: CarrierStream,
    rpc: CarrierStream,
    parts: LinkSessionParts,
  ) {
    this.connection = connection;
    this.#parts = parts;
    this.#heard_ms = parts.env.now_ms();
    const onBad = (reason: string) => this.end(`protocol error: ${reason}`);
    this.rpc = new RpcSession({
      env: parts.env,
      member: () => parts.member,
      peer: `member ${parts.member}`,
      handlers: parts.handlers,
      send: (frame) => {
        this.#sending();
        return this.#rpc_channel.send(frame);
      },
      control: (frame) => this.#rpc_channel.send(frame),
      onSignal: (kind) => (kind === 'prefer' ? parts.onPreferred?.() : this.#signaled(kind)),
      answer: (frame) => {
        this.#sending();
        const sent = this.#rpc_channel.send(frame, mesh_limits.rpc_hard_queue_bytes);
        if (!sent && this.#state !== 'ended') this.end('the peer does not read its answers');
      },
      onHello: (...hello) => this.#greeted(...hello),
      onBad,
    });
    this.#raft_channel = new FrameChannel(raft, {
      max_frame_bytes: mesh_limits.max_frame_bytes,
      queue_bytes: mesh_limits.raft_queue_bytes,
      onBad,
      onFrame: (frame) => {
        this.#heard();
        this.#used_ms = this.#heard_ms;
        // Frames before the hello are dropped, because the peer's version is not known yet. Raft tolerates
        // lost messages.
        if (this.#state === 'open') parts.onRaft(frame);
      },
    });
    this.#rpc_channel = new FrameChannel(rpc, {
      max_frame_bytes: mesh_limits.max_frame_bytes,
      queue_bytes: mesh_limits.rpc_queue_bytes,
      onBad,
      onFrame: (frame) => {
        this.#heard();
        if (this.#state !== 'refused') this.rpc.onFrame(frame);
      },
    });
    raft.onClose(() => this.end('the raft stream closed'));
    rpc.onClose(() => this.end('the rpc stream closed'));
    connection.onClose((reason) => this.end(reason));
    this.#cancelHello = parts.env.after(mesh_limits.hello_timeout_ms * parts.timeoutFactor(), () =>
      this.end('no hello in time'),
    );
    this.rpc.hello(mesh_version, parts.generation, parts.cluster.own(), parts.host);
  }

  get state(): 'greeting' | 'open' | 'refused' | 'ended' {
    return this.#state;
  }

  /** Bytes that wait to be sent, by stream. */
  get queued_bytes(): { readonly raft: number; readonly rpc: number } {
    return { raft: this.#raft_channel.queued_bytes, rpc: this.#rpc_channel.queued_bytes };
  }

  get peer_generation(): number {
    return this.#peer_generation;
  }

  /** Undefined before the greeting, and for a peer of release 0.2.0. */
  get peer_host(): HostGreeting | undefined {
    return this.#peer_host;
  }

  get heard_ms(): number {
    return this.#heard_ms;
  }

  /** When the first frame since `heard_ms` was sent; null if none was. */
  get unanswered_ms(): number | null {
    return this.#unanswered_ms;
  }

  get opened_ms(): number {
    return this.#opened_ms;
  }

  /**
   * Whether the session is being closed because it is idle. Nothing new may be started on it, and its end is
   * not a failure.
   */
  get released(): boolean {
    return this.#released;
  }

  /** Keeps the session open for a byte stream, until the returned function is first called. */
  hold(): () => void {
    let held = true;
    this.#byte_streams += 1;
    this.#sending();
    return () => {
      if (!held) return;
      held = false;
      this.#byte_streams -= 1;
      this.#used_ms = this.#parts.env.now_ms();
    };
  }

  sendRaft(frame: Uint8Array): void {
    if (this.#state !== 'open') return;
    const now_ms = this.#sending();
    const { queued_bytes, writes } = this.#raft_channel;
    if (queued_bytes === 0) this.#raft_moved = { at_ms: now_ms, writes };
    const dropped = this.#raft_channel.sendDroppingOldest(frame);
    if (dropped > 0)
      this.#parts.env.log('debug', 'raft queue full, dropped the oldest', {
        member: this.#parts.member,
        dropped,
      });
  }

  /** Pings the peer now. The session ends within seconds if nothing arrives. */
  challenge(): void {
    this.#sending();
    this.rpc.ping();
  }

  /** Pings the peer, and calls `then` when anything arrives. It replaces an earlier function. */
  confirm(then: () => void): void {
    this.#onHeard = then;
    this.challenge();
  }

  /** Tells the peer to use this connection instead of its other one. */
  prefer(): void {
    this.#rpc_channel.send(encodeRpcFrame({ kind: 'prefer' }));
  }

  /**
   * Sets the timer again after the kind of the link has changed, which determines whether it stays open while
   * idle and how often it is pinged.
   */
  kindChanged(): void {
    this.#checkBy(this.#parts.env.now_ms());
  }

  end(reason: string): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#cancelHello();
    this.#cancelCheck();
    this.#raft_channel.end();
    this.#rpc_channel.end();
    this.connection.abort(reason);
    this.rpc.end(`the connection ended (${reason})`);
    this.#parts.onEnd(this, reason);
  }

  get #busy(): boolean {
    return this.rpc.busy || this.#byte_streams > 0;
  }

  #heard(): void {
    this.#heard_ms = this.#parts.env.now_ms();
    this.#unanswered_ms = null;
    this.#give_up_ms = null;
    const then = this.#onHeard;
    this.#onHeard = null;
    then?.();
  }

  /** Records a send to which the peer should reply. Returns the current time. */
  #sending(): number {
    const now_ms = this.#parts.env.now_ms();
    this.#used_ms = now_ms;
    this.#unanswered_ms ??= now_ms;
    this.#checkBy(now_ms + mesh_limits.reply_ping_after_ms * this.#parts.timeoutFactor());
    return now_ms;
  }

  #signaled(kind: 'request' | 'release' | 'keep'): void {
    const now_ms = this.#parts.env.now_ms();
    // Half of the idle time is enough here, because the two ends see the last use at slightly different
    // times.
    const idle = now_ms - this.#used_ms >= mesh_limits.idle_close_ms / 2 && !this.#busy;
    if (kind !== 'release') {
      this.#used_ms = now_ms;
      this.#checkBy(now_ms + mesh_limits.reply_ping_after_ms);
      if (kind !== 'keep' || !this.#released) return;
      this.#released = false;
      this.#parts.onKept(this);
    } else if (idle && (this.#released || this.#parts.kind() === 'on-demand')) {
      this.#released = true;
      this.end('the connection is idle');
    } else this.#rpc_channel.send(encodeRpcFrame({ kind: 'keep' }));
  }

  #checkBy(due_ms: number): void {
    if (this.#state !== 'open' || due_ms >= this.#check_ms) return;
    const { env } = this.#parts;
    this.#cancelCheck();
    this.#check_ms = due_ms;
    // Timers may fire a fraction of a millisecond early.
    this.#cancelCheck = env.after(Math.max(0, due_ms - env.now_ms()) + 1, () => {
      const now_ms = env.now_ms();
      this.#check_ms = Infinity;
      // A late timer means that this process was paused. Data that arrived meanwhile is still in the socket,
      // and must be read before the peer can be declared dead.
      const own_pause = now_ms - due_ms > 2 * mesh_limits.tick_ms;
      this.#checkBy(
        Math.min(
          this.#checkRaftStream(now_ms, own_pause),
          this.#checkUse(now_ms),
          this.#checkSilence(now_ms, own_pause),
        ),
      );
    });
  }

  /**
   * Ends the session if its Raft stream has been blocked for too long. Like the other two checks, it returns
   * the time at which it is due again.
   */
  #checkRaftStream(now_ms: number, own_pause: boolean): number {
    const { queued_bytes, writes } = this.#raft_channel;
    if (queued_bytes === 0) return Infinity;
    if (own_pause || writes !== this.#raft_moved.writes) this.#raft_moved = { at_ms: now_ms, writes };
    const stuck_ms = now_ms - this.#raft_moved.at_ms;
    if (stuck_ms >= mesh_limits.silence_ms * this.#parts.timeoutFactor())
      this.end(`the Raft stream to the peer was blocked for ${(stuck_ms / 1000).toFixed(1)} s`);
    return now_ms + mesh_limits.tick_ms;
  }

  #checkUse(now_ms: number): number {
    if (this.#released || this.#parts.kind() !== 'on-demand') return Infinity;
    if (this.#busy) this.#used_ms = now_ms;
    const due_ms = this.#used_ms + mesh_limits.idle_close_ms;
    if (now_ms < due_ms) return due_ms;
    this.#released = true;
    this.#unanswered_ms ??= now_ms;
    this.#rpc_channel.send(encodeRpcFrame({ kind: 'release' }));
    return Infinity;
  }

  #checkSilence(now_ms: number, own_pause: boolean): number {
    const factor = this.#parts.timeoutFactor();
    const ping_after_ms = mesh_limits.ping_after_ms * factor;
    const reply_ping_after_ms = mesh_limits.reply_ping_after_ms * factor;
    const silence_ms = mesh_limits.silence_ms * factor;
    if (own_pause) this.#give_up_ms = now_ms + silence_ms;
    if (this.#give_up_ms === null) {
      const kind = this.#parts.kind();
      const watched = kind === 'full' || kind === 'voters' || this.#busy;
      const awaits_reply = !watched && this.#unanswered_ms !== null;
      const due_ms = awaits_reply
        ? this.#unanswered_ms! + reply_ping_after_ms
        : this.#heard_ms + (watched ? ping_after_ms : this.#idle_ping_ms);
      if (now_ms < due_ms) return due_ms;
      this.#give_up_ms = now_ms + silence_ms - (awaits_reply ? reply_ping_after_ms : ping_after_ms);
    }
    if (now_ms < this.#give_up_ms) this.rpc.ping();
    else this.end(`no heartbeat for ${((now_ms - this.#heard_ms) / 1000).toFixed(1)} s`);
    return now_ms + mesh_limits.tick_ms * factor;
  }

  #greeted(version: number, generation: number, cluster: ClusterGeneration, host?: HostGreeting): void {
    if (version !== mesh_version) {
      this.end(`the peer uses mesh version ${version}, expected ${mesh_version}`);
      return;
    }
    this.#cancelHello();
    const own = this.#parts.cluster.own().generation;
    if (cluster.generation !== own) {
      this.#state = 'refused';
      const reason = `the peer is in cluster generation ${cluster.generation}, this host in generation ${own}`;
      // The connection stays open briefly. Ending it at once could discard this side's hello, from which the
      // peer learns this host's generation.
      this.#cancelHello = this.#parts.env.after(mesh_limits.knock_hold_ms, () => this.end(reason));
      this.#parts.cluster.other(this.#parts.member, cluster);
      return;
    }
    this.#state = 'open';
    this.#opened_ms = this.#parts.env.now_ms();
    this.#raft_moved = { at_ms: this.#opened_ms, writes: this.#raft_channel.writes };
    this.#peer_generation = generation;
    this.#peer_host = host;
    this.#used_ms = this.#opened_ms;
    this.#idle_ping_ms *= 1 + this.#parts.env.random() / 4;
    this.#checkBy(this.#opened_ms + mesh_limits.ping_after_ms);
    this.#parts.onOpen(this);
  }
}
