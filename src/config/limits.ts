/**
 * The bounds of the replicated state, besides those that tables declare. A command that would pass one is
 * refused, so nothing in the state can grow without end. Where Ganeti has a limit, it is the same here.
 */

export const limits = {
  /** In one command; more changes take several. */
  balloon_changes: 64,
  /** Encoded command; the log's entries stay far below what one append may carry. */
  command_bytes: 8 * 1024 * 1024,
  /** Values (of any kind) inside one command. */
  command_values: 200_000,
  /** Nesting of plain data; deeper input would be a way to exhaust the stack. */
  data_depth: 32,
  /** `batch` and `step-end` inside one another. */
  command_depth: 4,
  commands_per_batch: 1_000,

  /** Directories of hooks with scripts on one node; Ganeti knows some 40 operations. */
  hooks: 200,

  name_chars: 253,
  id_chars: 128,
  text_chars: 4_096,
  params: 256,
  /** Of one sealed value; see `most_secret_bytes`. */
  sealed_chars: 16_384,
  tag_chars: 128,
  tags_per_object: 4_096,

  /** Disks and NICs of one instance that wait for its next start to be freed. */
  retired_devices: 64,
  nics_per_instance: 8,
  addresses_per_nic: 16,
  /** Of reserved addresses, in a network. */
  reserved_ranges: 10_000,
  uid_ranges: 256,
  disks_per_instance: 16,
  /** Of a mirrored disk: hosts that had a copy and have not removed it yet. */
  stale_copies: 16,
  owner_log: 8,
  /** The history of node failures: its records, and what each of them holds. */
  failovers: 50,
  failover_instances: 200,
  failover_events: 16,
  failover_text_chars: 400,
  /** 1 PiB in MiB: a disk that is larger is a slip of the pen. */
  disk_mib: 1024 * 1024 * 1024,

  /** Of one instance. The backups under older names are found only by those names. */
  former_names: 8,
  /** A further login ends the oldest session. */
  sessions: 2_000,
  sessions_of_user: 20,
  snapshots_per_instance: 32,
  /** Active alerts, and resolved ones that a target has not been told of. */
  alerts: 5_000,
  /** Raised by one command, and resolved by one. */
  alerts_per_change: 500,
  /** Of the text of an alert. */
  alert_chars: 1_000,
  /** OS definitions that are hidden, or blacklisted. */
  os_names: 1_000,
  /** Min-max pairs of an instance policy. */
  ipolicy_pairs: 16,
  /** Any amount in an instance policy: far beyond any host, and exact as a number. */
  ipolicy_amount: 2 ** 40,

  jobs_per_submit: 1_000,
  ops_per_job: 1_000,
  depends_per_job: 1_000,
  locks_per_job: 20_000,
  /** Jobs that have not ended (Ganeti's hard queue limit). */
  pending_jobs: 5_000,
  /** Jobs that have ended and are kept for reading. */
  finished_jobs: 2_000,
  /** Request ids remembered so that no retry makes a job twice. */
  requests: 10_000,
  log_lines_per_op: 1_000,
  log_text_chars: 64 * 1024,
  /** Of a query that is a job, as JSON. */
  query_result_chars: 64 * 1024,
  steps_per_op: 100_000,
  /** Join tokens. */
  tokens: 1_000,
  rights_per_token: 100,
  /** Rules of the job queue, and what each may consist of. */
  filters: 500,
  filter_predicates: 100,
  /**
   * How long an expired token is remembered, so that a late joiner is told `expired` rather than `unknown`.
   */
  token_memory_s: 86_400,
} as const;

/** Of the secret that clusters have in common: whoever sees one move could try all short ones. */
export const least_domain_secret_chars = 16;

/** What one private value may have before it is sealed, with room for the seal. */
export const most_secret_bytes: number = Math.floor((limits.sealed_chars * 3) / 4) - 100;
