/**
 * The interface through which the rest of the agent uses automatic ballooning. Ballooning works in rounds,
 * each of which measures memory and adjusts the sizes of the guests. It does nothing if the ballooning policy
 * is off and no guest is shrunk. It stores nothing on disk: the hypervisor driver keeps each guest's balloon
 * target, and a restarted agent tests the balloons again.
 */
import { fillBeParams } from '../../../config/params.ts';
import { featureOf } from '../../../drivers/hypervisor/features.ts';
import type { GuestSpec, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { balloonPolicy } from '../../../ops/planning/ballooning.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { sleep } from '../../../runtime/sleep.ts';
import { type Request, spareOf } from './decide.ts';
import { Rounds, type RoundsDeps } from './rounds.ts';
import { watchShrinking } from './shrink-watch.ts';

const round_interval_ms = 2_000;
const poll_ms = 500;
/**
 * How long a starting guest waits for memory while the other guests free none. This is long enough for a
 * previously started guest to boot and load its balloon driver.
 */
const admit_timeout_ms = 180_000;
const follow_timeout_ms = 60_000;
const max_waiting = 1_000;
/** A measurement older than this is not reported, so that placement falls back to `maxmem`. */
const max_survey_age_ms = 30_000;

type Named = Pick<GuestSpec, 'uuid' | 'name'>;
type Report = Pick<LiveNode, 'guests' | 'ballooning'>;

class NoMemory extends Error {}

export class HostMemory {
  readonly #deps: RoundsDeps;
  readonly #rounds: Rounds;
  /** The guests that are waiting for memory, in the order in which they get it. */
  readonly #queue = new Set<object>();
  #next_round_ms = 0;

  constructor(deps: RoundsDeps) {
    this.#deps = deps;
    this.#rounds = new Rounds(deps);
  }

  get #is_on(): boolean {
    return balloonPolicy(this.#deps.state, this.#deps.node_uuid) !== null;
  }

  #pause(): Promise<void> {
    return sleep(this.#deps.env, poll_ms);
  }

  /**
   * Call it with the guests of each node report. It starts a ballooning round if one is due, and adds the
   * results of the last round to the report.
   */
  report(guests: LiveNode['guests']): Report {
    const { env } = this.#deps;
    const { last, is_busy } = this.#rounds;
    const is_needed = this.#is_on || guests.some((guest) => this.#mayBeShrunk(guest));
    if (is_needed && !is_busy && this.#queue.size === 0 && env.now_ms() >= this.#next_round_ms) {
      this.#next_round_ms = env.now_ms() + round_interval_ms;
      this.#rounds
        .run(null)
        .catch((error: Error) => env.log('warn', 'ballooning failed', { error: error.message }));
    }
    if (!this.#is_on || last === null || env.now_ms() - last.at_ms > max_survey_age_ms) return { guests };
    const known = new Map(last.guests.map((guest) => [`${guest.uuid}:${guest.epoch}`, guest]));
    const withheld_mib = last.guests.reduce(
      (sum, { most_mib, size_mib }) => sum + most_mib - (size_mib || most_mib),
      0,
    );
    return {
      ballooning: { capacity_mib: last.capacity_mib, spare_mib: spareOf(last), withheld_mib },
      guests: guests.map((guest) => {
        const found = known.get(`${guest.uuid}:${guest.epoch}`);
        return found ? { ...guest, balloon: { state: found.state, target_mib: found.target_mib } } : guest;
      }),
    };
  }

  /**
   * Returns whether the guest may currently be below its maximum. Such a guest gets its memory back even
   * after the policy was switched off.
   */
  #mayBeShrunk({ uuid, epoch, memory_mib }: LiveNode['guests'][number]): boolean {
    const { state } = this.#deps;
    const found = this.#rounds.last?.guests.find((guest) => guest.uuid === uuid && guest.epoch === epoch);
    if (found) return !found.is_pinned && found.target_mib < found.most_mib;
    const [cluster, instance] = [state.get('cluster', 'cluster'), state.get('instances', uuid)];
    return !!cluster && !!instance && memory_mib > 0 && memory_mib < fillBeParams(cluster, instance).maxmem;
  }

  /**
   * Returns the MiB that an additional guest could get if the others were shrunk to their minimum. Returns
   * null if the policy is off.
   */
  async obtainable(): Promise<number | null> {
    if (!this.#is_on) return null;
    // Request an infinite amount, so that the round only measures and changes nothing.
    const all = Number.POSITIVE_INFINITY;
    const asked = { uuid: '', name: '', least_mib: all, most_mib: all, since_ms: 0 };
    return Math.max(0, Math.floor((await this.#rounds.run(asked)).reachable_mib));
  }

  /**
   * Frees memory for a guest, and reserves it for that guest while `use` runs. If the policy is off, `use`
   * runs at once.
   * @param use Receives a size within the requested range, which was measured to be free.
   */
  async withMemory<T>(
    guest: Named,
    request: Request,
    signal: AbortSignal | undefined,
    use: (granted_mib: number) => Promise<T>,
  ): Promise<T> {
    if (!this.#is_on) return await use(request.most_mib);
    if (this.#queue.size >= max_waiting)
      throw new Error('too many instances are waiting for memory on this node');
    const place = {};
    this.#queue.add(place);
    const granted_mib = await this.#await(place, guest, request, signal).finally(() =>
      this.#queue.delete(place),
    );
    try {
      return await use(granted_mib);
    } finally {
      this.#rounds.release(guest.uuid);
    }
  }

  async #await(
    place: object,
    { uuid, name }: Named,
    request: Request,
    signal?: AbortSignal,
  ): Promise<number> {
    const { env } = this.#deps;
    let since_ms: number | null = null;
    const hasStalled = watchShrinking(() => env.now_ms(), admit_timeout_ms);
    for (; ; await this.#pause()) {
      if (signal?.aborted) throw new Error(`${name} was canceled while it waited for memory`);
      if (!this.#is_on)
        throw new Error(`ballooning was switched off while ${name} waited for memory; try again`);
      if (this.#queue.values().next().value !== place) continue;
      since_ms ??= env.now_ms();
      const { granted_mib, reachable_mib } = await this.#rounds.run({ ...request, uuid, name, since_ms });
      if (granted_mib !== null) return granted_mib;
      const needs = `${name} needs ${request.least_mib} MiB of memory`;
      if (reachable_mib < request.least_mib)
        throw new NoMemory(
          `${needs}, but ballooning can free only ${Math.max(0, Math.floor(reachable_mib))} MiB on this node`,
        );
      if (hasStalled(this.#rounds.last?.guests.reduce((sum, { size_mib }) => sum + size_mib, 0) ?? 0))
        throw new NoMemory(
          `${needs}, but the other guests did not free it within ${admit_timeout_ms / 1000} s; see skein instance list -o +balloon`,
        );
    }
  }

  /** Runs `launch` once the guest's memory is free, with a balloon target if it cannot have all of it. */
  async launch<T>(
    driver: HypervisorDriver,
    guest: GuestSpec,
    least_mib: number,
    signal: AbortSignal | undefined,
    launch: (guest: GuestSpec) => Promise<T>,
  ): Promise<T> {
    // Do not wait for memory if the guest uses huge pages, which come from their own pool, or if it is
    // already running because the step is being repeated.
    if (
      !this.#is_on ||
      guest.hvparams['mem_path'] ||
      (await driver.list()).some(({ uuid }) => uuid === guest.uuid)
    )
      return await launch(guest);
    const { name, memory_mib, balloon_setting } = guest;
    const can_shrink = guest.balloon && driver.balloon?.automatic && least_mib < memory_mib;
    const most_mib = memory_mib - (can_shrink ? (balloon_setting?.withheld_mib ?? 0) : 0);
    const request = { least_mib: can_shrink ? Math.min(least_mib, most_mib) : most_mib, most_mib };
    return await this.withMemory(guest, request, signal, async (to_mib) => {
      if (to_mib === most_mib) return await launch(guest);
      const result = await launch({ ...guest, balloon_setting: { withheld_mib: memory_mib - to_mib } });
      this.#rounds.announce([
        { name, from_mib: most_mib, to_mib, why: 'the node has no more memory for it' },
      ]);
      return result;
    });
  }

  /**
   * Frees memory for a running guest whose maximum is being raised, and then calls `plug`.
   * @param plug Receives the reason if the memory could not be freed, and otherwise null.
   */
  async enlarge<T>(
    driver: HypervisorDriver,
    guest: Named,
    total_mib: number,
    signal: AbortSignal,
    plug: (refusal: string | null) => Promise<T>,
  ): Promise<T> {
    const found = this.#is_on ? await driver.balloon?.automatic?.inspect(guest.name) : undefined;
    if (found === undefined || total_mib <= found.most_mib) return await plug(null);
    const mib = total_mib - (found.setting?.withheld_mib ?? 0);
    return await this.withMemory(guest, { least_mib: mib, most_mib: mib }, signal, () => plug(null)).catch(
      (error: unknown) => (error instanceof NoMemory ? plug(error.message) : Promise.reject(error)),
    );
  }

  /**
   * Sets a guest's memory to a size that an administrator has chosen. Setting it to the maximum returns the
   * guest to automatic ballooning. Resolves to the size that the guest has afterwards.
   */
  async resize(
    driver: HypervisorDriver,
    guest: Named,
    memory_mib: number,
    signal: AbortSignal,
  ): Promise<number> {
    const { resize, automatic } = featureOf(driver, 'balloon');
    const set = () => this.#rounds.between(() => resize(guest.name, memory_mib));
    if (!this.#is_on || !automatic) return await set();
    const { most_mib, setting } = await automatic.inspect(guest.name);
    const target_mib = most_mib - (setting?.withheld_mib ?? 0);
    if (memory_mib <= target_mib || memory_mib > most_mib) return await set();
    const request = { least_mib: memory_mib === most_mib ? target_mib : memory_mib, most_mib: memory_mib };
    return await this.withMemory(guest, request, signal, async (granted_mib) => {
      if (granted_mib === memory_mib) return await set();
      await this.#rounds.between(() => automatic.ask(guest.name, granted_mib));
      return granted_mib;
    });
  }

  /**
   * Shrinks a guest that is about to migrate to the size that the target node has granted, and waits until
   * the guest has reached that size.
   */
  async shrinkTo(
    driver: HypervisorDriver,
    guest: Named,
    to_mib: number,
    signal: AbortSignal,
  ): Promise<number> {
    const { env } = this.#deps;
    const { name, uuid } = guest;
    const { automatic } = featureOf(driver, 'balloon');
    await this.#rounds.between(async () => {
      const found = await automatic?.inspect(name);
      const from_mib = (found?.most_mib ?? 0) - (found?.setting?.withheld_mib ?? 0);
      if (from_mib <= to_mib) return;
      await automatic?.ask(name, to_mib);
      this.#rounds.announce([{ name, from_mib, to_mib, why: 'it migrates to a node with less free memory' }]);
    });
    const hasStalled = watchShrinking(() => env.now_ms(), follow_timeout_ms);
    for (; ; await this.#pause()) {
      const size_mib = (await driver.list()).find((one) => one.uuid === uuid)?.memory_mib ?? 0;
      if (size_mib <= to_mib) return size_mib;
      if (signal.aborted || hasStalled(size_mib))
        throw new Error(
          `${name} still has ${size_mib} MiB of memory, but the target node has only ${to_mib} MiB for it`,
        );
    }
  }
}
