/**
 * Models the migration of a guest between two simulated hosts. As with QEMU, the state goes from process to
 * process, and needs no agent once the transfer has begun.
 *
 * If the transfer fails before it is complete, the guest resumes on the source by itself. After it is
 * complete, the source stays paused until it is told to resume. With post-copy, the target (the "copy") runs
 * while part of the memory still follows. The source can then resume only if the migration is canceled while
 * both processes exist.
 */
import { DriverError } from '../../../src/drivers/types.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { World } from '../world.ts';
import type { Kernel, SimGuest } from './kernel.ts';

/** The target process of a migration, which waits for the guest's state. */
export interface Copy {
  readonly kernel: Kernel;
  readonly guest: SimGuest;
}

export interface Sending {
  readonly port: number;
  /** `following` is the post-copy phase: the target can run, and the rest of the memory is being sent. */
  state: 'active' | 'following' | 'completed' | 'failed' | 'cancelled';
  rounds: number;
  /**
   * Whether the migration has paused the guest for the final phase. If that phase fails, the guest resumes by
   * itself, even if it was told to pause meanwhile.
   */
  held: boolean;
}

const round_ms = 150;

/** Assigns a port (`door`) to a newly started migration target. Does nothing if it already has one. */
export function openDoor(world: World, kernel: Kernel, guest: SimGuest): void {
  if (guest.door !== null) return;
  guest.door = world.doors.size + 1;
  world.doors.set(guest.door, { kernel, guest });
}

/**
 * Starts sending a guest to the target at `port`. Does nothing if that migration is already in progress or
 * complete.
 */
export function beginSending(
  world: World,
  knobs: Knobs,
  kernel: Kernel,
  guest: SimGuest,
  port: number,
  live: boolean,
  postcopy: boolean,
): void {
  const { sending } = guest;
  if (sending?.port === port && !['failed', 'cancelled'].includes(sending.state)) return;
  if (sending?.state === 'active') cancelSending(world, kernel, guest);
  const now: Sending = { port, state: 'active', rounds: 0, held: false };
  guest.sending = now;
  if (!live) guest.monitor = 'stopped';
  const rounds = knobs.integer(1, 30);
  const fails = knobs.chance(world.habits.migrations_fail ?? 0);
  const ahead = postcopy ? 1 : rounds;

  const fail = () => {
    now.state = 'failed';
    goOn(kernel, guest, now);
  };
  const step = () => {
    if (guest.gone || !(now.state === 'active' || now.state === 'following')) return;
    const copy = world.doors.get(port);
    if (copy === undefined || copy.guest.gone) {
      if (now.state === 'active') fail();
      return;
    }
    const blocked =
      guest.frozen ||
      copy.guest.frozen ||
      kernel.frozen ||
      // QEMU waits for the guest's writes before it sends the last part.
      (guest.monitor !== 'running' && world.drbd.stalls(guest)) ||
      copy.kernel.frozen ||
      !world.reaches(kernel.host, copy.kernel.host);
    if (!blocked) {
      now.rounds += 1;
      // The last part of the state is sent while the guest is paused.
      if (now.state === 'following') {
        if (now.rounds > rounds + 1) {
          now.state = 'completed';
          copy.guest.lacks = false;
          world.marks.hit('memory followed');
          return;
        }
      } else if (now.rounds >= ahead && guest.monitor === 'running') {
        now.held = true;
        guest.monitor = 'stopped';
        kernel.settle(guest);
      } else if (now.rounds > ahead) {
        if (fails) return fail();
        now.state = postcopy ? 'following' : 'completed';
        world.marks.hit('guest sent');
        copy.guest.memory = { of: guest, begun: guest.begun, host: kernel.host };
        copy.guest.lacks = postcopy;
        sendLocalDisks(world, kernel.host, copy);
        arrived(copy);
        if (!postcopy) return;
      }
    }
    world.time.after(round_ms, step);
  };
  world.time.after(round_ms, step);
}

function goOn(kernel: Kernel, guest: SimGuest, { held }: Sending): void {
  if (!held) return;
  kernel.command(guest, () => {
    guest.monitor = 'running';
  });
}

function sendLocalDisks({ data }: World, from: string, { kernel, guest }: Copy): void {
  for (const { uuid } of guest.guest.disks) {
    const volume = data.find(from, uuid);
    if (volume?.host === from && !volume.store && !volume.is_drbd)
      data.overwrite(kernel.host, uuid, data.openContentOf(volume));
  }
}

function arrived({ kernel, guest }: Copy): void {
  guest.awaits = false;
  // The target may have been told to run before its state was complete.
  if (guest.monitor === 'running') kernel.settle(guest);
}

/**
 * Cancels a migration in progress. A guest that was paused only for the final phase resumes. A guest in the
 * post-copy phase stays paused.
 */
export function cancelSending(world: World, kernel: Kernel, guest: SimGuest): void {
  const { sending } = guest;
  if (sending === null || isTorn(world, guest)) return;
  if (sending.state !== 'active' && sending.state !== 'following') return;
  const goes_on = sending.state === 'active';
  sending.state = 'cancelled';
  if (goes_on) goOn(kernel, guest, sending);
  world.marks.hit('migration canceled');
}

/**
 * Returns whether the target has died in the post-copy phase. The guest can then continue on neither host.
 */
export function isTorn(world: World, { sending }: SimGuest): boolean {
  return sending?.state === 'following' && world.doors.get(sending.port)?.guest.gone !== false;
}

/**
 * Returns the port of a migration target.
 * @throws DriverError if the guest is not a migration target.
 */
export function doorOf(guest: SimGuest): number {
  if (guest.door === null) throw new DriverError('not-found', `${guest.guest.name} waits for no state`);
  return guest.door;
}
