/**
 * All size limits, counts and timeouts of the mesh, which connects the cluster's nodes (members). Every queue
 * and every wait in the mesh is bounded by one of them. In a full mesh, all pairs of nodes stay connected.
 * Otherwise only some links are standing (always open), and the others are opened on demand.
 */
export const mesh_limits = {
  /** Largest frame on the raft and rpc streams. Snapshot chunks are at most 1 MiB; the rest is headroom. */
  max_frame_bytes: 4 * 1024 * 1024,
  /**
   * The limit of unsent Raft frames for each peer. Above it the oldest are dropped, because Raft resends what
   * it needs and newer frames are more useful.
   */
  raft_queue_bytes: 8 * 1024 * 1024,
  /**
   * The limit of unsent RPC requests and progress messages for each peer. Beyond it, calls fail with `busy`
   * and progress messages are dropped.
   */
  rpc_queue_bytes: 8 * 1024 * 1024,
  /**
   * The limit of unsent RPC frames of any kind. A peer that lets this many answers pile up is not reading,
   * and is disconnected.
   */
  rpc_hard_queue_bytes: 32 * 1024 * 1024,
  /** Frames are joined into writes of about this size. */
  write_batch_bytes: 256 * 1024,
  /** Calls in flight per peer and direction. */
  max_calls: 1000,
  /** Longest timeout a call may ask for: one day, the longest a storage step is given. */
  max_call_timeout_ms: 86_400_000,
  /**
   * The timeout of one attempt to connect, including TCP, the handshake and both streams. It allows for one
   * lost SYN (1 s), but not for two (1 s + 2 s).
   */
  dial_timeout_ms: 2500,
  /** A dial of this age counts as hanging. It is aborted if the peer shows that it is reachable. */
  young_dial_ms: 500,
  redial_min_ms: 50,
  redial_max_ms: 2000,
  /**
   * A standing (always open) link that no caller needs is redialled after this share of the time that it has
   * been down, up to a limit.
   */
  slow_redial_share: 1 / 8,
  slow_redial_max_ms: 60_000,
  /** The dials of standing links are spread over a period that grows by this much for each member. */
  dial_spread_ms: 10,
  /** For this long after its start, a non-voter dials its standing links without that spread. */
  starting_ms: 5000,
  /** The limit of concurrent dials. Dials to voters and dials in a full mesh do not count. */
  max_dials: 16,
  /** The number of standing links in each direction along the ring of member numbers. */
  ring_neighbours: 2,
  /** How many Raft frames may wait for a link to open. */
  backlog_frames: 8,
  /**
   * A link on demand is closed after this long without use. It must exceed `linger_ms`, and the heartbeat
   * interval of the nodes that relay Raft entries to others.
   */
  idle_close_ms: 15_000,
  /** A link that was up this long starts again with the shortest redial delay. */
  stable_ms: 1000,
  /** The side that does not dial knocks (asks the peer to dial) after about this long without a link. */
  knock_delay_ms: 200,
  knock_hold_ms: 1000,
  /** In a full mesh, that side knocks again at this interval while it has something to send. */
  knock_again_ms: 10_000,
  /** An inbound connection of a member that has not opened its streams and said hello by then is closed. */
  hello_timeout_ms: 5000,
  /** How often a link is checked while a ping is unanswered or its Raft stream is blocked. */
  tick_ms: 1000,
  /**
   * A watched link is pinged after receiving nothing for this long. Links are watched in a full mesh, between
   * voters, and while they carry calls or byte streams.
   */
  ping_after_ms: 2000,
  /** A link that is not watched is pinged this long after the first frame that got no reply. */
  reply_ping_after_ms: 3000,
  /** An idle link that is not watched is pinged after receiving nothing for this long. */
  idle_ping_after_ms: 60_000,
  /**
   * A connection is closed and dialled again if it receives nothing, or its Raft stream is blocked, for this
   * long.
   */
  silence_ms: 6000,
  /**
   * With long leases, the dial, hello and silence timeouts of a non-voter's links are up to this many times
   * longer.
   */
  max_timeout_factor: 3,
  /**
   * With two networks, both connections are tested when a frame has had no reply for this long. It exceeds
   * the usual interval between a node's lease renewals.
   */
  doubt_ms: 1200,
  /**
   * Replaces `doubt_ms` between voters. It exceeds Raft's heartbeat interval, and leaves time to switch
   * networks within an election timeout.
   */
  voter_doubt_ms: 400,
  /** The pause between two pings while both networks are tested. */
  network_look_ms: 100,
  /**
   * After this many answers on one network and none on the other, the network without answers is no longer
   * used.
   */
  answers_to_switch: 2,
  /**
   * After this many such answers, the connection that does not answer is closed, so that its calls can be
   * retried.
   */
  answers_to_end: 12,
  /** The primary network is used again when it has worked this long. The time doubles if it keeps failing. */
  return_min_ms: 10_000,
  return_max_ms: 320_000,
  /** If a caller has waited this long for the primary network, the secondary network is dialled too. */
  second_dial_ms: 250,
  /**
   * How many connections from non-members (joining hosts) may be open at once, and how long each may stay
   * open.
   */
  max_visitors: 32,
  visitor_ms: 15_000,
  join_frame_bytes: 64 * 1024,
  /** The size limit of the answer to a join request, which lists every node with about 120 bytes each. */
  join_answer_bytes: 1024 * 1024,
  join_max_active: 4,
  join_timeout_ms: 10_000,
  join_attempts: 10,
  join_window_ms: 60_000,
  join_max_addresses: 1024,
  /** Console streams per connection and direction. */
  max_byte_streams: 256,
  byte_stream_hello_bytes: 64 * 1024,
  byte_stream_hello_ms: 5000,
  /**
   * The limit of unsent bytes on a console stream. The writer should pause its source long before that (see
   * `onDrain`).
   */
  byte_stream_queue_bytes: 4 * 1024 * 1024,
  /** A console write is split into frames of this size. */
  byte_stream_frame_bytes: 64 * 1024,
  /** How long a closing stream may take to send what is queued. */
  linger_ms: 5000,
  max_peers: 2000,
  max_addresses: 16,
} as const;

/** Protocol names as negotiated; the number is the version of the framing. */
export const raft_protocol = '/skein/raft/1';
export const rpc_protocol = '/skein/rpc/1';
export const stream_protocol = '/skein/stream/1';
export const join_protocol = '/skein/join/1';
/**
 * The secondary network has its own names, so that release 0.2.0 refuses them instead of replacing its
 * connection.
 */
export const link_protocols = {
  primary: { raft: raft_protocol, rpc: rpc_protocol },
  secondary: { raft: '/skein/secondary/raft/1', rpc: '/skein/secondary/rpc/1' },
} as const;
export type LinkProtocol = (typeof link_protocols)[keyof typeof link_protocols]['raft' | 'rpc'];
export type MeshProtocol = LinkProtocol | typeof stream_protocol | typeof join_protocol;

/** The version of the messages inside the protocols. It is sent in the first RPC frame. */
export const mesh_version = 1;
