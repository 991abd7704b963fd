/**
 * Guests of this host that shut themselves down, as somebody does who is logged in there: their process ended well, and
 * nobody here had asked for it. What a crash, a kill or a job ended is not among them.
 *
 * Known to this life of the agent only: forgotten, such a guest is started again like any that should run and does not.
 */
import type { ProcessKeeper } from '../../../drivers/process/types.ts';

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
  /** The guest has powered off, and its process, which has stayed, is about to be killed. */
  poweredOff(uuid: string): void;
  exited(exit: Exit): void;
  /**
   * Before guests are listed; what it returns is told the uuids of those that were. What was known of them before is over, but not
   * an end that came meanwhile: the list may be older than that. `lingering` are the listed guests that have powered off.
   */
  look(): (running: ReadonlySet<string>, lingering?: readonly EndedGuest[]) => readonly EndedGuest[];
}

const guest_prefix = 'guest/';
/** QEMU ends as well on a signal as on its guest's wish, but says so. */
const by_signal = /terminating on signal/;

export function createEndedGuests(): EndedGuests {
  const asked = new Set<string>();
  const powered_off = new Set<string>();
  const ended = new Map<string, EndedGuest>();
  const watchers = new Map<string, (powered_off: boolean) => void>();
  return {
    watch(uuid, onEnd) {
      watchers.set(uuid, onEnd);
      return () => void watchers.delete(uuid);
    },
    stopping: (uuid) => void asked.add(uuid),
    poweredOff: (uuid) => void powered_off.add(uuid),
    exited({ name, tag, code, log_tail }) {
      if (!name.startsWith(guest_prefix)) return;
      const [uuid = '', epoch] = tag.split(':');
      const is_clean = powered_off.delete(uuid) || (code === 0 && !by_signal.test(log_tail));
      const by_itself = !asked.delete(uuid) && is_clean;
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
