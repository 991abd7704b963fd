/**
 * Checks the NICs of running guests against the host's network configuration, and restores what another
 * program has removed or changed. It needs neither the replicated state nor contact with the leader, because
 * it only restores what this host had already set up.
 */
import type { FilteredNics, KnownNic } from '../filter/filtered-nics.ts';
import { host_network } from '../namespace.ts';
import type { NetworkProblems } from '../problems.ts';
import { tapName } from '../tap.ts';
import type { Fault } from '../types.ts';
import { Listing } from './listing.ts';
import { Rotation } from './rotation.ts';

/**
 * How many NICs are restored at a time. Each restoration mostly waits for the kernel, but starting hundreds
 * of programs at once would stall the agent.
 */
const parallel = 16;
const filters_per_round = 3;
/** After this many failed attempts with the same faults, further attempts are made only every `retry_ms`. */
const prompt_attempts = 3;
const retry_ms = 15_000;
/**
 * If a NIC is restored this many times without a pause of `quiet_ms`, another program is reported as
 * interfering with it.
 */
const max_restorations = 5;
const quiet_ms = 60_000;

interface History {
  failure?: { readonly faults: string; readonly count: number; readonly at_ms: number };
  restored?: { readonly count: number; readonly at_ms: number };
}

const textOf = (faults: readonly Fault[]): string => faults.map(({ text }) => text).join('; ');

export class NicWatch {
  readonly #nics: FilteredNics;
  readonly #problems: NetworkProblems;
  readonly #rotation = new Rotation(filters_per_round);
  /** The history of each NIC, keyed by the name of the tap. */
  readonly #histories = new Map<string, History>();

  constructor(nics: FilteredNics, problems: NetworkProblems) {
    this.#nics = nics;
    this.#problems = problems;
  }

  /**
   * Checks and restores all NICs. If a NIC could not be inspected, it rejects after it has dealt with all
   * others.
   * @param running Lists the UUIDs of the NICs whose guests have a process now. It is called only if a fault
   * was found.
   */
  async restore(running: () => Promise<ReadonlySet<string>>): Promise<void> {
    const taps = new Set(this.#nics.list().map(({ nic }) => tapName(nic.uuid)));
    for (const tap of this.#histories.keys()) if (!taps.has(tap)) this.#histories.delete(tap);
    // Choose the NICs before the host is read. A NIC that has not changed when it is inspected was then fully
    // set up at the time of the listing.
    const settled = this.#nics.settled();
    const due = this.#rotation.due(settled.filter(({ applied }) => applied !== null));
    const host = new Listing(host_network);
    const waiting = settled.values();
    const errors: unknown[] = [];
    const work = async (): Promise<void> => {
      for (const known of waiting)
        await this.#nics
          .inspect(known, host, due.has(known), async (faults) => {
            const is_running = faults.length > 0 && (await host.once('running', running)).has(known.nic.uuid);
            await this.#repair(known, is_running ? faults : []);
          })
          .catch((error: unknown) => errors.push(error));
    };
    await Promise.all(Array.from({ length: parallel }, work));
    if (errors.length > 0) throw errors[0];
  }

  async #repair(known: KnownNic, faults: readonly Fault[]): Promise<void> {
    const tap = tapName(known.nic.uuid);
    if (faults.length === 0) {
      delete this.#histories.get(tap)?.failure;
      return this.#problems.setBroken(tap, null);
    }
    const history = this.#histories.get(tap) ?? {};
    this.#histories.set(tap, history);
    const about = { instance: known.instance_name, nic: known.nic.index };
    const all = textOf(faults);
    const { count = 0, at_ms = 0 } = history.failure?.faults === all ? history.failure : {};
    if (count >= prompt_attempts && performance.now() < at_ms + retry_ms) return;
    try {
      for (const { restore } of faults) await restore?.();
    } catch (error) {
      history.failure = { faults: all, count: count + 1, at_ms: performance.now() };
      const reason = `${all}, and restoring that failed: ${(error as Error).message}`;
      return this.#problems.setBroken(tap, { ...about, reason });
    }
    delete history.failure;
    const lasting = faults.filter(({ restore }) => restore === undefined);
    this.#problems.setBroken(tap, lasting.length === 0 ? null : { ...about, reason: textOf(lasting) });
    const restored = faults.filter(({ restore }) => restore !== undefined);
    if (restored.length > 0) this.#announce(known, history, textOf(restored));
  }

  #announce({ instance_name, nic }: KnownNic, history: History, text: string): void {
    const now_ms = performance.now();
    const count = history.restored && now_ms < history.restored.at_ms + quiet_ms ? history.restored.count : 0;
    history.restored = { count: count + 1, at_ms: now_ms };
    if (count < max_restorations)
      this.#problems.restored(`restored NIC ${nic.index}: ${text}`, instance_name);
    else
      this.#problems.notice(`another program keeps changing NIC ${nic.index} of ${instance_name}: ${text}`);
  }
}
