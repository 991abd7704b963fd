/**
 * The interface through which the htools (Ganeti's placement tools) use the agent of a running cluster. The
 * caller of a tool supplies the implementation ({@link World.openAgent}), so the tools do not deal with
 * sockets.
 */
import type { OpInput } from '../../src/config/model.ts';
import type { PlacementCluster } from '../../src/placement/model/cluster.ts';

export interface AgentJob {
  readonly ops: readonly OpInput[];
  readonly priority: number;
  /** The reason that is recorded with the job. */
  readonly reason: string;
}

export interface EndedJob {
  readonly id: number;
  readonly status: 'success' | 'error' | 'canceled';
  /** The error message, or null if the job succeeded. */
  readonly problem: string | null;
}

/** All methods reject with {@link AgentError} on failure. */
export interface Agent {
  /** Returns the current state of the cluster, with nodes and instances sorted by name. */
  cluster(): Promise<PlacementCluster>;
  /**
   * Submits the jobs and resolves with their IDs. It never creates a job twice, even if the connection
   * breaks.
   */
  submit(jobs: readonly AgentJob[]): Promise<readonly number[]>;
  /** Resolves with a job when it has ended. */
  ended(id: number): Promise<EndedJob>;
  /** Closes the connection. Pending calls either reject or never settle. */
  close(): Promise<void>;
}

/** An error from the agent or from the connection to it. The message also says what to try. */
export class AgentError extends Error {
  override readonly name = 'AgentError';
}
