/**
 * Shuts down the guests of this host. That needs neither a job nor a quorum. A paused guest is left as it is:
 * it may be running on another host by now, so it must not execute again, not even to shut down.
 */

import type { GuestInfo } from '../../../drivers/hypervisor/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { within } from '../../../runtime/within.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { stopInstance } from '../../local/guests/instance.ts';
import { poll_ms, type ShutdownDeps, type Tell } from './deps.ts';

export type LocalGuest = GuestInfo & { readonly hypervisor: string };

export interface StopPlan {
  /** Guests that still run at this time are killed. */
  readonly deadline_ms: number;
  /** Selects the waiting guests that should be stopped now. */
  due(waiting: readonly LocalGuest[]): Promise<readonly LocalGuest[]>;
}

const list_timeout_ms = 5_000;
/** A guest that has just arrived by migration is resumed within this time. */
const resume_ms = 5_000;
/**
 * A guest's shutdown waits this long for its migration to end, or a third of the time until the deadline if
 * that is less.
 */
const migration_ms = 30_000;
/** The extra time after the deadline for killing a guest and recording the state of its replicas. */
export const kill_allowance_ms = 15_000;

/**
 * Lists the guests of all hypervisors. A hypervisor that does not answer is skipped, so that the guests of
 * the others are still shut down.
 */
export async function localGuests({ env, drivers }: ActionWorld): Promise<readonly LocalGuest[]> {
  const lists = [...drivers.hypervisors].map(([hypervisor, driver]) =>
    within(env.after, driver.list(), list_timeout_ms, `listing ${hypervisor} guests`).then(
      (guests) => guests.map((guest) => ({ ...guest, hypervisor })),
      (error: Error) => {
        env.log('warn', 'cannot list the guests', { hypervisor, error: error.message });
        return [];
      },
    ),
  );
  return (await Promise.all(lists)).flat();
}

export async function stopGuests({ world, lease }: ShutdownDeps, plan: StopPlan, tell: Tell): Promise<void> {
  const { env, state } = world;
  const end_ms = Math.max(env.now_ms(), plan.deadline_ms) + kill_allowance_ms;
  const asked = new Set<string>();
  const under_way = new Set<string>();
  const paused_since_ms = new Map<string, number>();
  const keyOf = ({ uuid, pid }: LocalGuest): string => `${uuid} ${pid}`;
  const hold_until_ms = env.now_ms() + Math.min(migration_ms, (plan.deadline_ms - env.now_ms()) / 3);
  // Do not stop a migrating guest yet. The migration may pause it at any moment, and a stop kills a guest
  // that it finds paused.
  const isHeld = (guest: LocalGuest): boolean =>
    guest.state === 'running' &&
    state.get('instances', guest.uuid)?.migration !== undefined &&
    lease.left_ms() > 0 &&
    env.now_ms() < hold_until_ms;

  async function stop(guest: LocalGuest): Promise<void> {
    const { uuid, name, hypervisor } = guest;
    asked.add(keyOf(guest));
    under_way.add(keyOf(guest));
    tell(`shutting down instance ${name}`);
    // With a timeout of 0, the guest would be killed without a press of its power button.
    const timeout_ms = Math.max(poll_ms, plan.deadline_ms - env.now_ms());
    try {
      await stopInstance(world, { instance: uuid, name, hypervisor, timeout_ms });
      if (env.now_ms() >= plan.deadline_ms) tell(`instance ${name} did not shut down in time`, 'warn');
    } catch (error) {
      tell(`cannot shut down instance ${name}: ${(error as Error).message}`, 'warn');
    }
    under_way.delete(keyOf(guest));
  }

  for (;;) {
    const guests = await localGuests(world);
    const paused = guests.filter((guest) => guest.state === 'paused');
    const waiting = guests.filter((guest) => !paused.includes(guest) && !asked.has(keyOf(guest)));
    const is_late = env.now_ms() >= plan.deadline_ms;
    const ready = waiting.filter((guest) => !isHeld(guest));
    for (const guest of is_late || ready.length === 0 ? ready : await plan.due(ready)) void stop(guest);
    const has_lease = lease.left_ms() > 0;
    // A paused guest may only be in the downtime of a migration, and about to resume here or on the other
    // host.
    for (const guest of paused)
      if (!paused_since_ms.has(keyOf(guest))) paused_since_ms.set(keyOf(guest), env.now_ms());
    const mayContinue = (guest: LocalGuest): boolean =>
      state.get('instances', guest.uuid)?.migration !== undefined ||
      env.now_ms() - paused_since_ms.get(keyOf(guest))! < resume_ms;
    const migrates = !is_late && has_lease && paused.some(mayContinue);
    const is_stopping = [...under_way].some((key) => has_lease || !paused.some((one) => keyOf(one) === key));
    const is_done = waiting.length === 0 && !is_stopping && !migrates;
    if (is_done || env.now_ms() >= end_ms) return;
    await sleep(env, poll_ms);
  }
}
