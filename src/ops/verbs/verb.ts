/** The declaration of a verb, which is a remote call that a job makes to a node as one of its steps. */

export interface VerbTraits {
  /**
   * The verb starts a guest or uses disks that another node may take over, so it only begins while the node
   * has a valid lease.
   */
  readonly lease: boolean;
  /**
   * The verb writes for a long time to disks that another node may take over, so it is aborted when the lease
   * expires.
   */
  readonly writes?: true;
  /**
   * A cancellation interrupts the verb. Other verbs are short, and end by themselves before the op is rolled
   * back.
   */
  readonly abortable?: true;
  /**
   * The verb changes nothing, so it also runs in a dry run and before the pre hooks. Changing this flag
   * reorders the steps of jobs.
   */
  readonly read_only?: true;
  /**
   * The verb deletes disks that are in the configuration. It must not outlive its job, even as an undo,
   * because the next job may need the disks.
   */
  readonly deletes?: true;
  /** The verb checks the lease again while it runs, and can be repeated after any of those checks. */
  readonly repeatable?: true;
  /**
   * How long one call may stay unanswered, if that differs from the default. A repeated call waits for the
   * same work instead of starting it again.
   */
  readonly attempt_minutes?: number;
}

export interface Verb<Args, Result> extends VerbTraits {
  /** This field only carries the types, and is never set. */
  readonly types?: { args: Args; result: Result };
}

/** Declares a verb. Its arguments and its result are recorded in the Raft log, so they must be plain data. */
export const verb = <Args, Result = null>(traits: VerbTraits): Verb<Args, Result> => traits;
