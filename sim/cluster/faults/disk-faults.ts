/**
 * Faults of a host's storage: the disk of its Raft log, the state image (its saved copy of the cluster state)
 * and the step journal (its record of executed job steps).
 *
 * In each run, at most one host has its data damaged or gets I/O errors. It is never a host that the voters
 * need for a majority (if the other nodes are drained, there is only one voter). Every committed entry
 * therefore has an intact copy, and the remaining voters are a majority (docs/internals/consensus.md).
 */

import type { SimHost } from '../host/sim-host.ts';
import type { FaultScene } from './fault-scene.ts';

const max_free_bytes = 64 * 1024;
/**
 * The longest time of I/O errors. A run fails if an agent reports a fatal error five times in a row, 10 s
 * apart, so such errors are injected only once per run.
 */
const max_errors_ms = 30_000;
const stores = ['image', 'journal'] as const;

export class DiskFaults {
  readonly #scene: FaultScene;
  #damaged: SimHost | null = null;
  #errors_done = false;

  constructor(scene: FaultScene) {
    this.#scene = scene;
  }

  /** The only host whose storage may be damaged in this run, or null if none has been chosen yet. */
  get damaged(): SimHost | null {
    return this.#damaged;
  }

  /** Makes the disk of the host's Raft log full for a while. */
  full({ name }: SimHost): void {
    const { acts, knobs, cluster } = this.#scene;
    const bytes = knobs.maybe(0.5, () => knobs.integer(1, max_free_bytes), 0);
    acts.perform({ do: 'disk-room', host: name, bytes });
    this.#scene.later(this.#scene.duration(), { do: 'disk-room', host: name, bytes: null });
    cluster.marks.hit('fault: disk full');
  }

  /** Makes every operation on the device of the host's Raft log fail for a while. */
  errors(host: SimHost): void {
    const { acts, knobs, cluster } = this.#scene;
    if (this.#errors_done || !this.#mayDamage(host)) return;
    this.#errors_done = true;
    const { name } = host;
    acts.perform({ do: 'disk-errors', host: name, on: true });
    this.#scene.later(knobs.integer(100, max_errors_ms), { do: 'disk-errors', host: name, on: false });
    cluster.marks.hit('fault: disk errors');
  }

  /**
   * Flips a bit in the host's Raft log. The agent is killed soon afterwards, so that it reopens the log and
   * finds the damage before the host can become the only voter.
   */
  rot(host: SimHost): void {
    const { acts, knobs, cluster } = this.#scene;
    if (!this.#mayDamage(host)) return;
    if (!acts.perform({ do: 'disk-rot', host: host.name, at: knobs.random() })) return;
    this.#scene.later(knobs.integer(0, 20_000), { do: 'kill-agent', host: host.name });
    cluster.marks.hit('fault: bit turned over');
  }

  /** Makes reads and writes of the state image or the step journal fail for a while. */
  storeErrors(host: SimHost): void {
    const { acts, knobs, cluster } = this.#scene;
    const store = knobs.pick(stores);
    const ms = knobs.integer(100, max_errors_ms);
    if (this.#errors_done || !this.#mayDamage(host)) return;
    this.#errors_done = true;
    acts.perform({ do: 'store-fault', host: host.name, store, code: 'EIO' });
    this.#scene.later(ms, { do: 'store-fault', host: host.name, store, code: null });
    cluster.marks.hit('fault: store errors');
  }

  /** Makes the storage of the state image or the step journal full for a while. */
  storeFull({ name }: SimHost): void {
    const { acts, knobs, cluster } = this.#scene;
    const store = knobs.pick(stores);
    acts.perform({ do: 'store-fault', host: name, store, code: 'ENOSPC' });
    const ms = knobs.integer(100, max_errors_ms);
    this.#scene.later(ms, { do: 'store-fault', host: name, store, code: null });
    cluster.marks.hit('fault: store full');
  }

  #mayDamage(host: SimHost): boolean {
    if (!this.#voteWithout(host)) return false;
    this.#damaged ??= host;
    return this.#damaged === host;
  }

  /**
   * Returns whether the voters have a majority without this host. Returns false if there is no leader to ask.
   */
  #voteWithout({ name }: SimHost): boolean {
    const leader = this.#scene.cluster.leader();
    if (leader === null) return false;
    const { state, replica } = leader.member;
    const member = state.list('nodes').find((node) => node.name === name)?.member;
    const { voters, voters_outgoing } = replica.status().configuration;
    return [voters, voters_outgoing].every(
      (ids) => member === undefined || !ids.includes(member) || ids.length > 2,
    );
  }
}
