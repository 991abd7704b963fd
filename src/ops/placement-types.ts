/** The interface through which jobs ask placement for nodes. planning/placement-queue.ts implements it. */

import type { StateView } from '../config/api.ts';
import type { Disk, Instance, Nic } from '../config/model.ts';
import type { PlacementAnswer, PlacementAsk } from '../placement/placement-ask.ts';
import type { Report, ReportOf } from '../placement/reports.ts';

/** The fields of an instance that placement takes into account. */
export type ChosenInstance = Pick<
  Instance,
  | 'uuid'
  | 'name'
  | 'hypervisor'
  | 'disk_template'
  | 'beparams'
  | 'tags'
  | 'forthcoming'
  | 'burnin'
  | 'devices'
  | 'admin_state'
  | 'admin_state_source'
> &
  Partial<Pick<Instance, 'os' | 'hvparams'>> & { readonly nics?: readonly Pick<Nic, 'network'>[] };

/** A disk that exists, or one that is only requested and has no `logical_id` yet. */
export type SizedDisk = Pick<Disk, 'size' | 'params' | 'role'> & Partial<Pick<Disk, 'logical_id'>>;

/** The node that was chosen for a new instance. */
export interface NewChoice {
  readonly kind: 'new';
  readonly job: number;
  readonly op: number;
  readonly node: string;
  /** The node that will have the secondary replica of its disks. */
  readonly second?: string;
  readonly instance: ChosenInstance;
  readonly disks: readonly SizedDisk[];
  /** Whether the instance is started right after its creation. */
  readonly starts: boolean;
}

/** The node that was chosen as the target of an instance's move. */
export interface MoveChoice {
  readonly kind: 'move';
  readonly job: number;
  readonly op: number;
  readonly node: string;
  readonly instance: string;
  /** This choice replaces an earlier choice of the same op. */
  readonly again?: true;
}

/** The resources that an instance will need which already has its node but is still being created. */
export interface MakingChoice {
  readonly kind: 'making';
  readonly job: number;
  readonly op: number;
  readonly instance: string;
  readonly starts: boolean;
  /** The disks that do not exist yet. */
  readonly unmade?: readonly SizedDisk[];
}

/** An instance that will use more memory on its current node. */
export interface GrowChoice {
  readonly kind: 'grow';
  readonly job: number;
  readonly op: number;
  /** The instance with its new settings. */
  readonly instance: Instance;
}

/** Space that a node still reports as free, but that a disk will use. Plans record it. */
export interface PoolClaim {
  readonly node: string;
  readonly pool: string;
  readonly size_mib: number;
}

/** The space for new or larger volumes of an instance that stays on its primary node. */
export interface SpaceChoice {
  readonly kind: 'space';
  readonly job: number;
  readonly op: number;
  readonly claims: readonly PoolClaim[];
}

export type Choice = NewChoice | MoveChoice | MakingChoice | GrowChoice | SpaceChoice;

/**
 * Builds the choice from the nodes that placement has answered, so that later requests take it into account.
 */
export type ChoiceOf = (node: string, second: string | undefined) => Choice | null;

export interface PlacementQueue {
  /**
   * Asks placement for nodes.
   * @param choiceOf Is called with the chosen nodes, if there are any. The returned choice reserves capacity
   * until the job has recorded its plan or its op has ended.
   * @throws OpError if no answer can be computed, or if too many requests are waiting.
   */
  choose(ask: PlacementAsk, choiceOf: ChoiceOf): Promise<PlacementAnswer>;
  /**
   * Reserves space for as long as {@link choose} would.
   * @param check Is called first with the choices of the other jobs, and throws to refuse.
   */
  claim(choice: SpaceChoice, check: (others: readonly Choice[]) => void): void;
  /**
   * Drops the choices of a job that starts or resumes, so that its own unrecorded choices do not block it.
   */
  forget(job: number): void;
  /**
   * Computes a report on the current state, or on the hypothetical state `supposed`. The pending choices of
   * jobs are included.
   * @throws OpError if no answer can be computed.
   */
  report<R extends Report>(ask: R, supposed?: StateView): Promise<ReportOf<R>>;
}
