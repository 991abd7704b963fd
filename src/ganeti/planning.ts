/** What the parts of an import's plan (import-plan.ts) share. */
import type { Node, OpInput } from '../config/model.ts';
import type { Bringing } from './disks.ts';
import type { GanetiDocument } from './document.ts';
import type { Notes } from './notes.ts';
import type { Present, Trial } from './trial.ts';

/** Of a group of ours whose name Ganeti's takes. */
export const former_suffix = '-before-import';

/** One job. */
export interface ImportStep {
  readonly title: string;
  readonly ops: readonly OpInput[];
}

/** An instance that is here, or will be, and was never started here. */
export interface WaitingGuest {
  readonly name: string;
  readonly node: string;
  /** In Ganeti. */
  readonly admin_state: 'up' | 'down' | 'offline';
  readonly bring: readonly Bringing[];
  readonly was_mirrored: boolean;
}

/** An instance whose disks stay where they are, and that this cluster does not have yet. */
export type PendingGuest = Pick<WaitingGuest, 'name' | 'node' | 'admin_state'>;

export interface InPlace {
  /** The names of the only instances to take over now. */
  readonly only?: readonly string[];
}

/** Of each kind of object. */
export interface Fate {
  readonly taken: number;
  readonly there: number;
  readonly left_out: number;
}

export interface Planning {
  readonly document: GanetiDocument;
  readonly present: Present;
  /** Absent: all disks become image files. */
  readonly in_place?: InPlace;
  readonly trial: Trial;
  readonly notes: Notes;
  /** Our nodes by the UUIDs of theirs. */
  readonly members: ReadonlyMap<string, Node>;
  step(title: string, ops: readonly OpInput[]): void;
}
