/** Types and constants that the parts of the import planner (import-plan.ts) share. */
import type { Node, OpInput } from '../config/model.ts';
import type { Bringing } from './disks.ts';
import type { GanetiDocument } from './document.ts';
import type { Notes } from './notes.ts';
import type { Present, Trial } from './trial.ts';

/**
 * The suffix that is appended to the name of an existing node group when a Ganeti group has the same name.
 */
export const former_suffix = '-before-import';

/** One job of the import plan. */
export interface ImportStep {
  readonly title: string;
  readonly ops: readonly OpInput[];
}

/** An instance that has been or will be imported, and has never been started in this cluster. */
export interface WaitingGuest {
  readonly name: string;
  readonly node: string;
  /** The state of the instance in Ganeti. */
  readonly admin_state: 'up' | 'down' | 'offline';
  readonly bring: readonly Bringing[];
  readonly was_mirrored: boolean;
}

/** An instance whose disks stay where they are, and that this cluster does not have yet. */
export type PendingGuest = Pick<WaitingGuest, 'name' | 'node' | 'admin_state'>;

export interface InPlace {
  /** If set, only the instances with these names are taken over now. */
  readonly only?: readonly string[];
}

/**
 * For one kind of object, how many the plan imports (`taken`), how many already exist (`there`), and how many
 * are left out.
 */
export interface Fate {
  readonly taken: number;
  readonly there: number;
  readonly left_out: number;
}

export interface Planning {
  readonly document: GanetiDocument;
  readonly present: Present;
  /**
   * Set for an import in place, in which disks stay on Ganeti's volumes. If it is undefined, all disks become
   * image files.
   */
  readonly in_place?: InPlace;
  readonly trial: Trial;
  readonly notes: Notes;
  /** The nodes of this cluster, by the UUID that each has in Ganeti. */
  readonly members: ReadonlyMap<string, Node>;
  step(title: string, ops: readonly OpInput[]): void;
}
