/** The driver interface for processes that outlive the agent. */

/**
 * Starts and ends processes that outlive the agent. The keeper, which is the host's supervisor process,
 * implements it, and tests use a fake. Each process has a name that is unique on its host, such as
 * `guest/INSTANCE`.
 */
export interface ProcessKeeper {
  /**
   * Starts a process, unless one with that name and `tag` is already running. Resolves with its PID once the
   * exec has succeeded.
   */
  spawn(spec: ProcessSpec): Promise<{ readonly pid: number }>;
  /**
   * Sends SIGKILL to the process and its whole group, and resolves when they are provably gone. A process
   * that is already gone is not an error.
   */
  kill(name: string, timeout_ms: number): Promise<void>;
  list(): Promise<readonly KeptProcess[]>;
  /**
   * Freezes a process until it is released or killed. `fenced_io` says that the process's pending writes can
   * no longer do harm, so that threads which wait in the kernel count as frozen.
   */
  hold?(name: string, fenced_io?: boolean): Promise<void>;
  /** Registers a handler that is called when a kept process has exited or was killed. */
  onExit(
    handler: (exit: {
      name: string;
      tag: string;
      code: number | null;
      signal: string | null;
      log_tail: string;
      /** What killed the process, if that is known. Older keepers do not report it. */
      killer?: 'keeper' | 'oom';
    }) => void,
  ): void;
}

/**
 * The cpuset of a process. Both fields are lists in the kernel's format, such as `0-3,8`. An empty list means
 * no restriction.
 */
export interface Cpuset {
  readonly cpus: string;
  /** The NUMA nodes that memory may come from. */
  readonly mems: string;
}

/** A Xen domain that the keeper pauses and destroys together with the process that creates it. */
export interface KeptDomain {
  readonly uuid: string;
  /** The name of the hypervisor driver that the domain belongs to. */
  readonly hypervisor: string;
}

export interface ProcessSpec {
  readonly name: string;
  /**
   * An opaque text that the keeper stores and reports with the process. For a guest it is `uuid:epoch`, where
   * the epoch counts the changes of the instance's owner.
   */
  readonly tag: string;
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  /** The file for stdout and stderr. It is truncated when the process starts. */
  readonly log_file: string;
  /**
   * True if `log_file` is not in memory. A keeper that waited for it would let the watchdog reset the host,
   * so the process opens it itself, and runs without it if that fails. The keeper does not read it either,
   * so the former log is kept with the suffix `.1`. Old keepers ignore this.
   */
  readonly log_may_hang?: boolean;
  /**
   * If true, the process may run only while the node has a lease, the leader's time-limited permission to run
   * guests that can fail over. The keeper freezes and kills it when the lease has expired.
   */
  readonly protected: boolean;
  /**
   * If true, the process may pass its listening sockets to the keeper. The next process of the same name then
   * inherits them, with arguments `--fd N=PATH`.
   */
  readonly holds_sockets?: boolean;
  /**
   * The CPUs and NUMA nodes to which the process is confined. It is ignored by old keepers, and on hosts
   * without the cpuset controller.
   */
  readonly cpuset?: Cpuset;
  /**
   * True if the process changes its user, and therefore survives if the keeper is killed. The keeper refuses
   * such a process if it is `protected`, or if the next keeper could not find it.
   */
  readonly untied?: boolean;
  /**
   * True if the process may still have writes in flight while it is frozen. It must then be stopped through
   * its QEMU monitor before the keeper freezes it.
   */
  readonly needs_drain?: boolean;
  /**
   * The files of the host's devices that the process gets. They keep working while it is frozen, so the
   * keeper kills it instead, and counts it as gone only when they are free.
   */
  readonly devices?: readonly string[];
  readonly domain?: KeptDomain;
}

export interface KeptProcess {
  readonly name: string;
  readonly tag: string;
  readonly pid: number;
  readonly protected: boolean;
  readonly frozen: boolean;
  /**
   * True if the keeper has frozen the process on request. It stays frozen until it is released by name.
   * Undefined if it is not held, or if the keeper does not support that.
   */
  readonly held?: boolean;
  readonly domain?: KeptDomain;
}
