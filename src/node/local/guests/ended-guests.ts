/**
 * Guests of this host that shut themselves down, as somebody does who is logged in there: their process ended
 * well, and nobody here had asked for it. What a crash, a kill or a job ended is not among them.
 *
 * It also remembers how every other guest has ended that no job has stopped.
 *
 * Known to this life of the agent only: forgotten, such a guest is started again like any that should run and
 * does not.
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
  /** Somebody here is about to end it, well or not. */
  stopping(uuid: string): void;
  /** Until the answer is called its end is told to `onEnd` alone, and whether it has powered off. */
  watch(uuid: string, onEnd: (powered_off: boolean) => void): () => void;
  /** The guest has powered off or crashed, and its process, which has stayed, is about to be killed. */
  poweredOff(uuid: string, crash?: GuestCrash): void;
  /**
   * Runs the start of a guest. A process that exits meanwhile is a failed start, and not the end of a guest.
   */
  starting<T>(uuid: string, start: () => Promise<T>): Promise<T>;
  /**
   * How guests have ended since their last start.
   * @param lingering the listed guests that have powered off or crashed
   * @param shouldRun the endings of other guests are forgotten
   */
  endings(
    lingering: readonly GuestInfo[],
    shouldRun: (guest: EndedGuest) => boolean,
  ): readonly ReportedEnding[];
  exited(exit: Exit): void;
  /**
   * Before guests are listed; what it returns is told the uuids of those that were. What was known of them
   * before is over, but not an end that came meanwhile: the list may be older than that. `lingering` are the
   * listed guests that have powered off.
   */
  look(): (running: ReadonlySet<string>, lingering?: readonly EndedGuest[]) => readonly EndedGuest[];
}

const guest_prefix = 'guest/';
/** QEMU ends as well on a signal as on its guest's wish, but says so. */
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
      // A step may have killed the process of a guest whose ending is known already.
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
