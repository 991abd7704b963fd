/**
 * Chooses which of two connections to another node, one on each network, carries new frames and calls
 * (docs/internals/mesh.md, "Two networks").
 *
 * A connection is judged only by comparison: it has failed if it stays silent while the peer answers on the
 * other one. A stalled or dead peer answers on neither, so it causes no switch. A needless switch loses
 * nothing, because the connection that is left stays open for the calls that it carries.
 */

import { backoffDelay } from '../runtime/backoff.ts';
import type { MeshEnv } from './carrier.ts';
import { mesh_limits } from './limits.ts';
import type { LinkSession } from './link-session.ts';
import type { MeshNetwork } from './mesh-types.ts';

export interface NetworkChoiceParts {
  readonly env: MeshEnv;
  readonly sessionOn: (network: MeshNetwork) => LinkSession | null;
  readonly dial: (network: MeshNetwork) => void;
  /** How long a frame may stay without any reply before both connections are tested. */
  readonly doubt_ms: () => number;
  /** Called after a switch of networks. Frames that were sent on the other network may be lost. */
  readonly onSwitch: (to: MeshNetwork) => void;
}

interface Test {
  readonly since_ms: number;
  /** When the connection that works was last pinged, and how often it has answered. */
  asked_ms: number;
  answers: number;
}

export const networks: readonly MeshNetwork[] = ['primary', 'secondary'];
export const otherNetwork = (network: MeshNetwork): MeshNetwork =>
  network === 'primary' ? 'secondary' : 'primary';

export class NetworkChoice {
  readonly #parts: NetworkChoiceParts;
  #preferred: MeshNetwork = 'primary';
  /** How long the primary network must work before it is used again. */
  #hold_ms: number = mesh_limits.return_min_ms;
  #returned_ms = Number.NEGATIVE_INFINITY;
  /**
   * Cancels the timer that runs while a reply is awaited or the networks are tested. Null if there is no such
   * timer.
   */
  #cancelWatch: (() => void) | null = null;
  #is_testing = false;
  #cancelReturn: () => void = () => undefined;

  constructor(parts: NetworkChoiceParts) {
    this.#parts = parts;
  }

  /** The network for new frames and calls; null if neither has a connection that takes them. */
  get in_use(): MeshNetwork | null {
    const isUsable = (network: MeshNetwork): boolean => this.#parts.sessionOn(network)?.released === false;
    if (isUsable(this.#preferred)) return this.#preferred;
    const other = otherNetwork(this.#preferred);
    return isUsable(other) ? other : null;
  }

  /** Call after a frame or a call was sent. */
  awaitReply(): void {
    this.#cancelWatch ??= this.#parts.env.after(this.#parts.doubt_ms(), () => this.#checkReply());
  }

  /** Pings both connections, and ends one that stays silent while the other answers. */
  test(): void {
    if (this.#is_testing) return;
    this.#is_testing = true;
    this.#cancelWatch?.();
    const now_ms = this.#parts.env.now_ms();
    for (const network of networks) this.#parts.sessionOn(network)?.challenge();
    this.#lookSoon({ since_ms: now_ms, asked_ms: now_ms, answers: 0 });
  }

  /** Switches to `network`, because this side or the peer has found that the other network has failed. */
  switchTo(network: MeshNetwork): void {
    if (network === this.#preferred) return;
    const { env, onSwitch } = this.#parts;
    this.#preferred = network;
    if (network === 'secondary') {
      const { return_min_ms, return_max_ms } = mesh_limits;
      const is_flapping = env.now_ms() - this.#returned_ms < return_max_ms;
      this.#hold_ms = is_flapping ? backoffDelay(this.#hold_ms, return_max_ms, 1) : return_min_ms;
    }
    this.planReturn();
    onSwitch(network);
  }

  /**
   * Restarts the time for which the primary network must work before it is used again. Call it when a
   * connection on that network has opened or has failed to answer.
   */
  planReturn(): void {
    const { env, sessionOn } = this.#parts;
    this.#cancelReturn();
    const session = sessionOn('primary');
    if (this.#preferred === 'primary' || session === null) return;
    this.#cancelReturn = env.after(this.#hold_ms, () => {
      if (session.state !== 'open') return;
      const asked_ms = env.now_ms();
      session.challenge();
      this.#cancelReturn = env.after(this.#parts.doubt_ms(), () => {
        if (session.state !== 'open' || session.heard_ms <= asked_ms) return this.planReturn();
        this.#preferred = 'primary';
        this.#returned_ms = env.now_ms();
      });
    });
  }

  /** Ends all timers, and prefers the primary network again. */
  reset(): void {
    this.#cancelWatch?.();
    this.#cancelWatch = null;
    this.#is_testing = false;
    this.#cancelReturn();
    this.#preferred = 'primary';
  }

  #checkReply(): void {
    const { env, sessionOn, doubt_ms } = this.#parts;
    this.#cancelWatch = null;
    const network = this.in_use;
    const since_ms = network && sessionOn(network)!.unanswered_ms;
    if (since_ms === null) return;
    const left_ms = since_ms + doubt_ms() - env.now_ms();
    if (left_ms < 1) this.test();
    else this.#cancelWatch = env.after(left_ms, () => this.#checkReply());
  }

  #lookSoon(test: Test): void {
    this.#cancelWatch = this.#parts.env.after(mesh_limits.network_look_ms, () => {
      const silent = networks.find(
        (network) => (this.#parts.sessionOn(network)?.heard_ms ?? Infinity) <= test.since_ms,
      );
      if (silent === undefined) {
        this.#is_testing = false;
        this.#checkReply();
        return;
      }
      this.#lookSoon(test);
      this.#compare(test, silent);
    });
  }

  /**
   * Switches away from the silent network, and later ends its connection, as the other one keeps answering.
   * Answers are counted instead of time, because a process that was stalled has not read its sockets yet.
   */
  #compare(test: Test, silent: MeshNetwork): void {
    const { env, sessionOn, dial } = this.#parts;
    const other = otherNetwork(silent);
    const working = sessionOn(other);
    if (working === null) dial(other);
    if (working === null || working.heard_ms <= test.asked_ms) return;
    test.answers += 1;
    test.asked_ms = env.now_ms();
    if (test.answers === mesh_limits.answers_to_switch) {
      working.prefer();
      this.switchTo(other);
      this.planReturn();
    }
    if (test.answers < mesh_limits.answers_to_end) working.challenge();
    else sessionOn(silent)!.end(`the ${silent} network is silent, and the ${other} network works`);
  }
}
