/**
 * The remote calls (verbs) with which a job drives a live migration on the two nodes. They are implemented in
 * src/node/local/guests. An `epoch` argument is a value of the instance's ownership counter, which rises when
 * the instance changes its node.
 */

import type { GuestPlatform, GuestSpec, MigrationLimits } from '../../drivers/hypervisor/types.ts';
import type { PlacedDisk } from './disk-verbs.ts';
import { verb } from './verb.ts';

export const migration_verbs = {
  /** Returns the specification with which a guest of this node was started. */
  'instance.describe': verb<
    { instance: string; name: string; hypervisor: string },
    /** `platform` is absent from older agents and from hypervisors that have none. */
    { guest: GuestSpec; platform?: GuestPlatform }
  >({ lease: false, read_only: true }),
  /**
   * Starts the incoming guest that receives the state of `guest`, provided that the node's copy of the state
   * has this migration. With `with_disks`, the disks are created here and received too. With `postcopy`, the
   * guest may resume before all of its memory has arrived. If that is impossible, `no_postcopy` in the result
   * says why.
   */
  'instance.receive': verb<
    {
      guest: GuestSpec;
      with_disks: boolean;
      port: number;
      postcopy?: true;
      /**
       * Set if the guest's balloon works, so that it can be shrunk to this size. The result has the size that
       * the guest may have on this node.
       */
      least_mib?: number;
    },
    { no_postcopy?: string; memory_mib?: number } | null
  >({ lease: true, abortable: true }),
  /**
   * Stops the incoming guest and removes the `disks` that were created for it, unless this node owns the
   * instance by now.
   */
  'instance.unreceive': verb<{ instance: string; name: string; epoch: number; disks: readonly PlacedDisk[] }>(
    { lease: false, deletes: true },
  ),
  /**
   * Sends the state of a guest of this node to its migration target. If this succeeds, the guest is paused.
   */
  'instance.send': verb<
    { instance: string; epoch: number; limits: MigrationLimits },
    {
      total_ms: number;
      stood_ms: number;
      sent_bytes: number;
      /**
       * The replicas of the guest's mirrored disks on this node have returned errors, and may differ from
       * those on the target.
       */
      differs?: true;
      /** The migration switched to post-copy, so `instance.send-rest` must send the remaining memory. */
      postcopy?: true;
    }
  >({ lease: false, abortable: true, attempt_minutes: 60 }),
  /**
   * Sends the memory that the target still lacks after a switch to post-copy. `epoch` is the epoch under
   * which this node owned the guest.
   */
  'instance.send-rest': verb<{ instance: string; epoch: number }>({ lease: false }),
  /**
   * Returns whether a guest of this node has all of its memory here after a post-copy migration, or will soon
   * have it.
   */
  'instance.is-whole': verb<{ instance: string; epoch: number }, { whole: boolean }>({ lease: false }),
  /**
   * Resumes a guest on its source node after an aborted migration. This node must still own it under `epoch`,
   * and no migration may be recorded.
   */
  'instance.stay': verb<{
    instance: string;
    epoch: number;
    /** The instance's local disks, which this node no longer needs once another node owns the instance. */
    disks: readonly PlacedDisk[];
    /** Only ends the transfer and resumes nothing, so the migration may still be recorded. */
    abort_only?: true;
  }>({ lease: false }),
  /**
   * Resumes the incoming guest after it has received its state, provided that this node now owns the
   * instance. `disks_ms` is how long it waited for its disks.
   */
  'instance.arrive': verb<
    { instance: string; epoch: number },
    { disks_ms: number; warnings?: readonly string[] }
  >({ lease: true, repeatable: true }),
};
