/** How a job asks for nodes. planning/placement-queue.ts implements it. */

import type { StateView } from '../config/api.ts';
import type { Disk, Instance, Nic } from '../config/model.ts';
import type { PlacementAnswer, PlacementAsk } from '../placement/placement-ask.ts';
import type { Report, ReportOf } from '../placement/reports.ts';

/** Parts of an instance that placement counts. */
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
  | 'admin_state'
  | 'admin_state_source'
> &
  Partial<Pick<Instance, 'os' | 'hvparams'>> & { readonly nics?: readonly Pick<Nic, 'network'>[] };

/** A new instance for a node. */
export interface NewChoice {
  readonly kind: 'new';
  readonly job: number;
  readonly op: number;
  readonly node: string;
  /** Where the second copy of its disks will be. */
  readonly second?: string;
  readonly instance: ChosenInstance;
  readonly disks: readonly Pick<Disk, 'size'>[];
  /** It will be started at once. */
  readonly starts: boolean;
}

/** An instance that goes to another node. */
export interface MoveChoice {
  readonly kind: 'move';
  readonly job: number;
  readonly op: number;
  readonly node: string;
  readonly instance: string;
  /** It replaces a node that its op has chosen before. */
  readonly again?: true;
}

/** What an instance will take that is owned already, and is being made. */
export interface MakingChoice {
  readonly kind: 'making';
  readonly job: number;
  readonly op: number;
  readonly instance: string;
  readonly starts: boolean;
  /** Of disks that are not there yet. */
  readonly disk_mib: number;
}

/** An instance that is to take more memory where it is. */
export interface GrowChoice {
  readonly kind: 'grow';
  readonly job: number;
  readonly op: number;
  /** As it will be. */
  readonly instance: Instance;
}

export type Choice = NewChoice | MoveChoice | MakingChoice | GrowChoice;

/** The choice that an answer means, for the others to see. */
export type ChoiceOf = (node: string, second: string | undefined) => Choice | null;

export interface PlacementQueue {
  /**
   * @param choiceOf is called with the first node of an answer that has one; what it returns counts until the
   * job has recorded its plan, or its op has ended
   * @throws OpError when there is no answer, or too many wait for one
   */
  choose(ask: PlacementAsk, choiceOf: ChoiceOf): Promise<PlacementAnswer>;
  /** A job begins, or begins again: what it has chosen and not recorded is not to be in its own way. */
  forget(job: number): void;
  /**
   * Of the cluster as it is now or is `supposed` to be, with what was chosen.
   * @throws OpError when there is no answer
   */
  report<R extends Report>(ask: R, supposed?: StateView): Promise<ReportOf<R>>;
}
