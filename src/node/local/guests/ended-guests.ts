/**
 * Tracks the guests of this host that have shut themselves down, for example because a user powered them off
 * from inside. In that case the process exits cleanly, and Skein has not asked it to stop. Guests that
 * crashed, were killed or were stopped by a job do not count as shut down.
 *
 * It also records the cause of every other guest exit that no job has requested.
 *
 * This information is kept only in memory. After a restart of the agent, such a guest is started again like
 * any other guest that should be running but is not.
 */
import type { GuestCrash, GuestInfo } from '../../../drivers/hypervisor/types.ts';
import type { ProcessKeeper } from '../../../drivers/process/types.ts';
import type { GuestEnding, ReportedEnding } from '../../../ops/guest-endings.ts';

export type Exit = Parameters<Parameters<ProcessKeeper['onExit']>[0]>[0];

export interface EndedGuest {
  readonly uuid: string;
  readonly epoch: number;
}

export interface EndedGuests {
  /**
   * Call it before this node stops or kills the guest, so that the exit does not count as a shutdown by the
   * guest itself.
   */
  stopping(uuid: string): void;
  /**
   * Reports the guest's exit only to `onEnd`, until the returned function is called. `powered_off` is true if
   * the guest shut itself down.
   */
  watch(uuid: string, onEnd: (powered_off: boolean) => void): () => void;
  /**
   * Call it before killing the remaining process of a guest that has powered off or crashed, so that the real
   * cause is recorded.
   */
  poweredOff(uuid: string, crash?: GuestCrash): void;
  /**
   * Runs `start`, which starts the guest. If the process exits during that time, this counts as a failed
   * start and is not recorded as a guest exit.
   */
  starting<T>(uuid: string, start: () => Promise<T>): Promise<T>;
  /**
   * Returns how guests have ended since they were last started.
   * @param lingering The guests that have powered off or crashed, but whose process is still listed.
   * @param shouldRun The records of guests for which it returns false are dropped.
   */
  endings(
    lingering: readonly GuestInfo[],
    shouldRun: (guest: EndedGuest) => boolean,
  ): readonly ReportedEnding[];
  exited(exit: Exit): void;
  /**
   * Call it before listing the guests, and then call the returned function with the UUIDs of the listed
   * guests. That function returns the guests that have shut themselves down. It drops earlier shutdown
   * records of the listed guests, but keeps any shutdown that happened during the listing, because the list
   * may be older than that. `lingering` are the listed guests that have powered off.
   */
  look(): (running: ReadonlySet<string>, lingering?: readonly EndedGuest[]) => readonly EndedGuest[];
}

const guest_prefix = 'guest/';
/**
 * QEMU exits with code 0 both after a signal and after the guest powers off. Only this log message tells the
 * two apart.
 */
const by_signal = /terminating on signal (\d+)/;
const caught_signals: Readonly<Record<string, string>> = { 1: 'SIGHUP', 2: 'SIGINT', 15: 'SIGTERM' };

function endingOf({ code, signal, log_tail, killer }: Exit): GuestEnding | null {
  if (killer !== undefined) return { cause: killer === 'oom' ? 'out-of-memory' : 'fencing' };
  if (signal !== null) return { cause: 'signal', signal };
  if (code !== 0) return code === null ? null : { cause: 'exit', code };
  const caught = by_signal.exec(log_tail)?.[1];
  return caught ? { cause: 'signal', signal: caught_signals[caught] ?? caught } : { cause: 'power-off' };
}

export function createEndedGuests(): EndedGuests {
  const asked = new Set<string>();
  const powered_off = new Map<string, GuestEnding>();
  const starting = new Set<string>();
  const endings = new Map<string, ReportedEnding>();
  const ended = new Map<string, EndedGuest>();
  const watchers = new Map<string, (powered_off: boolean) => void>();
  return {
    watch(uuid, onEnd) {
      watchers.set(uuid, onEnd);
      return () => void watchers.delete(uuid);
    },
    stopping: (uuid) => void asked.add(uuid),
    poweredOff: (uuid, crash) => void powered_off.set(uuid, { cause: crash ?? 'power-off' }),
    async starting(uuid, start) {
      const before = endings.get(uuid);
      starting.add(uuid);
      const result = await start().finally(() => starting.delete(uuid));
      if (endings.get(uuid) === before) endings.delete(uuid);
      return result;
    },
    endings(lingering, shouldRun) {
      for (const { uuid, epoch, crash } of lingering)
        if (!asked.has(uuid)) endings.set(uuid, { uuid, epoch, cause: crash ?? 'power-off' });
      for (const ending of endings.values()) if (!shouldRun(ending)) endings.delete(ending.uuid);
      return [...endings.values()];
    },
    exited(exit) {
      const { name, tag } = exit;
      if (!name.startsWith(guest_prefix)) return;
      const [uuid = '', epoch] = tag.split(':');
      const ending = powered_off.get(uuid) ?? endingOf(exit);
      powered_off.delete(uuid);
      const was_asked = asked.delete(uuid);
      const by_itself = !was_asked && ending?.cause === 'power-off';
      // An exit by `fencing` does not replace a cause that is already recorded, because a job step may merely
      // have killed the remaining process of a guest that had already ended.
      const is_news = !starting.has(uuid) && !(ending?.cause === 'fencing' && endings.has(uuid));
      if (was_asked || watchers.has(uuid)) endings.delete(uuid);
      else if (ending && is_news) endings.set(uuid, { uuid, epoch: Number(epoch), ...ending });
      watchers.get(uuid)?.(by_itself);
      if (by_itself && !watchers.has(uuid)) ended.set(uuid, { uuid, epoch: Number(epoch) });
      else ended.delete(uuid);
    },
    look() {
      const before = new Map(ended);
      return (running, lingering = []) => {
        for (const uuid of running) if (ended.get(uuid) === before.get(uuid)) ended.delete(uuid);
        return [
          ...[...ended.values()].filter(({ uuid }) => !running.has(uuid)),
          ...lingering.flatMap(({ uuid, epoch }) => (asked.has(uuid) ? [] : { uuid, epoch })),
        ];
      };
    },
  };
}
