/** The driver interface for processes that outlive the agent. */

/**
 * Starts and ends processes that outlive the agent. The keeper implements it; a fake does in tests. Names are
 * unique on a host: `guest/INSTANCE`.
 */
export interface ProcessKeeper {
  /** Starts unless one of that name and `tag` runs already; resolves with its pid once exec succeeded. */
  spawn(spec: ProcessSpec): Promise<{ readonly pid: number }>;
  /** SIGKILL to everything in its group; resolves when proven gone. Gone already: fine. */
  kill(name: string, timeout_ms: number): Promise<void>;
  list(): Promise<readonly KeptProcess[]>;
  /** Freezes a process. With `fenced_io`, threads that wait in the kernel count as frozen. */
  hold?(name: string, fenced_io?: boolean): Promise<void>;
  /** Called when a kept process ended by itself or was killed. */
  onExit(
    handler: (exit: {
      name: string;
      tag: string;
      code: number | null;
      signal: string | null;
      log_tail: string;
      /** Who has killed it, if that is known. Older keepers do not tell. */
      killer?: 'keeper' | 'oom';
    }) => void,
  ): void;
}

/** Lists as the kernel writes them, such as `0-3,8`. An empty list means all. */
export interface Cpuset {
  readonly cpus: string;
  /** The NUMA nodes that memory may come from. */
  readonly mems: string;
}

/** A Xen domain that the keeper pauses and destroys together with the process that creates it. */
export interface KeptDomain {
  readonly uuid: string;
  /** The driver that it belongs to. */
  readonly hypervisor: string;
}

export interface ProcessSpec {
  readonly name: string;
  /** Carried along and reported: an instance's `uuid:epoch`. */
  readonly tag: string;
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  /** stdout and stderr go here (truncated at start). */
  readonly log_file: string;
  /** Subject to the lease: the keeper freezes and kills it when the lease has run out. */
  readonly protected: boolean;
  /**
   * It may send its listening sockets to the keeper: the next one of its name is given them, as
   * `--fd N=PATH`.
   */
  readonly holds_sockets?: boolean;
  /** Ignored by old keepers, and on hosts without the cpuset controller. */
  readonly cpuset?: Cpuset;
  /**
   * It changes its user, and so outlives a keeper that is killed: refused if protected, or if the next one
   * could not find it.
   */
  readonly untied?: boolean;
  /**
   * It may have writes in flight while it is frozen, so it must be stopped through its monitor before it is
   * held.
   */
  readonly needs_drain?: boolean;
  readonly domain?: KeptDomain;
}

export interface KeptProcess {
  readonly name: string;
  readonly tag: string;
  readonly pid: number;
  readonly protected: boolean;
  readonly frozen: boolean;
  /** Frozen as it was, until it is let go by name. Absent: no, or a keeper that never does so. */
  readonly held?: boolean;
  readonly domain?: KeptDomain;
}
