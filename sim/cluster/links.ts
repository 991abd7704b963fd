/**
 * The network between the simulated hosts. It tracks links that are cut in one direction, and frozen
 * processes, which read nothing. The two are tracked separately, because healing a cut must not wake a frozen
 * host's connections.
 */
import type { MeshNetwork } from '../../src/mesh/mesh-types.ts';
import { createMemoryNetwork, type MemoryNetwork } from '../../src/mesh/testing/memory-mesh.ts';
import type { Knobs } from '../kit/knobs.ts';
import type { VirtualTime } from './virtual-time.ts';

/** The one-way network delay, in milliseconds of true time. */
export interface Delays {
  readonly least_ms: number;
  /** The mean of the random delay that is added to `least_ms`. */
  readonly mean_ms: number;
}

export class Links {
  readonly network: MemoryNetwork;
  #delays: Delays;
  readonly #peers: string[] = [];
  /**
   * The number of active cuts, by sender and then by receiver. It is looked up for all pairs several times a
   * second.
   */
  readonly #cut = new Map<string, Map<string, number>>();
  readonly #frozen = new Set<string>();
  readonly #unplugged = { primary: new Set<string>(), secondary: new Set<string>() };
  readonly #time: VirtualTime;
  #changed_ms = Number.NEGATIVE_INFINITY;

  constructor(time: VirtualTime, knobs: Knobs, delays: Delays) {
    this.#time = time;
    this.#delays = delays;
    this.network = createMemoryNetwork(
      {
        now_ms: () => time.now_ms,
        after: (delay_ms, fn) => time.after(delay_ms, fn),
        random: knobs.random,
        log: () => undefined,
      },
      () => this.#delays.least_ms + knobs.exponential(this.#delays.mean_ms),
      (from, to) => !this.isCut(from, to),
    );
  }

  add(peer: string): void {
    this.#peers.push(peer);
  }

  /** Sets the delays between all hosts. */
  setDelays(delays: Delays): void {
    this.#delays = delays;
    this.#changed_ms = this.#time.now_ms;
  }

  /**
   * Returns whether the two hosts are connected on the primary network with a round trip within
   * `round_trip_ms`, and no link was healed or changed in the last `for_ms`.
   */
  wasSound(a: string, b: string, for_ms: number, round_trip_ms: number): boolean {
    const is_fast = 2 * (this.#delays.least_ms + 5 * this.#delays.mean_ms) <= round_trip_ms;
    return is_fast && this.#time.now_ms - this.#changed_ms > for_ms && this.works(a, b, 'primary');
  }

  /** The mean of the random part of the delay. */
  get mean_ms(): number {
    return this.#delays.mean_ms;
  }

  get has_cuts(): boolean {
    return this.#cut.size > 0 || (this.hasFailed('primary') && this.hasFailed('secondary'));
  }

  /** Whether any host has lost that network. */
  hasFailed(network: MeshNetwork): boolean {
    return this.#unplugged[network].size > 0;
  }

  /**
   * Returns whether the two hosts reach each other in both directions on `network`, or on either network if
   * none is given.
   */
  works(a: string, b: string, network?: MeshNetwork): boolean {
    const isPlugged = (one: MeshNetwork): boolean =>
      !this.#unplugged[one].has(a) && !this.#unplugged[one].has(b);
    const is_plugged = network ? isPlugged(network) : isPlugged('primary') || isPlugged('secondary');
    return is_plugged && !this.isCut(a, b) && !this.isCut(b, a);
  }

  setUnplugged(peer: string, network: MeshNetwork, is_unplugged: boolean): void {
    this.#changed_ms = this.#time.now_ms;
    if (is_unplugged) this.#unplugged[network].add(peer);
    else this.#unplugged[network].delete(peer);
    this.network.setUnplugged(peer, network, is_unplugged);
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.get(from)?.has(to) === true;
  }

  /** Cuts overlap: each is undone by one {@link heal}. */
  cut(from: string, to: string): void {
    const cut = this.#cut.get(from) ?? new Map<string, number>();
    this.#cut.set(from, cut.set(to, (cut.get(to) ?? 0) + 1));
    this.#apply(from, to);
  }

  heal(from: string, to: string): void {
    this.#changed_ms = this.#time.now_ms;
    const cut = this.#cut.get(from);
    const left = (cut?.get(to) ?? 0) - 1;
    if (left > 0) cut?.set(to, left);
    else cut?.delete(to);
    if (cut?.size === 0) this.#cut.delete(from);
    this.#apply(from, to);
  }

  healAll(): void {
    for (const network of ['primary', 'secondary'] as const)
      for (const peer of [...this.#unplugged[network]]) this.setUnplugged(peer, network, false);
    const pairs = [...this.#cut].flatMap(([from, cut]) => [...cut.keys()].map((to) => [from, to] as const));
    this.#cut.clear();
    this.#changed_ms = this.#time.now_ms;
    for (const [from, to] of pairs) this.#apply(from, to);
  }

  /** Marks a peer as frozen or thawed. A frozen process receives nothing. */
  setFrozen(peer: string, frozen: boolean): void {
    if (this.#frozen.has(peer) === frozen) return;
    if (frozen) this.#frozen.add(peer);
    else this.#frozen.delete(peer);
    for (const from of this.#peers) if (from !== peer) this.#apply(from, peer);
  }

  #blocked(from: string, to: string): boolean {
    return this.isCut(from, to) || this.#frozen.has(to);
  }

  #apply(from: string, to: string): void {
    this.network.heal(from, to);
    if (this.#blocked(from, to)) this.network.cut(from, to, 'a-to-b');
    if (this.#blocked(to, from)) this.network.cut(from, to, 'b-to-a');
  }
}
