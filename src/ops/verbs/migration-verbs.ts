/** The verbs of a live migration. They are implemented in src/node/local/guests. */

import type { GuestPlatform, GuestSpec, MigrationLimits } from '../../drivers/hypervisor/types.ts';
import type { PlacedDisk } from './disk-verbs.ts';
import { verb } from './verb.ts';

export const migration_verbs = {
  /** What a guest of this node was started with. */
  'instance.describe': verb<
    { instance: string; name: string; hypervisor: string },
    /** `platform` is absent from older agents and from hypervisors that have none. */
    { guest: GuestSpec; platform?: GuestPlatform }
  >({ lease: false, read_only: true }),
  /**
   * Starts a copy that is to be sent the state of `guest`, if the node's applied state has this migration;
   * `with_disks`: and what is on its disks, which are made here; `postcopy`: it may go on before all of its
   * memory is there, or the result says why not.
   */
  'instance.receive': verb<
    {
      guest: GuestSpec;
      with_disks: boolean;
      port: number;
      postcopy?: true;
      /**
       * The guest's balloon works, so it can be shrunk as far as this. The result has the size that it may
       * have here.
       */
      least_mib?: number;
    },
    { no_postcopy?: string; memory_mib?: number } | null
  >({ lease: true }),
  /** Ends a copy, and removes `disks` that were made for it, unless the instance is this node's by now. */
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
      /** The copies of its mirrored disks here have answered errors, and may be others than those there. */
      differs?: true;
      /** Part of its memory is to follow: `instance.send-rest`. */
      postcopy?: true;
    }
  >({ lease: false, abortable: true, attempt_minutes: 60 }),
  /** Sends what the copy of a guest still lacks of its memory; the guest was this node's under `epoch`. */
  'instance.send-rest': verb<{ instance: string; epoch: number }>({ lease: false }),
  /** Whether a guest of this node has all of its memory here, or soon has. */
  'instance.is-whole': verb<{ instance: string; epoch: number }, { whole: boolean }>({ lease: false }),
  /**
   * A guest that was to be sent goes on here, if it is still this node's, under this epoch, and no migration
   * is recorded.
   */
  'instance.stay': verb<{
    instance: string;
    epoch: number;
    /** Its node's own, which are of no use here once it is another's. */
    disks: readonly PlacedDisk[];
  }>({ lease: false }),
  /**
   * A copy that has its state goes on, if the instance was given to it. `disks_ms`: for how long it waited
   * for its disks.
   */
  'instance.arrive': verb<
    { instance: string; epoch: number },
    { disks_ms: number; warnings?: readonly string[] }
  >({ lease: true, repeatable: true }),
};
