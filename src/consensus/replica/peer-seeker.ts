/**
 * Fetches committed entries promptly for a member of the Raft group that reaches the leader only through a
 * peer. The Raft core (core/seek.ts) asks peers only once in an election timeout. That is enough to renew the
 * node's lease for high-availability guests, but too slow for reads and jobs.
 */
import type { MemberId, ReplicaEnv } from '../types.ts';

export interface SeekerPorts {
  applied(): number;
  ask(peer: MemberId): void;
}

export class PeerSeeker {
  readonly #env: Pick<ReplicaEnv, 'now_ms' | 'after'>;
  readonly #tick_ms: number;
  readonly #ports: SeekerPorts;
  #peer: MemberId = 0;
  #until_ms = Number.NEGATIVE_INFINITY;
  #awaited = 0;
  #is_timer_set = false;

  constructor(env: Pick<ReplicaEnv, 'now_ms' | 'after'>, tick_ms: number, ports: SeekerPorts) {
    this.#env = env;
    this.#tick_ms = tick_ms;
    this.#ports = ports;
  }

  setPeer(peer: MemberId, duration_ms: number): void {
    this.#peer = peer;
    this.#until_ms = this.#env.now_ms() + duration_ms;
    this.#ask();
  }

  awaitIndex(index: number): void {
    this.#awaited = Math.max(this.#awaited, index);
    this.#ask();
  }

  /**
   * The request is repeated on each tick. The peer learns of a commit later than the leader, and sends
   * nothing until then.
   */
  #ask(): void {
    if (this.#is_timer_set || this.#env.now_ms() >= this.#until_ms) return;
    this.#is_timer_set = true;
    this.#env.after(this.#tick_ms, () => {
      this.#is_timer_set = false;
      if (this.#ports.applied() < this.#awaited) this.#ask();
    });
    this.#ports.ask(this.#peer);
  }
}
