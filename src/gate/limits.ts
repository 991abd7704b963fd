/** Every size, count and time of the disk gate, in one table. Nothing in it grows or waits without one of these. */
export const gate_limits = {
  /** Disks in each role. */
  max_disks: 1024,
  /** Requests of one disk that are sent on and not answered. QEMU's client has 16. */
  max_in_flight: 256,
  /** The largest write that takes a shortcut. Larger ones are limited by throughput, not by latency. */
  max_small_write_bytes: 128 << 10,
  /** How much of an incomplete write is collected before it is passed to the export. */
  max_collected_bytes: 256 << 10,
  /** Connections to a disk's socket that wait for the one that is served. QEMU has one. */
  max_waiting: 4,
  /** Connections of peers; twice as many as disks, for one that comes back before its former one is gone. */
  max_links: 2048,
  /** Preamble and its answer. */
  max_frame_bytes: 4096,
  /** From a peer's connection to its preamble. */
  greeting_timeout_ms: 5_000,
  /** One attempt of the primary's: TCP, TLS and the answer, for which the replica may have to settle first. */
  link_timeout_ms: 12_000,
  /** The local export's connection and handshake. */
  export_timeout_ms: 3_000,
  /** For the export to answer what a cut connection left in it. */
  settle_timeout_ms: 8_000,
  /** For a socket that was destroyed to be closed. */
  close_timeout_ms: 2_000,
  retry_min_ms: 100,
  retry_max_ms: 2_000,
  keep_alive_ms: 5_000,
  max_controllers: 16,
  /** Commands of one controller that are not answered. */
  max_commands: 64,
  /** A controller that does not read is dropped when this much waits for it. */
  max_unread_bytes: 4 << 20,
  max_patience_ms: 3_600_000,
} as const;
