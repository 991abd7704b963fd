/** Pauses, resumes and kills the guests of this host, each call with a time limit. The guard (guard.ts) decides when. */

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
  /** Until the lease ends. */
  left_ms(): number;
  /** null: a live lease whose index is applied here. */
  mayStart(): string | null;
  isProtected(instance: Instance): boolean;
  /** Resolves when the keeper has taken it in. */
  setPaused(name: string, proven: boolean): Promise<void>;
  /** Freezes a guest as it is. Resolves when nothing of it executes. */
  hold(name: string): Promise<void>;
  /** Lets it go on as it was, under a live lease. false: it was not held. */
  letGo(name: string): Promise<boolean>;
  /** A guest was paused, resumed or ended. */
  changed(): void;
}

export interface GuestFencer {
  /** Names of the guests that this agent, or an earlier one of this boot, paused or tried to pause. */
  readonly paused: ReadonlySet<string>;
  /** This pass found a guest that must be paused or gone, and is not proven to be. */
  readonly unproven: boolean;
  /** This pass may have left guests paused: the lease was lost again, or they were only thawed. */
  readonly unresumed: boolean;
  /** Clears `unproven` and `unresumed`. */
  beginPass(): void;
  adoptPaused(found: readonly Found[]): void;
  keepNeeded(found: readonly Found[]): Promise<void>;
  pauseProtected(found: readonly Found[], kill: boolean): Promise<void>;
  resumeOurs(found: readonly Found[]): Promise<void>;
  endSuperseded(found: readonly Found[]): Promise<void>;
}

/** Longest that a pause may take; less when the lease ends before. */
const pause_timeout_ms = 1_000;
const pause_least_ms = 50;
/** Longest wait for a kill, a resume, a word to the keeper; what hangs longer is looked at again. */
const driver_timeout_ms = 10_000;

export function createGuestFencer(deps: FencerDeps, sweep: GuestSweep): GuestFencer {
  const { env, state } = deps;
  const { forEach } = sweep;
  const { ours, isAwaited, isMirrored, isMigrating, isNeeded } = guestRoles(state, deps.node_uuid, deps.boot);
  const limited = <T>(act: Promise<T>, timeout_ms: number, what: string) =>
    within(env.after, act, timeout_ms, what);
  const paused = new Set<string>();
  /** Tags of processes that are only needed for their memory, as the keeper was told. */
  const needed = new Set<string>();
  /** Guests that this agent has held without stopping them first. They run as soon as they are thawed. */
  const only_held = new Set<string>();
  /** Guests that were thawed in the last pass, and may have been stopped before they were held. */
  const thawed = new Set<string>();
  let adopted = false;
  let unproven = false;
  let unresumed = false;

  async function end({ driver, guest }: Found, why: string): Promise<void> {
    // A guest of this name may have ended and another begun since the list was made.
    const now = await limited(driver.list(), list_timeout_ms, 'listing guests');
    const same = now.find((one) => one.name === guest.name);
    if (!same || same.uuid !== guest.uuid || same.epoch !== guest.epoch) return;
    env.log('warn', 'killing a guest', { guest: guest.name, epoch: guest.epoch, why });
    await limited(driver.stop(guest.name, 0), driver_timeout_ms, 'killing the guest');
    paused.delete(guest.name);
    await limited(driver.cleanup(guest.name), driver_timeout_ms, 'cleaning up after the guest');
    // Storage that hangs must not hold up fencing.
    void deactivateIfElsewhere(deps, guest.uuid);
    deps.changed();
  }

  /** Superseded: its instance is gone, or belongs to another node, boot or epoch. Only a state that is current says so. */
  async function endSuperseded(found: readonly Found[]): Promise<void> {
    if (deps.mayStart() !== null) return;
    await forEach(
      found.filter(({ guest }) => !ours(guest) && !isAwaited(guest) && !isNeeded(guest)),
      (one) => end(one, 'it is no longer assigned to this node, boot and epoch'),
    );
  }

  async function pause({ driver, guest }: Found): Promise<void> {
    const timeout_ms = Math.min(pause_timeout_ms, Math.max(pause_least_ms, deps.left_ms()));
    // Before the act: a pause that took effect after we gave it up must be undone too when the lease is back.
    paused.add(guest.name);
    const may_stop = !isMirrored(guest) || isAwaited(guest);
    if (may_stop) only_held.delete(guest.name);
    else if (!guest.held && !thawed.has(guest.name)) only_held.add(guest.name);
    const stands =
      may_stop && (await limited(driver.pause(guest.name, timeout_ms), timeout_ms, 'pausing the guest'));
    // What would go on by itself is held as well: it would do so before anybody has compared its epoch.
    if (!stands) await limited(deps.hold(guest.name), timeout_ms, 'freezing the guest');
    env.log('warn', 'paused a guest: the lease was not renewed', { guest: guest.name });
    deps.changed();
    if (stands) await limited(deps.setPaused(guest.name, true), driver_timeout_ms, 'notifying the keeper');
  }

  /** Without a lease the keeper freezes it, as one that is proven paused, and ends it not: its guest would be lost. */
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
      // What we do not know is treated as protected.
      if (instance && !deps.isProtected(instance)) return;
      // Proof is what the hypervisor says now, not what was done some time ago.
      if (paused.has(one.guest.name) && one.guest.state === 'paused') return;
      unproven = true;
      if (kill) await end(one, 'the lease expired before the guest was confirmed paused');
      else await pause(one);
    });
  }

  async function resume(one: Found): Promise<void> {
    const { driver, guest } = one;
    if (!ours(guest)) return end(one, 'it was reassigned while this node had no lease');
    // Asked in the moment in which lease and epoch were looked at, and judged by the keeper under the lease of then.
    if (guest.held && (await limited(deps.letGo(guest.name), driver_timeout_ms, 'thawing the guest'))) {
      if (!only_held.delete(guest.name)) {
        thawed.add(guest.name);
        unresumed = true;
      }
      return resumed(guest);
    }
    // Of one that is on its way to another host, the log says who lets it go on.
    if (isMigrating(guest)) return;
    const instance = state.get('instances', guest.uuid);
    const jobs = usesDiskGate(instance?.disk_template ?? '')
      ? await limited(mirrorJobs(driver, guest.name), list_timeout_ms, 'querying the disk mirrors')
      : null;
    // Withdrawn before the resume: a guest that runs must not count as proven paused.
    await limited(deps.setPaused(guest.name, false), driver_timeout_ms, 'notifying the keeper');
    // Looked up again: the wait may have outlived the lease, or the epoch.
    if (deps.mayStart() !== null || !ours(guest) || isMigrating(guest)) {
      unresumed = true;
      await limited(deps.setPaused(guest.name, true), driver_timeout_ms, 'notifying the keeper');
      return;
    }
    if (instance && jobs !== null && !writesAllCopies(state, instance, jobs)) {
      // It was sent here: whoever has its disks written to their second copies lets it go on then.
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

  /** It was held during a reload, and the guest on the other host waits for its memory. */
  async function thawNeeded({ guest }: Found): Promise<void> {
    await limited(deps.letGo(guest.name), driver_timeout_ms, 'thawing the guest');
    await limited(deps.setPaused(guest.name, true), driver_timeout_ms, 'notifying the keeper');
  }

  async function resumeOurs(found: readonly Found[]): Promise<void> {
    if (deps.mayStart() !== null) return;
    for (const { guest } of found)
      if (thawed.has(guest.name) && guest.state === 'paused') paused.add(guest.name);
    if (!sweep.failed) thawed.clear();
    await forEach(
      found.filter(({ guest }) => guest.held && isNeeded(guest)),
      thawNeeded,
    );
    if (paused.size === 0) return;
    const own = found.filter(({ guest }) => !isNeeded(guest));
    const names = new Set(own.map(({ guest }) => guest.name));
    if (!sweep.failed) for (const name of paused) if (!names.has(name)) paused.delete(name);
    await forEach(
      own.filter(({ guest }) => paused.has(guest.name) && !isAwaited(guest)),
      resume,
    );
  }

  /** An earlier agent of this boot may have paused guests. During a reload, others hold them at any time. */
  function adoptPaused(found: readonly Found[]): void {
    for (const { guest } of found) if (guest.held) paused.add(guest.name);
    if (adopted || sweep.failed) return;
    for (const { guest } of found) if (guest.state === 'paused') paused.add(guest.name);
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
    keepNeeded,
    pauseProtected,
    resumeOurs,
    endSuperseded,
  };
}
