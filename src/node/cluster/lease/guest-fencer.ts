/**
 * Pauses, resumes and kills the guests of this host, with a timeout on each call. The guard (guard.ts)
 * decides when, and calls these functions in passes over all guests.
 *
 * The keeper is the supervisor process. When the lease expires while HA is armed, it freezes the HA-managed
 * guests that are proven to be paused or held, and kills the other HA-managed ones. A guest is "held" if the
 * keeper has frozen its process at the agent's request or because the agent was missing. A process is
 * "needed" if it is the source of a post-copy migration, and still has part of the guest's memory.
 */

import type { StateView } from '../../../config/api.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import { mirrorJobs } from '../../../drivers/hypervisor/features.ts';
import type { GuestInfo } from '../../../drivers/hypervisor/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { within } from '../../../runtime/within.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import { deactivateIfElsewhere } from '../../local/guests/disk-activation.ts';
import { writesAllCopies } from '../../local/mirror/disks.ts';

import { guestRoles } from './guest-roles.ts';
import { type Found, type GuestSweep, list_timeout_ms } from './guest-sweep.ts';

export interface FencerDeps {
  readonly env: Env;
  readonly state: StateView;
  readonly drivers: Pick<Drivers, 'storage'>;
  readonly node_uuid: string;
  readonly boot: number;
  /** The time until the lease expires. */
  left_ms(): number;
  /**
   * Returns null if the lease was renewed recently (the stage `ok`) and the local state is current. Otherwise
   * it returns the reason.
   */
  mayStart(): string | null;
  isProtected(instance: Instance): boolean;
  /**
   * Tells the keeper whether the guest is proven to be paused, and resolves when the keeper has recorded
   * that.
   */
  setPaused(name: string, proven: boolean): Promise<void>;
  /** Freezes the guest's process without draining its I/O. It resolves when none of its threads runs. */
  hold(name: string): Promise<void>;
  /** Thaws a held guest, which needs a valid lease. It resolves with false if the guest was not held. */
  letGo(name: string): Promise<boolean>;
  /** Is called when a guest has been paused, resumed or killed. */
  changed(): void;
}

export interface GuestFencer {
  /**
   * The names of the guests to resume under a valid lease: those that this agent paused or tried to pause,
   * those that were adopted, and those that were still paused after a thaw.
   */
  readonly paused: ReadonlySet<string>;
  /** True if this pass found a guest that must be paused or killed, and that is not yet proven to be. */
  readonly unproven: boolean;
  /** This pass may have left guests paused: the lease was lost again, or they were only thawed. */
  readonly unresumed: boolean;
  /** Clears `unproven` and `unresumed`. */
  beginPass(): void;
  adoptPaused(found: readonly Found[]): void;
  adopt(name: string): void;
  keepNeeded(found: readonly Found[]): Promise<void>;
  pauseProtected(found: readonly Found[], kill: boolean): Promise<void>;
  resumeOurs(found: readonly Found[]): Promise<void>;
  endSuperseded(found: readonly Found[]): Promise<void>;
}

/** The timeout for pausing a guest. It is shorter if the lease expires sooner. */
const pause_timeout_ms = 1_000;
const min_pause_timeout_ms = 50;
/**
 * The timeout for a kill, a resume or a request to the keeper. The next pass retries whatever has timed out.
 */
const driver_timeout_ms = 10_000;

async function isPausedByAdministrator({ driver, guest }: Found): Promise<boolean> {
  return (await (driver.isPausedByAdministrator ?? driver.isStartedPaused)?.(guest.name)) === true;
}

export function createGuestFencer(deps: FencerDeps, sweep: GuestSweep): GuestFencer {
  const { env, state } = deps;
  const { forEach } = sweep;
  const { ours, isAwaited, isMirrored, isMigrating, isNeeded } = guestRoles(state, deps.node_uuid, deps.boot);
  const limited = <T>(act: Promise<T>, timeout_ms: number, what: string) =>
    within(env.after, act, timeout_ms, what);
  const paused = new Set<string>();
  /**
   * The sources of post-copy migrations, as `UUID:EPOCH`, that were already reported to the keeper as paused.
   */
  const needed = new Set<string>();
  /** Guests that this agent has held without stopping them first. They run as soon as they are thawed. */
  const only_held = new Set<string>();
  /**
   * Guests that may have been stopped before they were held, or by an earlier agent. Each pass that may
   * resume guests checks them, until the hypervisor has reported their state.
   */
  const maybe_stopped = new Set<string>();
  let adopted = false;
  let unproven = false;
  let unresumed = false;

  /**
   * Kills a guest.
   * @param spares_held Whether to spare the guest if the keeper has frozen it since it was listed, which also
   * fences it.
   */
  async function end({ driver, guest }: Found, why: string, spares_held = false): Promise<void> {
    // A guest of this name may have ended and another begun since the list was made.
    const now = await limited(driver.list(), list_timeout_ms, 'listing guests');
    const same = now.find((one) => one.name === guest.name);
    if (!same || same.uuid !== guest.uuid || same.epoch !== guest.epoch) return;
    if (spares_held && same.held) return;
    env.log('warn', 'killing a guest', { guest: guest.name, epoch: guest.epoch, why });
    const killed = driver.stop(guest.name, 0, false, undefined, guest.epoch);
    await limited(killed, driver_timeout_ms, 'killing the guest');
    paused.delete(guest.name);
    await limited(driver.cleanup(guest.name), driver_timeout_ms, 'cleaning up after the guest');
    // Storage that hangs must not hold up fencing.
    void deactivateIfElsewhere(deps, guest.uuid);
    deps.changed();
  }

  /**
   * Kills each guest whose instance was removed, or belongs to another node, boot or epoch (the counter that
   * rises with each reassignment), unless a migration still needs the process. It acts only on a current
   * state, because an outdated one could kill a rightful guest.
   */
  async function endSuperseded(found: readonly Found[]): Promise<void> {
    if (deps.mayStart() !== null) return;
    await forEach(
      found.filter(({ guest }) => !ours(guest) && !isAwaited(guest) && !isNeeded(guest)),
      (one) => end(one, 'it is no longer assigned to this node, boot and epoch'),
    );
  }

  async function pause({ driver, guest }: Found): Promise<void> {
    const timeout_ms = Math.min(pause_timeout_ms, Math.max(min_pause_timeout_ms, deps.left_ms()));
    // This is recorded first. A pause that takes effect after its timeout must also be undone when the lease
    // returns.
    paused.add(guest.name);
    const may_stop = !isMirrored(guest) || isAwaited(guest);
    if (may_stop) only_held.delete(guest.name);
    else if (!guest.held && !maybe_stopped.has(guest.name)) only_held.add(guest.name);
    const stands =
      may_stop && (await limited(driver.pause(guest.name, timeout_ms), timeout_ms, 'pausing the guest'));
    // A guest that is not reliably paused is frozen. For example, QEMU resumes a guest when its migration
    // fails, and it would then run before this node has checked that it still owns it.
    if (!stands) await limited(deps.hold(guest.name), timeout_ms, 'freezing the guest');
    env.log('warn', 'paused a guest: the lease was not renewed', { guest: guest.name });
    deps.changed();
    if (stands) await limited(deps.setPaused(guest.name, true), driver_timeout_ms, 'notifying the keeper');
  }

  /**
   * Reports the source of a post-copy migration as paused. If the lease expires, the keeper then freezes it
   * instead of killing it, which would lose the guest's memory.
   */
  async function keepNeeded(found: readonly Found[]): Promise<void> {
    const now = new Map(
      found
        .filter(({ guest }) => isNeeded(guest))
        .map((one) => [`${one.guest.uuid}:${one.guest.epoch}`, one]),
    );
    for (const tag of needed) if (!now.has(tag)) needed.delete(tag);
    await forEach(
      [...now].filter(([tag]) => !needed.has(tag)).map(([, one]) => one),
      async ({ guest }) => {
        await limited(deps.setPaused(guest.name, true), driver_timeout_ms, 'notifying the keeper');
        needed.add(`${guest.uuid}:${guest.epoch}`);
      },
    );
  }

  async function pauseProtected(found: readonly Found[], kill: boolean): Promise<void> {
    await forEach(found, async (one) => {
      if (isNeeded(one.guest)) return;
      const instance = state.get('instances', one.guest.uuid);
      // A guest whose instance is unknown is fenced too, to be safe.
      if (instance && !deps.isProtected(instance)) return;
      // A pause would not stop its devices, so it runs until the lease expires.
      if (one.guest.devices !== undefined) {
        unproven ||= kill;
        return kill ? end(one, 'the lease expired, and a pause would not stop its devices') : undefined;
      }
      // Only the state that the hypervisor reports now counts as proof. An earlier request to pause does not.
      if (paused.has(one.guest.name) && one.guest.state === 'paused') return;
      unproven = true;
      if (kill) await end(one, 'the lease expired before the guest was confirmed paused', true);
      else await pause(one);
    });
  }

  async function resume(one: Found): Promise<void> {
    const { driver, guest } = one;
    if (!ours(guest)) return end(one, 'it was reassigned while this node had no lease');
    // The keeper must judge this request by the lease under which the epoch was checked, so nothing may be
    // awaited between the last check in `resumeOurs` and this call.
    if (guest.held && (await limited(deps.letGo(guest.name), driver_timeout_ms, 'thawing the guest'))) {
      if (!only_held.delete(guest.name)) {
        maybe_stopped.add(guest.name);
        unresumed = true;
      }
      return resumed(guest);
    }
    // A guest that is being migrated stays paused. The migration's outcome in the Raft log decides where it
    // resumes.
    if (isMigrating(guest)) return;
    const instance = state.get('instances', guest.uuid);
    const jobs = usesDiskGate(instance?.disk_template ?? '')
      ? await limited(mirrorJobs(driver, guest.name), list_timeout_ms, 'querying the disk mirrors')
      : null;
    const stays_paused = await limited(isPausedByAdministrator(one), list_timeout_ms, 'querying the guest');
    // The guest's disks have just moved to another pool. It is resumed once it mirrors the new ones.
    if (
      instance &&
      jobs?.some(({ disk }) => !state.get('disks', disk)) &&
      !writesAllCopies(state, instance, jobs)
    ) {
      unresumed = true;
      return;
    }
    // The keeper is told first, because it must never take a running guest for one that is proven to be
    // paused.
    await limited(deps.setPaused(guest.name, false), driver_timeout_ms, 'notifying the keeper');
    // The conditions are checked again, because the lease or the ownership may have ended during the wait.
    if (deps.mayStart() !== null || !ours(guest) || isMigrating(guest)) {
      unresumed = true;
      await limited(deps.setPaused(guest.name, true), driver_timeout_ms, 'notifying the keeper');
      return;
    }
    // If the disks are not mirrored yet, the guest has just migrated here. The migration resumes it once they
    // are.
    if (stays_paused || (instance && jobs !== null && !writesAllCopies(state, instance, jobs))) {
      paused.delete(guest.name);
      return;
    }
    await limited(driver.resume(guest.name), driver_timeout_ms, 'resuming the guest');
    resumed(guest);
  }

  function resumed(guest: GuestInfo): void {
    paused.delete(guest.name);
    env.log('warn', 'resumed a guest: the lease was renewed', { guest: guest.name });
    deps.changed();
  }

  /**
   * Thaws a held process that runs no guest code, because its migration waits for it. It is the target of a
   * migration, or the source of a post-copy migration.
   */
  async function thawForMigration({ guest }: Found): Promise<void> {
    await limited(deps.letGo(guest.name), driver_timeout_ms, 'thawing the guest');
    if (isNeeded(guest))
      await limited(deps.setPaused(guest.name, true), driver_timeout_ms, 'notifying the keeper');
  }

  async function resumeOurs(found: readonly Found[]): Promise<void> {
    if (deps.mayStart() !== null) return;
    for (const { guest } of found)
      if (maybe_stopped.has(guest.name) && guest.state === 'paused') paused.add(guest.name);
    const assumed = new Set(
      found.filter(({ guest }) => guest.is_state_assumed).map(({ guest }) => guest.name),
    );
    if (!sweep.failed) for (const name of maybe_stopped) if (!assumed.has(name)) maybe_stopped.delete(name);
    await forEach(
      found.filter(({ guest }) => guest.held && (isNeeded(guest) || isAwaited(guest))),
      thawForMigration,
    );
    if (paused.size === 0) return;
    // The lease may have ended during that wait, and the guests may have been reassigned.
    if (deps.mayStart() !== null) {
      unresumed = true;
      return;
    }
    const own = found.filter(({ guest }) => !isNeeded(guest));
    const names = new Set(own.map(({ guest }) => guest.name));
    if (!sweep.failed) for (const name of paused) if (!names.has(name)) paused.delete(name);
    await forEach(
      own.filter(({ guest }) => paused.has(guest.name) && !isAwaited(guest)),
      resume,
    );
  }

  /**
   * Takes over all paused guests in the first complete list, because an earlier agent of this boot may have
   * paused them. Held guests are taken over in every pass, because the keeper and the start guard can hold
   * them at any time.
   */
  function adoptPaused(found: readonly Found[]): void {
    for (const { guest } of found) if (guest.held) paused.add(guest.name);
    if (adopted || sweep.failed) return;
    for (const { guest } of found) if (guest.state === 'paused') paused.add(guest.name);
    for (const { guest } of found) if (guest.is_state_assumed) maybe_stopped.add(guest.name);
    adopted = true;
  }

  return {
    paused,
    get unproven() {
      return unproven;
    },
    get unresumed() {
      return unresumed;
    },
    beginPass() {
      unproven = false;
      unresumed = false;
    },
    adoptPaused,
    adopt: (name) => void paused.add(name),
    keepNeeded,
    pauseProtected,
    resumeOurs,
    endSuperseded,
  };
}
