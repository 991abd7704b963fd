/**
 * Compares the NICs of running guests with the host, and restores what another program has undone. It needs
 * neither the replicated state nor a lease, because it only puts back what this host had already set up.
 */
import type { FilteredNics, KnownNic } from '../filter/filtered-nics.ts';
import { host_network } from '../namespace.ts';
import type { NetworkProblems } from '../problems.ts';
import { tapName } from '../tap.ts';
import type { Fault } from '../types.ts';
import { Listing } from './listing.ts';
import { Rotation } from './rotation.ts';

/**
 * Each restoration mostly waits for the kernel, but starting hundreds of programs at once would stall the
 * agent.
 */
const parallel = 16;
const filters_per_round = 3;
/** After so many failures with the same faults, the next attempt waits. */
const prompt_attempts = 3;
const retry_ms = 15_000;
/** A NIC that is restored this often without a quiet minute has an opponent. */
const most_restorations = 5;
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
  /** By the name of the tap. */
  readonly #histories = new Map<string, History>();

  constructor(nics: FilteredNics, problems: NetworkProblems) {
    this.#nics = nics;
    this.#problems = problems;
  }

  /**
   * Rejects if a NIC could not be inspected, after it has dealt with all others.
   * @param running lists the UUIDs of the NICs whose guests have a process now. It is called only if
   * something is wrong.
   */
  async restore(running: () => Promise<ReadonlySet<string>>): Promise<void> {
    const taps = new Set(this.#nics.list().map(({ nic }) => tapName(nic.uuid)));
    for (const tap of this.#histories.keys()) if (!taps.has(tap)) this.#histories.delete(tap);
    // The NICs are chosen before the host is read, so a NIC that is still unchanged later was complete in the
    // listing.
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
    if (count < most_restorations)
      this.#problems.restored(`restored NIC ${nic.index}: ${text}`, instance_name);
    else
      this.#problems.notice(`another program keeps changing NIC ${nic.index} of ${instance_name}: ${text}`);
  }
}
