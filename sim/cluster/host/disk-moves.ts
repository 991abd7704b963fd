/**
 * Moves the disks of a simulated guest, in the phases of docs/internals/live-conversion.md. Conversions to
 * another template are not simulated.
 */
import type { DiskMoves } from '../../../src/drivers/hypervisor/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import type { Control } from './hypervisor.ts';
import type { SimGuest } from './kernel.ts';

const timeout_ms = 60_000;
const poll_ms = 20;

export function createSimDiskMoves({
  world,
  kernel,
  knobs,
  proc,
  turns,
  there,
  monitor,
}: Control): DiskMoves {
  const command = (guest: SimGuest, act: () => void): Promise<void> =>
    monitor(guest, timeout_ms, () => {
      kernel.writeDisks(guest);
      act();
      kernel.writeDisks(guest);
    });

  /** A pause waits for the guest's writes. If the agent dies meanwhile, the guest stays paused. */
  const whilePaused = (guest: SimGuest, act: () => void): Promise<void> =>
    turns.take(guest.guest.name, async () => {
      const was_running = guest.monitor === 'running';
      await command(guest, () => {
        if (was_running) guest.monitor = 'stopped';
      });
      try {
        for (let waited_ms = 0; world.mirrors.stalls(guest) && !guest.gone; waited_ms += poll_ms) {
          if (waited_ms > timeout_ms) throw new DriverError('timeout', 'the guest does not pause');
          await proc.sleep(poll_ms);
        }
        await command(guest, act);
      } finally {
        await command(guest, () => {
          if (was_running && !world.mirrors.errorsOf(guest).paused_by_disks) guest.monitor = 'running';
        });
      }
    });

  function isReady(guest: SimGuest): boolean {
    const sending = world.mirrors.moveStates(guest);
    if (guest.move === undefined || sending.includes('stopped'))
      throw new DriverError('failed', `the disks of ${guest.guest.name} are no longer being copied`);
    return world.time.now_ms >= guest.move.ready_ms && !sending.includes('copying');
  }

  return {
    async problem(name, _disks, moving) {
      if (moving === undefined) return 'conversions are not simulated';
      return there(name).move ? 'an earlier move has not been cleaned up yet' : null;
    },
    async begin(name, volumes) {
      const guest = there(name);
      await command(guest, () => {
        if (guest.move) return;
        guest.move = { volumes, ready_ms: world.time.now_ms + knobs.range(100, 3_000), is_joined: false };
        world.mirrors.beginMove(kernel, guest, volumes);
      });
    },
    progress: (name) =>
      proc.answer(2, () => ({ done_bytes: 0, total_bytes: 1, ready: isReady(there(name)) })),
    async join(name) {
      const guest = there(name);
      await whilePaused(guest, () => {
        if (!isReady(guest)) throw new DriverError('failed', 'the copy is not complete');
        for (const [old, { uuid }] of guest.move!.volumes) {
          world.mirrors.moved.copied(old, uuid);
          world.data.copy(kernel.host, old, uuid);
        }
        guest.move!.is_joined = true;
      });
    },
    async settle(name, uuids, keep) {
      const guest = [...kernel.guests.values()].find((each) => each.guest.name === name);
      const move = guest?.move;
      if (!guest || !move || ![...move.volumes.values()].some(({ uuid }) => uuids.includes(uuid)))
        return false;
      await (keep === 'new' ? whilePaused : command)(guest, () => {
        if (guest.move !== move) return;
        guest.move = undefined;
        world.mirrors.endMove(guest, keep);
        if (keep === 'old') return;
        if (!move.is_joined) world.fail(`O2: ${name} settles on an incomplete copy`);
        const disks = guest.guest.disks.map((disk) => ({ ...disk, ...move.volumes.get(disk.uuid) }));
        guest.guest = { ...guest.guest, disks };
      });
      return true;
    },
  };
}
