/**
 * The size limits of the replicated state, in addition to the limits that tables declare. A command that
 * would exceed a limit is refused, so nothing in the state can grow without bound. Where Ganeti has a limit,
 * Skein uses the same value.
 */

export const limits = {
  /** The ballooning changes in one command. More changes need several commands. */
  balloon_changes: 64,
  /**
   * The size of an encoded command. It keeps Raft log entries far below the maximum size of one append
   * message.
   */
  command_bytes: 8 * 1024 * 1024,
  /** The number of values of any type in one command. */
  command_values: 200_000,
  /** The nesting depth of plain data. Deeper input could exhaust the stack. */
  data_depth: 32,
  /** How deeply `batch` and `step-end` commands may be nested. */
  command_depth: 4,
  commands_per_batch: 1_000,

  /** The hook directories that contain scripts on one node. Ganeti has hooks for about 40 operations. */
  hooks: 200,

  name_chars: 253,
  id_chars: 128,
  text_chars: 4_096,
  params: 256,
  /** The length of one encrypted value. See `most_secret_bytes` for the size before encryption. */
  sealed_chars: 16_384,
  tag_chars: 128,
  tags_per_object: 4_096,

  /** The removed disks and NICs of one instance that are only freed at its next start. */
  retired_devices: 64,
  nics_per_instance: 8,
  addresses_per_nic: 16,
  /** The ranges of reserved addresses in one network. */
  reserved_ranges: 10_000,
  uid_ranges: 256,
  disks_per_instance: 16,
  /** The hosts that had a replica of one mirrored disk and have not removed it yet. */
  stale_copies: 16,
  owner_log: 8,
  /** The records in the history of node failures. The next three limits apply to each record. */
  failovers: 50,
  failover_instances: 200,
  failover_events: 16,
  failover_text_chars: 400,
  /** The size of a disk in MiB (1 PiB). A larger size must be a typo. */
  disk_mib: 1024 * 1024 * 1024,

  /**
   * The former names that one instance remembers. Backups that were made under an even older name can only be
   * found by giving that name.
   */
  former_names: 8,
  /** When a limit on sessions is reached, a further login ends the oldest session. */
  sessions: 2_000,
  sessions_of_user: 20,
  snapshots_per_instance: 32,
  /**
   * The active alerts, plus the resolved ones of which a webhook or mail recipient has not been notified yet.
   */
  alerts: 5_000,
  /** The alerts that one command may raise, and also the alerts that it may resolve. */
  alerts_per_change: 500,
  /** The length of an alert's text. */
  alert_chars: 1_000,
  /** The length of each of the lists of hidden and of blacklisted OS definitions. */
  os_names: 1_000,
  /** Min-max pairs of an instance policy. */
  ipolicy_pairs: 16,
  /**
   * The largest value in an instance policy. It is far beyond any host, and still an exact JavaScript number.
   */
  ipolicy_amount: 2 ** 40,

  jobs_per_submit: 1_000,
  ops_per_job: 1_000,
  depends_per_job: 1_000,
  locks_per_job: 20_000,
  /** Jobs that have not ended (Ganeti's hard queue limit). */
  pending_jobs: 5_000,
  /** Jobs that have ended and are kept for reading. */
  finished_jobs: 2_000,
  /** The request IDs that are remembered so that a retry does not create a job twice. */
  requests: 10_000,
  log_lines_per_op: 1_000,
  log_text_chars: 64 * 1024,
  /** The length of the JSON result of a query that runs as a job. */
  query_result_chars: 64 * 1024,
  steps_per_op: 100_000,
  /** The number of join tokens. */
  tokens: 1_000,
  rights_per_token: 100,
  /** The number of job filters, and below it the number of predicates in each filter. */
  filters: 500,
  filter_predicates: 100,
  /**
   * How long an expired join token is remembered, so that a host that joins too late gets the error `expired`
   * rather than `unknown`.
   */
  token_memory_s: 86_400,
} as const;

/**
 * The minimum length of the cluster domain secret, which clusters share to move instances between them. An
 * attacker who observes one move could find a short secret by brute force.
 */
export const least_domain_secret_chars = 16;

/**
 * The maximum size of one private value before encryption. It leaves space for the overhead of encrypting and
 * encoding the value.
 */
export const most_secret_bytes: number = Math.floor((limits.sealed_chars * 3) / 4) - 100;
