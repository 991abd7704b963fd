/**
 * The answer of `GET /skein/v1/health`. This file imports only types, so that the web interface and the CLI
 * can use its types.
 */
import type { Reason } from '../../../errors/reasons.ts';
import type { Runbook } from '../../../text/runbook-pages.ts';

export type Severity = 'warning' | 'critical';

export interface Subject {
  readonly type: 'cluster' | 'node' | 'instance';
  readonly name: string;
}

export interface Problem {
  /**
   * The ID of the problem. It stays the same while the problem lasts, even if its kind or severity changes.
   */
  readonly id: string;
  /** One of the kinds of the catalogue. Later releases add kinds. */
  readonly kind: string;
  /**
   * The specific cause. It is set only for the kinds of problems that have several causes, each with its own
   * runbook.
   */
  readonly reason?: Reason;
  readonly severity: Severity;
  readonly subject: Subject;
  readonly text: string;
  /** What to do, as a sentence. */
  readonly next: string;
  readonly command: string | null;
  /** When the problem began, in Unix seconds, or null if that is not known. */
  readonly since: number | null;
  /** The name of its runbook in the manual. Releases up to 0.3.0 do not send it. */
  readonly runbook: Runbook | null;
  /** If a check that does not run constantly has found the problem, the age of its result in seconds. */
  readonly checked_s?: number;
}

/** One failure. Its severity is the worst of its own and that of its effects. */
export interface GroupedProblem extends Problem {
  /** The problems that follow from it, such as one for each of its guests. Absent if there are none. */
  readonly effects?: readonly Problem[];
  /** The number of further effects that are not listed. Absent if there are none. */
  readonly effects_omitted?: number;
}

export interface Amount {
  readonly used: number;
  readonly total: number;
}

export interface Health {
  readonly cluster: string;
  /** The node that answered. */
  readonly node: string;
  readonly time: number;
  readonly status: 'ok' | Severity;
  /** Null if a leader confirmed the answer. Otherwise it is the age of this node's copy of the state. */
  readonly stale_s: number | null;
  /**
   * The value of the cluster parameter `require_authentication`. A node may also require authentication by an
   * option of its own.
   */
  readonly require_authentication: boolean;
  readonly quorum: {
    readonly ok: boolean;
    readonly leader: string | null;
    readonly needed: number;
    readonly voters: readonly { readonly name: string; readonly reachable: boolean }[];
  };
  /** The problems, with the worst first and then the oldest. */
  readonly problems: readonly Problem[];
  readonly problems_omitted: number;
  /** The same problems, each below the failure that explains it. */
  readonly failures: readonly GroupedProblem[];
  readonly failures_omitted: number;
  readonly nodes: Readonly<Record<'total' | 'online' | 'drained' | 'offline' | 'unreachable', number>>;
  /**
   * Instance counts. `stopped` instances are meant to be stopped, and `down` ones should be running but are
   * not.
   */
  readonly instances: Readonly<Record<'total' | 'running' | 'stopped' | 'down' | 'unknown', number>>;
  /** The capacity of the reachable nodes, or null if none has reported. */
  readonly capacity: Readonly<Record<'memory_mib' | 'vcpus' | 'storage_mib', Amount>> | null;
  readonly redundancy: {
    /**
     * Whether the cluster survives the loss of any one host; null if that is not known, or there is only one.
     */
    readonly survives: boolean | null;
    readonly failing: readonly string[];
    readonly time: number | null;
    /**
     * The running instances that would not fail over, and the names of the first few. Absent if there are
     * none.
     */
    readonly unprotected?: { readonly count: number; readonly first: readonly string[] };
  };
}

/** Name patterns of the nodes and instances that a caller may read. */
export interface Readable {
  readonly node: readonly string[];
  readonly instance: readonly string[];
  /** The instances of these projects are readable too. */
  readonly projects?: readonly string[];
  /** Leaves out the problems and the redundancy of the cluster as a whole. */
  readonly without_cluster?: boolean;
}
