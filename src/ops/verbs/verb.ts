/** The declaration of a verb, which is something that a node does for a step of a job. */

export interface VerbTraits {
  /** It starts a guest or uses disks that another node may be given, so it begins only under a live lease. */
  readonly lease: boolean;
  /** It works on such disks for a long time, so it is aborted when the lease expires. */
  readonly writes?: true;
  /** A cancellation interrupts it. Other verbs are short, and end by themselves before the op is undone. */
  readonly abortable?: true;
  /**
   * It changes nothing, so it runs in a dry run and before the pre hooks. Changing this reorders the steps of
   * jobs.
   */
  readonly read_only?: true;
  /**
   * It deletes disks that the configuration has. Even as an undo it ends with its job, because the next job
   * may need them.
   */
  readonly deletes?: true;
  /** It checks the lease again as it goes, and can be repeated after any of those checks. */
  readonly repeatable?: true;
  /**
   * How long one call may stay unanswered, if not for the default time. The next call joins the same work.
   */
  readonly attempt_minutes?: number;
}

export interface Verb<Args, Result> extends VerbTraits {
  /** It only carries the types, and is never set. */
  readonly types?: { args: Args; result: Result };
}

/** Declares a verb. Its arguments and its result are recorded in the Raft log, so they must be plain data. */
export const verb = <Args, Result = null>(traits: VerbTraits): Verb<Args, Result> => traits;
