/**
 * Oracle O14 checks adaptive timing, the feature that replaces an unreachable leader before the normal
 * election timeout. A Raft voter gives a leader up early only if it cannot reach that host. A host that is
 * cut off has removed the master IP before another one takes it.
 */
import { levelHas } from '../../../src/config/levels.ts';
import type { SimCluster } from '../cluster.ts';
import { hasOldAddress } from '../faults/host-changes.ts';
import type { SimHost } from '../host/sim-host.ts';

/**
 * A fault that ended this recently may still have swallowed the probes with which a voter tests whether the
 * leader's host is reachable.
 */
const aftermath_ms = 1_000;
/** A network that is slower than this may delay a probe's answer for too long. */
const max_round_trip_ms = 40;

export class TimingOracle {
  readonly #cluster: SimCluster;
  readonly #roles = new Map<string, string>();
  /** The members (runs of an agent) that have been elected leader. */
  readonly #leaders = new WeakSet<object>();
  /** Hosts that have led without a fault or a handover since they took the master IP. */
  readonly #steady = new Map<string, { readonly member: unknown; readonly term: number }>();

  readonly #scripts_hang: boolean;

  /**
   * @param scripts_hang Whether the script that removes the master IP hangs in this run, which delays the
   * removal by a second.
   */
  constructor(cluster: SimCluster, scripts_hang: boolean) {
    this.#scripts_hang = scripts_hang;
    this.#cluster = cluster;
  }

  leads(host: SimHost): void {
    if (host.member !== null) this.#leaders.add(host.member);
  }

  /** The voter `name` has declared the host of member `leader` unreachable. */
  gaveUp(name: string, leader: number): void {
    const { hosts, links } = this.#cluster;
    const voter = hosts.find((host) => host.name === name);
    const target = hosts.find((host) => host.member?.file.member === leader);
    // Skip the check if the leader's agent has restarted since it was elected.
    if (!voter || !target?.member || !this.#leaders.has(target.member)) return;
    if (hasOldAddress(voter, target)) return;
    if (links.wasSound(voter.peer_id, target.peer_id, aftermath_ms, max_round_trip_ms))
      this.#cluster.fail(`O14: ${name} gives up its leader ${target.name}, whose host it can reach`);
  }

  /** A candidate that skipped the pre-vote was told to campaign, so its leader has handed over. */
  tookRole(name: string, role: string): void {
    if (role === 'candidate' && this.#roles.get(name) !== 'pre-candidate') this.#steady.clear();
    this.#roles.set(name, role);
  }

  /**
   * Exempts a host from the master IP rule, because it is handing over the leadership, or because its
   * supervisor process (the keeper), which removes the address, was stalled.
   */
  excuse(name: string): void {
    this.#steady.delete(name);
  }

  tookAddress(name: string, holders: readonly string[]): void {
    const { hosts, links } = this.#cluster;
    const taker = hosts.find((host) => host.name === name);
    if (!taker?.member) return;
    const level = taker.member.state.get('cluster', 'cluster')?.feature_level ?? 1;
    const { term } = taker.member.replica.status();
    if (levelHas(level, 'adaptive timing')) this.#steady.set(name, { member: taker.member, term });
    if (!levelHas(level, 'adaptive timing') || this.#scripts_hang) return;
    for (const holder of hosts) {
      const steady = this.#steady.get(holder.name);
      if (holder === taker || !holders.includes(holder.name) || steady === undefined) continue;
      if (steady.member !== holder.member || steady.term >= term || holder.acts_on_nothing) continue;
      const is_cut_off = hosts.every(
        (other) => other === holder || links.isCut(holder.peer_id, other.peer_id),
      );
      if (is_cut_off)
        this.#cluster.fail(
          `O14: ${name} takes the master IP while ${holder.name}, which is cut off, still has it`,
        );
    }
  }
}
