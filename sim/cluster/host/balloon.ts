/**
 * Models the memory of simulated guests, and checks oracle O13: no guest is asked to go below its minmem,
 * none starts or grows without free memory, and no guest's size oscillates. All sizes are computed from the
 * time, so the model needs no random numbers or timers.
 *
 * A guest with a balloon touches little memory until its driver loads, and then all of it. Two tags describe
 * a guest: `sim:minmem:MIB` repeats its minmem for the oracle, and with `sim:ignores-balloon` it reports
 * statistics but never changes its size.
 */
import type { Balloon, BalloonSetting, GuestSpec } from '../../../src/drivers/hypervisor/types.ts';
import { total_memory_mib, type World } from '../world.ts';
import type { Kernel, SimGuest } from './kernel.ts';

const boot_ms = 10_000;
const inflate_mib_per_ms = 2;
const used_mib = 4_096;
/** The host's own memory use varies by this much while it has guests with balloons. */
const noise_mib = 300;
/** The agent tests a balloon by inflating it by this much. That does not count as a change of direction. */
const test_mib = 16;
const max_turns = 2;

interface Memory {
  readonly loads_ms: number;
  setting: BalloonSetting | undefined;
  /** The guest's size at the last resize request, and the time of that request. */
  from: { readonly mib: number; readonly ms: number };
  direction: number;
  /**
   * How often the guest has switched between growing and shrinking while the guests on its host (`neighbors`)
   * stayed the same.
   */
  turns: number;
  neighbors: string;
}

const memories = new WeakMap<SimGuest, Memory>();

type Clock = Pick<World, 'time'>;

function memoryOf({ time }: Clock, one: SimGuest): Memory {
  const { memory_mib, balloon_setting: setting } = one.guest;
  const loads_ms = time.now_ms + (one.awaits ? 0 : boot_ms);
  const from = { mib: memory_mib - (setting?.withheld_mib ?? 0), ms: loads_ms };
  const memory = memories.get(one) ?? { loads_ms, setting, from, direction: 0, turns: 0, neighbors: '' };
  memories.set(one, memory);
  return memory;
}

const targetOf = (world: Clock, one: SimGuest): number =>
  one.guest.memory_mib - (memoryOf(world, one).setting?.withheld_mib ?? 0);

const isBooting = (world: Clock, one: SimGuest): boolean =>
  one.guest.balloon === true && world.time.now_ms < memoryOf(world, one).loads_ms;

export function sizeOf(world: Clock, one: SimGuest): number {
  if (isBooting(world, one) || one.guest.tags.includes('sim:ignores-balloon')) return one.guest.memory_mib;
  const { mib, ms } = memoryOf(world, one).from;
  const inflated_mib = Math.max(0, world.time.now_ms - ms) * inflate_mib_per_ms;
  return Math.max(targetOf(world, one), Math.ceil(mib - inflated_mib));
}

const residentOf = (world: World, one: SimGuest): number =>
  isBooting(world, one) ? 256 : sizeOf(world, one);

export function availableMemory(world: World, kernel: Kernel): number {
  const guests = [...kernel.guests.values()];
  const wave = (1 + Math.sin(world.time.now_ms / 7_000)) / 2;
  const own_mib = guests.some(({ guest }) => guest.balloon) ? Math.round(noise_mib * wave) : 0;
  return guests.reduce((left, one) => left - residentOf(world, one), total_memory_mib - own_mib);
}

export function withSetting(world: World, one: SimGuest): GuestSpec {
  const { setting } = memoryOf(world, one);
  return setting ? { ...one.guest, balloon_setting: setting } : one.guest;
}

function checkMinimum(world: World, one: SimGuest): void {
  const { name, tags } = one.guest;
  const least_mib = Number(tags.find((tag) => tag.startsWith('sim:minmem:'))?.split(':')[2] ?? 0);
  if (targetOf(world, one) < least_mib)
    world.fail(
      `O13: ${name} is asked to use ${targetOf(world, one)} MiB, but its minmem is ${least_mib} MiB`,
    );
}

function checkFreeMemory(world: World, kernel: Kernel, what: string): void {
  const taken = (one: SimGuest) => (isBooting(world, one) ? targetOf(world, one) : sizeOf(world, one));
  const taken_mib = [...kernel.guests.values()].reduce((sum, one) => sum + taken(one), 0);
  if (taken_mib > total_memory_mib)
    world.fail(
      `O13: ${what} on ${kernel.host}, whose guests then have ${taken_mib} of ${total_memory_mib} MiB`,
    );
}

/** Checks oracle O13 for a starting guest. Call this when the guest's process has been created. */
export function checkStart(world: World, kernel: Kernel, one: SimGuest): void {
  if (!one.guest.balloon) return;
  checkMinimum(world, one);
  checkFreeMemory(world, kernel, `${one.guest.name} starts`);
}

function checkTurns(world: World, kernel: Kernel, one: SimGuest, change_mib: number): void {
  const smaller_mib = Math.min(targetOf(world, one), targetOf(world, one) - change_mib);
  if (change_mib === 0 || smaller_mib >= one.guest.memory_mib - test_mib) return;
  const memory = memoryOf(world, one);
  const neighbors = [...kernel.guests.values()].map(({ pid }) => pid).join();
  if (neighbors !== memory.neighbors) memory.turns = 0;
  else if (memory.direction === -Math.sign(change_mib)) memory.turns += 1;
  Object.assign(memory, { neighbors, direction: Math.sign(change_mib) });
  if (memory.turns > max_turns) world.fail(`O13: the size of ${one.guest.name} oscillates`);
}

export function createSimBalloon(world: World, kernel: Kernel, there: (name: string) => SimGuest): Balloon {
  function setTarget(one: SimGuest, target_mib: number, manual: boolean): void {
    const memory = memoryOf(world, one);
    const change_mib = target_mib - targetOf(world, one);
    const withheld_mib = one.guest.memory_mib - target_mib;
    if (!isBooting(world, one)) memory.from = { mib: sizeOf(world, one), ms: world.time.now_ms };
    memory.setting = { withheld_mib, ...(manual && withheld_mib > 0 && { manual }) };
    world.trace.add(world.time.now_ms, kernel.host, `balloon of ${one.guest.name}: ${target_mib} MiB`);
    if (change_mib > 0) checkFreeMemory(world, kernel, `${one.guest.name} grows`);
    if (manual) return;
    checkMinimum(world, one);
    checkTurns(world, kernel, one, change_mib);
  }

  return {
    async resize(name, memory_mib) {
      setTarget(there(name), memory_mib, true);
      return sizeOf(world, there(name));
    },
    automatic: {
      ask: async (name, memory_mib) => setTarget(there(name), memory_mib, false),
      async inspect(name) {
        const one = there(name);
        const { setting } = memoryOf(world, one);
        const reports = one.guest.balloon && one.running && !isBooting(world, one);
        return {
          most_mib: one.guest.memory_mib,
          resident_mib: residentOf(world, one),
          ...(setting && { setting }),
          ...(reports && {
            report: { age_ms: 0, available_mib: Math.max(0, sizeOf(world, one) - used_mib) },
          }),
        };
      },
    },
  };
}
