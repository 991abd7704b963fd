/**
 * The network link between two simulated clusters (sites) that replicate instances to each other. Messages
 * are delayed at random, so they overtake each other.
 */

import {
  CallRefused,
  keyRefused,
  type LinkConnection,
  type LinkKey,
  type LinkService,
  type SiteLinkDriver,
} from '../../../src/drivers/site-link/types.ts';
import { infoOf, withInfo } from '../../../src/errors/error-info.ts';
import type { Knobs } from '../../kit/knobs.ts';
import type { SimProcess } from '../host/sim-process.ts';
import type { VirtualTime } from '../virtual-time.ts';

/** A caller gives its connection up after this long without an answer. */
const silence_ms = 10_000;

export const addressOf = (site: string, host: string): string => `${host}.${site}:1823`;

const copyOf = (value: unknown): unknown => JSON.parse(JSON.stringify(value ?? null));

interface End {
  readonly site: string;
  readonly proc: SimProcess;
}

interface Listener extends End {
  readonly service: LinkService;
}

export class SiteLink {
  /** The sites whose outgoing messages are lost. */
  readonly muted = new Set<string>();
  /** The share of messages that may arrive after their sender has given up. */
  late_share = 0;
  least_delay_ms = 25;
  readonly #listeners = new Map<string, Listener>();
  readonly #time: VirtualTime;
  readonly #knobs: Knobs;

  constructor(time: VirtualTime, knobs: Knobs) {
    this.#time = time;
    this.#knobs = knobs;
  }

  heal(): void {
    this.muted.clear();
    this.late_share = 0;
    this.least_delay_ms = 25;
  }

  driver(site: string, host: string, proc: SimProcess): SiteLinkDriver {
    const own = addressOf(site, host);
    return {
      listen: async (service) => {
        this.#listeners.set(own, { site, proc, service });
        return { close: () => void this.#listeners.delete(own) };
      },
      connect: (address, key) => this.#connect({ site, proc }, this.#listeners.get(address), key),
    };
  }

  #send(from: End, to: End, arrive: () => void): void {
    if (from.proc.ended || this.muted.has(from.site)) return;
    const more_ms = this.#knobs.range(0, this.#knobs.chance(this.late_share) ? 3 * silence_ms : 5);
    this.#time.after(this.least_delay_ms + more_ms, () => to.proc.deliver(arrive));
  }

  #roundTrip<T>(
    from: End,
    to: Listener | undefined,
    serve: (service: LinkService) => Promise<T>,
  ): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      from.proc.after(silence_ms, () => reject(new Error('the other side is silent')));
      if (to === undefined) return;
      this.#send(from, to, () => {
        serve(to.service).then(
          (result) => this.#send(to, from, () => resolve(result)),
          (error: Error) =>
            this.#send(to, from, () => reject(withInfo(new CallRefused(error.message), infoOf(error)))),
        );
      });
    });
  }

  async #connect(from: End, to: Listener | undefined, key: LinkKey): Promise<LinkConnection> {
    const keys = await this.#roundTrip(from, to, async (service) => service.keys());
    if (!keys.some(({ secret, server }) => secret === key.secret && server === key.server))
      throw keyRefused();
    let is_open = true;
    return {
      call: (name, params) =>
        this.#roundTrip(from, to, (service) => service.answer(key, name, copyOf(params)).then(copyOf)),
      isOpen: () => is_open && !to!.proc.ended,
      close() {
        is_open = false;
      },
    };
  }
}
