/** The verbs that install, start, change and stop guests. They are implemented in src/node/local/guests. */

import type { Params } from '../../config/model.ts';
import type { Helper, PlugChange, Resized } from '../../drivers/hypervisor/types.ts';
import type { PlacedDisk } from './disk-verbs.ts';
import { verb } from './verb.ts';

/** Its guest agent answers; it has written to a data disk; it has done neither; or it is not running. */
export type Readiness = 'agent' | 'wrote' | 'silent' | 'ended';

export const guest_verbs = {
  /** `disks`: in the place of those that the instance has. */
  'os.create': verb<{
    instance: string;
    reinstall: boolean;
    force_variant?: true;
    osparams: Record<string, string>;
    /** Further ones, sealed. */
    secrets?: Readonly<Record<string, string>>;
    disks?: readonly PlacedDisk[];
  }>({ lease: true, writes: true, abortable: true, attempt_minutes: 60 }),
  /** Tells what is installed that its instance has another name now. */
  'os.rename': verb<{ instance: string; old_name: string }>({
    lease: true,
    writes: true,
    abortable: true,
    attempt_minutes: 60,
  }),
  /** Whether its guest is there, paused or not. */
  'instance.state': verb<{ instance: string; hypervisor: string }, { runs: boolean }>({
    lease: false,
    read_only: true,
  }),
  /**
   * Why disks and NICs cannot come to its guest, or go from it, while that runs; null: they can. `able`: what
   * not every version can: to plug a mirrored disk, and to put a NIC on another bridge while the guest keeps
   * it.
   */
  'instance.may-plug': verb<
    { instance: string; name: string; hypervisor: string; change: PlugChange },
    { problem: string | null; able?: readonly ('mirrored' | 'reconnect')[] }
  >({ lease: false, read_only: true }),
  /**
   * Gives its guest, if that runs here under `epoch`, those of `devices` (uuids) that the configuration has
   * and it lacks.
   */
  'instance.plug': verb<{ instance: string; epoch: number; devices: readonly string[] }>({ lease: false }),
  /**
   * Takes disks and NICs from its guest. Fails when that does not let go of them in time: `instance.plug`
   * then gives back what it did.
   */
  'instance.unplug': verb<{
    instance: string;
    epoch: number;
    devices: readonly string[];
    /** NICs that the guest keeps: only their cables are pulled. */
    cables?: readonly string[];
  }>({ lease: false, abortable: true }),
  /**
   * Sets the total vCPUs and MiB of its guest as far as possible. With a `refusal`, nothing of that kind is
   * added. The result is null if the guest does not run here under `epoch`.
   */
  'instance.resize': verb<
    { instance: string; epoch: number } & {
      [kind in 'vcpus' | 'memory']?: { total: number; refusal: string | null };
    },
    { [kind in 'vcpus' | 'memory']?: Resized } | null
  >({ lease: false }),
  /** Asks its guest to do with so much memory; answers what it has a little later. */
  'instance.balloon': verb<
    /**
     * `for_migration`: the size is an upper bound and is not manual, and the step fails unless the guest
     * follows.
     */
    { instance: string; epoch: number; memory_mib: number; for_migration?: true },
    { memory_mib: number }
  >({ lease: false }),
  /** Starts what the node's own applied state says, if it names this node, its boot and `epoch`. */
  'instance.start': verb<{
    instance: string;
    epoch: number;
    hvparams: Record<string, string | number | boolean | null>;
    paused: boolean;
    /** For this start, on top of its own. */
    beparams?: Params;
  }>({ lease: true, repeatable: true }),
  /** Waits until the guest agent answers, the guest ends or the timeout expires. It needs feature level 4. */
  'instance.await-ready': verb<{ instance: string; timeout_s: number; until_write?: boolean }, Readiness>({
    lease: false,
    abortable: true,
    attempt_minutes: 60,
  }),
  /**
   * As `instance.start`, from another image; over when that has ended, or was shut down after `timeout_ms`.
   */
  'helper.run': verb<
    {
      instance: string;
      epoch: number;
      helper: Helper;
      timeout_ms: number;
      shutdown_ms: number;
      /**
       * It has its NICs, and is served its OS definition on `nic`. It fails unless it fetches that in
       * `startup_ms`, and then powers off in time.
       */
      install?: {
        nic: string;
        startup_ms: number;
        force_variant?: true;
        secrets?: Readonly<Record<string, string>>;
      };
    },
    { in_time: boolean }
  >({ lease: true, writes: true, abortable: true, attempt_minutes: 60 }),
  'helper.end': verb<{ name: string; hypervisor: string; id: string }>({ lease: false }),
  /** With `cleanup`, what `instance.cleanup` removes is gone, too, if it says `cleaned`. */
  'instance.stop': verb<
    {
      instance: string;
      name: string;
      hypervisor: string;
      timeout_ms: number;
      cleanup?: boolean;
      /** Keeps the dirty bitmaps for the `replica.send` of the same job. */
      stop_token?: string;
      /**
       * The guest is to restart on its secondary node `to`, so its process may stay `stuck` in the kernel.
       * With `if_hung`, it is stopped only if its storage still hangs.
       */
      failover?: { to: string; if_hung: boolean };
    },
    { was_running: boolean; cleaned?: boolean; stuck?: true }
  >({ lease: false, attempt_minutes: 60 }),
  /** Once for a `key`, which a leader of an earlier version does not give. */
  'instance.reset': verb<
    { instance: string; name: string; hypervisor: string; key?: string },
    null | 'not-running'
  >({ lease: false }),
  /** Ends the guest at once, and removes taps, sockets and logs. */
  'instance.cleanup': verb<{ instance: string; name: string; hypervisor: string }>({ lease: false }),
};
