/**
 * Counts the outages of one bridge, to tell a link that flaps from one that was interrupted once. This file
 * does no I/O.
 */
import type { BridgeState } from '../../../../drivers/network/types.ts';
import type { LostBridge } from '../../../../ops/host-problems.ts';
import type { Participant, Verdict } from './verdicts.ts';

/** A link flaps if it has had this many outages within `window_ms`. */
const flapping_outages = 3;
const window_ms = 600_000;
/** A restart of the host's networking drops the carrier several times within seconds, which is one outage. */
const same_outage_ms = 20_000;
const steady_after_ms = 300_000;
/** This is shorter than repair's wait before a restart, so flaps that have ended restart no guest. */
const certain_for_ms = 30_000;

export class FlapWatch {
  readonly #name: string;
  #carriers: Readonly<Record<string, number>> = {};
  #was_working = false;
  /** When the latest outages were noticed, the oldest first. */
  #outages_ms: readonly number[] = [];
  #certain_ms = Number.NEGATIVE_INFINITY;
  #is_flapping = false;

  constructor(name: string) {
    this.#name = name;
  }

  get is_flapping(): boolean {
    return this.#is_flapping;
  }

  /** The next outage would make the link count as flapping, or it does already. */
  get is_unsteady(): boolean {
    return this.#outages_ms.length >= flapping_outages - 1;
  }

  /**
   * Records the result of an exchange of test frames. Returns the fault while the link counts as flapping,
   * also between its outages, and otherwise null.
   * @param scale The factor for all times (see `timeScale`).
   */
  note(
    seen: { bridge: BridgeState | undefined; verdict: Verdict; peers: readonly Participant[] },
    now_ms: number,
    scale: number,
  ): LostBridge | null {
    const ageMs = (at_ms = Number.NEGATIVE_INFINITY): number => (now_ms - at_ms) / scale;
    const before = Object.entries(this.#carriers);
    this.#carriers = seen.bridge?.carrier_changes ?? {};
    // The kernel's counters also reveal an outage that began and ended between two exchanges.
    const lost_carrier = before.length > 0 && before.every(([port, count]) => this.#carriers[port] !== count);
    if (lost_carrier || (seen.verdict.state === 'apart' && seen.verdict.is_certain))
      this.#certain_ms = now_ms;
    const { state } = seen.verdict;
    const is_outage = lost_carrier || (this.#was_working && state === 'apart');
    if (state !== 'unknown') this.#was_working = state === 'works';
    const recent = this.#outages_ms.filter((at_ms) => ageMs(at_ms) < window_ms);
    const is_new = is_outage && ageMs(recent.at(-1)) >= same_outage_ms;
    this.#outages_ms = [...recent, ...(is_new ? [now_ms] : [])].slice(-flapping_outages);
    // If the links of all hosts flap, the switch has the fault, and moving guests would not help.
    const has_steady_peer = seen.peers.some(({ is_unsteady }) => !is_unsteady);
    if (is_new && has_steady_peer && this.#outages_ms.length === flapping_outages) this.#is_flapping = true;
    if (ageMs(this.#outages_ms.at(-1)) >= steady_after_ms) this.#is_flapping = false;
    if (!this.#is_flapping) return null;
    return {
      bridge: this.#name,
      reason: `the link of bridge "${this.#name}" keeps going down and up`,
      is_certain: ageMs(this.#certain_ms) < certain_for_ms,
    };
  }
}
