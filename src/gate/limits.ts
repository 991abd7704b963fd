/**
 * The limits and timeouts of the disk gate, the process that replicates the writes of mirrored disks. Its
 * fast path, the native threads that can take over a connection, has its own limits. A guest's requests never
 * time out.
 */
export const gate_limits = {
  /**
   * The maximum number of disks for which a node is primary, and likewise of those for which it is secondary.
   */
  max_disks: 1024,
  /** The number of unanswered requests of one disk. QEMU's client sends at most 16. */
  max_in_flight: 256,
  /**
   * Writes up to this size take the gate's paths for low latency. Larger ones are limited by throughput, and
   * would gain nothing.
   */
  max_small_write_bytes: 128 << 10,
  /**
   * How much of an incomplete write the secondary collects before it passes the data to the replica's NBD
   * server.
   */
  max_collected_bytes: 256 << 10,
  /** A disk's socket serves one connection at a time, and this many others may wait. QEMU needs only one. */
  max_waiting: 4,
  /**
   * The number of connections from other gates. It allows two for each disk, because a peer may reconnect
   * before its old connection has ended.
   */
  max_links: 2048,
  /** The size of the first message of a connection between gates, and of its answer. */
  max_frame_bytes: 4096,
  /** Another gate has this long after connecting to send its first message. */
  greeting_timeout_ms: 5_000,
  /**
   * The time for one attempt of the primary's gate to connect. It covers TCP, TLS and the answer, before
   * which the secondary may wait for `settle_timeout_ms`.
   */
  link_timeout_ms: 12_000,
  /** The time to connect to the local NBD export and to complete the handshake. */
  export_timeout_ms: 3_000,
  /** How long a command or a new connection waits until the previous connection's writes have ended. */
  settle_timeout_ms: 8_000,
  /** The time that a destroyed socket may take to close. */
  close_timeout_ms: 2_000,
  /**
   * After the fast path has failed, it is not tried for this long, so that a lasting fault cannot stall the
   * guest.
   */
  fast_path_retry_ms: 5_000,
  retry_min_ms: 100,
  retry_max_ms: 2_000,
  keep_alive_ms: 5_000,
  max_controllers: 16,
  /** The number of unanswered commands of one client of the control socket. */
  max_commands: 64,
  /** A client of the control socket is disconnected when it has left this much output unread. */
  max_unread_bytes: 4 << 20,
  max_patience_ms: 3_600_000,
} as const;
