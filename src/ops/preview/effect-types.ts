/** What a preview finds out, and what opcodes see of it. preview.ts implements it. */
import type { OpInput } from '../../config/model.ts';
import type { PoolClaim } from '../placement-types.ts';
import type { OpError } from '../types.ts';
import type { SupposedCluster } from './supposed-cluster.ts';

/** One thing that a job would do. */
export interface Effect {
  /** `reassign` moves a stopped instance. `delete` includes data that is overwritten. */
  readonly kind: 'migrate' | 'restart' | 'reassign' | 'stop' | 'start' | 'reboot' | 'create' | 'delete';
  /** The name of the instance, or null if it concerns none. */
  readonly instance: string | null;
  /** It follows the word "would", as in `migrate instance web1 from node n1 to node n2`. */
  readonly text: string;
  /** The UUID of the node that would get the instance, or its secondary replica. */
  readonly to?: string;
  readonly needs?: readonly PoolClaim[];
  readonly frees?: readonly PoolClaim[];
}

/** The most space that the effects take in one storage pool at any time. */
export interface SpaceNeed {
  /** The name of the node, or null if the pool is shared. */
  readonly node: string | null;
  readonly pool: string;
  readonly size_mib: number;
  /** Such as `1024 MiB in storage pool fast on node n2`. */
  readonly text: string;
}

/** Why a step for one instance would fail. */
export interface Refusal {
  readonly instance: string;
  readonly error: OpError;
}

/** It is generic only because the context of an opcode refers to it. Use `Preview` of preview-types.ts. */
export interface PreviewIn<Context> {
  readonly cluster: SupposedCluster;
  /** A context in which planning functions see {@link cluster}. It can change nothing. */
  readonly context: Context;
  readonly effects: readonly Effect[];
  readonly refusals: readonly Refusal[];
  readonly warnings: readonly string[];
  /** @throws OpError if its space does not fit beside that of the earlier effects. */
  add(effect: Effect): void;
  refuse(instance: string, error: OpError): void;
  /**
   * Goes through the opcodes of a job, with all their checks, and adds their effects. Resolves to the error
   * with which the job would fail, or to null.
   */
  job(ops: OpInput | readonly OpInput[]): Promise<OpError | null>;
  /** Returns a preview that continues from here, for trying something out. */
  fork(): PreviewIn<Context>;
  space(): readonly SpaceNeed[];
}
