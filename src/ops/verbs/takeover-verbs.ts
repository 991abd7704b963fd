/**
 * The remote calls (verbs) with which jobs have a node take an instance over from Ganeti, or give it back.
 * They are implemented in src/node/local/disks.
 */

import type { Command } from '../../config/commands.ts';
import type { FoundVolume } from '../../drivers/storage/takeover/types.ts';
import type { PlacedDisk } from './disk-verbs.ts';
import { verb } from './verb.ts';

export const takeover_verbs = {
  /** What Ganeti's configuration on this host says about an instance, and which node Ganeti's master is. */
  'takeover.record': verb<
    { instance: string },
    {
      master: string;
      record: {
        admin_state: string;
        disks_active: boolean;
        version: string;
        secrets: Readonly<Record<string, string>>;
      } | null;
    }
  >({ lease: false, read_only: true }),
  /**
   * Whether this host could start an instance that the configuration does not have. It touches no disk or
   * guest.
   */
  'takeover.dry-start': verb<
    Pick<Extract<Command, { type: 'instance-add' }>, 'instance' | 'disks'>,
    { problem: string | null; unchecked: readonly string[] }
  >({ lease: false, read_only: true }),
  /** Fails if this host runs the guest, or has one of its disks open. */
  'takeover.check': verb<{ instance: string; name?: string; disks: readonly PlacedDisk[] }>({
    lease: false,
    read_only: true,
  }),
  'takeover.measure': verb<{ disks: readonly PlacedDisk[] }, readonly FoundVolume[]>({ lease: false }),
  /** Zeroes what the data volumes of DRBD disks have beyond their devices. */
  'takeover.clear-ends': verb<{ disks: readonly PlacedDisk[] }>({ lease: true }),
  /** Deactivates disks that the configuration no longer has, and takes their DRBD devices down. */
  'takeover.release': verb<{ disks: readonly PlacedDisk[] }, true>({ lease: false }),
};
