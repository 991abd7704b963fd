/**
 * The remote calls (verbs) with which jobs have a node install, start, change and stop guests. They are
 * implemented in src/node/local/guests. An `epoch` argument is the expected value of the instance's ownership
 * counter, which rises when the instance is assigned to a node.
 */

import type { Params } from '../../config/model.ts';
import type { Helper, PlugChange, Resized } from '../../drivers/hypervisor/types.ts';
import type { PlacedDisk } from './disk-verbs.ts';
import { verb } from './verb.ts';

/**
 * The result of waiting for a guest. `agent`: its guest agent answers. `wrote`: it has written to a data
 * disk. `silent`: it has done neither. `ended`: it is not running.
 */
export type Readiness = 'agent' | 'wrote' | 'silent' | 'ended';

export const guest_verbs = {
  /** Installs the OS. If `disks` is given, it is installed on these instead of the instance's own disks. */
  'os.create': verb<{
    instance: string;
    reinstall: boolean;
    force_variant?: true;
    osparams: Record<string, string>;
    /** Further OS parameters, which are encrypted. */
    secrets?: Readonly<Record<string, string>>;
    disks?: readonly PlacedDisk[];
  }>({ lease: true, writes: true, abortable: true, attempt_minutes: 60 }),
  /** Runs the OS definition's rename script, which tells the installed system its new name. */
  'os.rename': verb<{ instance: string; old_name: string }>({
    lease: true,
    writes: true,
    abortable: true,
    attempt_minutes: 60,
  }),
  /**
   * Adds the Secure Boot certificates of 2023 to the UEFI variables of a stopped instance, and returns the
   * names of those that were missing. It needs feature level 7.
   */
  'instance.enroll-certificates': verb<{ instance: string }, { added: readonly string[] }>({
    lease: true,
    writes: true,
  }),
  /** Returns whether the instance has a guest on this node, even a paused one. */
  'instance.state': verb<{ instance: string; hypervisor: string }, { runs: boolean }>({
    lease: false,
    read_only: true,
  }),
  /**
   * Checks whether disks and NICs can be hot-plugged into the guest or out of it. `problem` is null if they
   * can. `able` lists the abilities that not every release has: `mirrored` to plug a mirrored disk, and
   * `reconnect` to move a NIC to another bridge without unplugging it.
   */
  'instance.may-plug': verb<
    { instance: string; name: string; hypervisor: string; change: PlugChange },
    { problem: string | null; able?: readonly ('mirrored' | 'reconnect')[] }
  >({ lease: false, read_only: true }),
  /**
   * Hot-plugs the `devices` (UUIDs) that are in the configuration and that the guest lacks. It does nothing
   * unless the guest runs here under `epoch`.
   */
  'instance.plug': verb<{ instance: string; epoch: number; devices: readonly string[] }>({ lease: false }),
  /**
   * Hot-unplugs disks and NICs. It fails if the guest does not release them all in time. `instance.plug` then
   * restores those that it did release.
   */
  'instance.unplug': verb<{
    instance: string;
    epoch: number;
    devices: readonly string[];
    /** NICs that the guest keeps. They are only disconnected from their network. */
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
  /** Asks the guest to balloon to this memory size, and returns its actual size a little later. */
  'instance.balloon': verb<
    /**
     * With `for_migration`, the size is an upper bound and does not count as a manual setting. The step then
     * fails unless the guest complies.
     */
    { instance: string; epoch: number; memory_mib: number; for_migration?: true },
    { memory_mib: number }
  >({ lease: false }),
  /**
   * Starts the guest from the node's own copy of the state, provided that the instance's owner there is this
   * node, in its current boot and with `epoch`.
   */
  'instance.start': verb<{
    instance: string;
    epoch: number;
    hvparams: Record<string, string | number | boolean | null>;
    paused: boolean;
    /** The pause is not meant to last: repair starts the guest if the job does not. */
    trial?: true;
    /** Backend parameters that override the instance's own for this start only. */
    beparams?: Params;
  }>({ lease: true, repeatable: true }),
  /** Waits until the guest agent answers, the guest ends or the timeout expires. It needs feature level 4. */
  'instance.await-ready': verb<{ instance: string; timeout_s: number; until_write?: boolean }, Readiness>({
    lease: false,
    abortable: true,
    attempt_minutes: 60,
  }),
  /**
   * Like `instance.start`, but boots a helper guest from another image. It finishes when the helper has
   * ended, or has been shut down after `timeout_ms`.
   */
  'helper.run': verb<
    {
      instance: string;
      epoch: number;
      helper: Helper;
      timeout_ms: number;
      shutdown_ms: number;
      /**
       * For an OS installation. The helper gets the instance's NICs, and the OS definition is served to it on
       * `nic`. The step fails unless the helper fetches the definition within `startup_ms` and then powers
       * off in time.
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
  /**
   * Stops the guest. With `cleanup`, it also does the work of `instance.cleanup`, and confirms that with
   * `cleaned` in the result.
   */
  'instance.stop': verb<
    {
      instance: string;
      name: string;
      hypervisor: string;
      timeout_ms: number;
      cleanup?: boolean;
      /**
       * If set, QEMU's bitmaps of changed blocks are kept, so that the same job can then replicate only the
       * changes with `replica.send`.
       */
      stop_token?: string;
      /**
       * The guest is to restart on the node `to`, so its process may stay `stuck` in the kernel.
       * With `if_hung`, it is stopped only if its storage still hangs.
       */
      failover?: { to: string; if_hung: boolean };
    },
    { was_running: boolean; cleaned?: boolean; stuck?: true }
  >({ lease: false, attempt_minutes: 60 }),
  /** Resets the guest at most once for each `key`. A leader of an earlier release sends no key. */
  'instance.reset': verb<
    { instance: string; name: string; hypervisor: string; key?: string },
    null | 'not-running'
  >({ lease: false }),
  /** Ends the guest at once, and removes taps, sockets and logs. */
  'instance.cleanup': verb<{ instance: string; name: string; hypervisor: string }>({ lease: false }),
};
