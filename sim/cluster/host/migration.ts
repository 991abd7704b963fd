/**
 * A guest's state on its way between two simulated hosts, from process to process as with QEMU: once begun it
 * needs no agent. What goes wrong before all of it is there has the guest go on where it was, by itself;
 * after that it stands still until it is told to go on. With post-copy part of the memory follows its copy;
 * the guest never goes on here then, unless that was taken back while both processes were there.
 */
import { DriverError } from '../../../src/drivers/types.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { World } from '../world.ts';
import type { Kernel, SimGuest } from './kernel.ts';

/** A copy that waits for its state. */
export interface Copy {
  readonly kernel: Kernel;
  readonly guest: SimGuest;
}

export interface Sending {
  readonly port: number;
  /** `following`: the copy has what it needs to go on, and the rest is on its way. */
  state: 'active' | 'following' | 'completed' | 'failed' | 'cancelled';
  rounds: number;
  /** Stands still for the last of it: goes on by itself if that fails, whoever told it to stop meanwhile. */
  held: boolean;
}

const round_ms = 150;

/** Opens the door of a copy just started; once more: nothing. */
export function openDoor(world: World, kernel: Kernel, guest: SimGuest): void {
  if (guest.door !== null) return;
  guest.door = world.doors.size + 1;
  world.doors.set(guest.door, { kernel, guest });
}

/** Begins to send to a door, or goes on doing so. */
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
      // The last of it goes over while the guest stands still.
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

function arrived({ kernel, guest }: Copy): void {
  guest.awaits = false;
  // Told to go on before it was all there.
  if (guest.monitor === 'running') kernel.settle(guest);
}

/**
 * What was active is no more; a guest that stood still only for the last of it goes on, and one whose memory
 * follows does not.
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

/** Its copy had what it needs to go on, and is gone: it can go on nowhere. */
export function isTorn(world: World, { sending }: SimGuest): boolean {
  return sending?.state === 'following' && world.doors.get(sending.port)?.guest.gone !== false;
}

/** @throws DriverError unless a copy waits */
export function doorOf(guest: SimGuest): number {
  if (guest.door === null) throw new DriverError('not-found', `${guest.guest.name} waits for no state`);
  return guest.door;
}
