/**
 * Every size, count and time of the mesh, in one table. Nothing in the mesh grows or waits without one of
 * these.
 */
export const mesh_limits = {
  /** Largest frame on the raft and rpc streams. Snapshot chunks are at most 1 MiB; the rest is headroom. */
  max_frame_bytes: 4 * 1024 * 1024,
  /**
   * Unsent raft frames per peer; beyond it the oldest go (Raft repeats what matters, and newer is worth
   * more).
   */
  raft_queue_bytes: 8 * 1024 * 1024,
  /** Unsent rpc requests and notes per peer; beyond it calls fail with `busy` and notes are dropped. */
  rpc_queue_bytes: 8 * 1024 * 1024,
  /**
   * Unsent rpc frames of any kind; a peer that lets answers pile up this high is not reading: it is cut off.
   */
  rpc_hard_queue_bytes: 32 * 1024 * 1024,
  /** Frames are joined into writes of about this size. */
  write_batch_bytes: 256 * 1024,
  /** Calls in flight per peer and direction. */
  max_calls: 1000,
  /** Longest timeout a call may ask for: one day, the longest a storage step is given. */
  max_call_timeout_ms: 86_400_000,
  /**
   * One attempt to connect: TCP, handshake, both streams. Two lost SYNs (1 s + 2 s) would not fit, one does.
   */
  dial_timeout_ms: 2500,
  /** An attempt of that age that has not connected is given up when the peer shows that it is there. */
  young_dial_ms: 500,
  redial_min_ms: 50,
  redial_max_ms: 2000,
  /**
   * A standing link that nobody needs is redialled after this share of the time that it has been down, up to
   * a limit.
   */
  slow_redial_share: 1 / 8,
  slow_redial_max_ms: 60_000,
  /** For each member, the dials of standing links are spread over this much more time. */
  dial_spread_ms: 10,
  /** For this long after its start, a non-voter dials its standing links without that spread. */
  starting_ms: 5000,
  /** Dials at a time, apart from those to voters and those of a full mesh. */
  max_dials: 16,
  /** Standing links to each side in the ring of member numbers. */
  ring_neighbours: 2,
  /** Raft frames that wait for a link to open. */
  backlog_frames: 8,
  /**
   * A link on demand is closed after this long without use. It must exceed `linger_ms` and the heartbeat of
   * relays.
   */
  idle_close_ms: 15_000,
  /** A link that was up this long starts again with the shortest redial delay. */
  stable_ms: 1000,
  /** The side that does not dial asks for a dial after about this long without a link. */
  knock_delay_ms: 200,
  knock_hold_ms: 1000,
  /** In a full mesh, it asks again this often while it has something to send. */
  knock_again_ms: 10_000,
  /** An inbound connection of a member that has not opened its streams and said hello by then is closed. */
  hello_timeout_ms: 5000,
  /** How often a link is checked while a ping is unanswered or its Raft stream is blocked. */
  tick_ms: 1000,
  /** Nothing heard this long: ask. */
  ping_after_ms: 2000,
  /** The same for a link that is not watched, counted from the first frame that got no reply. */
  reply_ping_after_ms: 3000,
  /** The same for a link that carries nothing. */
  idle_ping_after_ms: 60_000,
  /** Nothing heard this long, or nothing of raft's taken: the connection is torn down and dialled again. */
  silence_ms: 6000,
  /**
   * With long leases, the dial, hello and silence timeouts of a non-voter's links are up to this many times
   * longer.
   */
  max_timeout_factor: 3,
  /**
   * With two networks, both connections are tested when a frame has had no reply for this long. It exceeds
   * the renewal interval.
   */
  doubt_ms: 1200,
  /**
   * The same between voters. It exceeds Raft's heartbeat, and leaves time to switch within an election
   * timeout.
   */
  voter_doubt_ms: 400,
  /** The pause between two pings of that test. */
  network_look_ms: 100,
  /** After this many answers on one network and none on the other, the silent one is no longer used. */
  answers_to_switch: 2,
  /** After this many, its connection ends, so that its calls can be repeated. */
  answers_to_end: 12,
  /** The primary network is used again when it has worked this long. The time doubles if it keeps failing. */
  return_min_ms: 10_000,
  return_max_ms: 320_000,
  /** A caller that has waited this long for the primary network has the secondary one dialled too. */
  second_dial_ms: 250,
  /** Connections of peers that are no members (joiners), at a time and how long each. */
  max_visitors: 32,
  visitor_ms: 15_000,
  join_frame_bytes: 64 * 1024,
  /** The answer lists every node, with about 120 bytes each. */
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
   * Bytes a console may have unsent; a user of the stream should stop its source long before (see `onDrain`).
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

/** Version of what is said inside the protocols; sent in the first rpc frame. */
export const mesh_version = 1;
