/**
 * Samples the true connectivity of the simulated cluster several times a second: which hosts are healthy,
 * which of them the leader reaches, and where a majority is connected. The liveness oracles rely on this
 * history.
 *
 * Health is derived from the injected faults, never from what an agent reports. Only the leader, the voters
 * and the recipients of Raft snapshots are read from the Raft replicas.
 */
import { cluster_key, meta_key } from '../../../src/config/keys.ts';
import { levelHas } from '../../../src/config/levels.ts';
import type { Member } from '../../../src/node/base/member-types.ts';
import type { SimCluster } from '../cluster.ts';
import { hasOldAddress } from '../faults/host-changes.ts';
import type { SimHost } from '../host/sim-host.ts';

const poll_ms = 200;
/** The time after which the mesh closes a connection without traffic, plus the time to open a new one. */
const old_connection_ms = 8_000;
/** The time that hosts need to reconnect and to renew a lease. */
const reconnect_ms = 2_000;
/** A network whose mean one-way delay exceeds this counts as faulty. */
const max_mean_delay_ms = 20;

/**
 * A period in which a condition has held without interruption. `tie` identifies its context, such as the
 * leader and its term. A change of `tie` starts a new period.
 */
interface Spell {
  readonly tie: string;
  readonly from_ms: number;
}

type Spells = Map<string, Spell>;

export class Weather {
  readonly #cluster: SimCluster;
  readonly #members = new Map<SimHost, Member>();
  readonly #reached: Spells = new Map();
  readonly #served: Spells = new Map();
  readonly #quorate: Spells = new Map();
  readonly #passed_over: Spells = new Map();
  #network_failed_ms = Number.NEGATIVE_INFINITY;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  start(): void {
    this.#look();
    this.#cluster.rare.look();
    this.#cluster.time.after(poll_ms, () => this.start());
  }

  /**
   * Returns how long the host has reached the same leader while that leader had a majority. Hosts count only
   * after they have had time to connect. The members of the majority may change, for example from lost hosts
   * to hosts that have just returned.
   */
  servedMs(host: string): number {
    return this.#ageMs(this.#served, host);
  }

  /**
   * Returns how long the host has belonged to an unchanged group of healthy hosts that all reach each other
   * and form a majority.
   */
  quorateMs(host: string): number {
    return this.#ageMs(this.#quorate, host);
  }

  /**
   * Returns how long the host has been in such a group but out of reach of a leader that has its own
   * majority. No new leader is elected then, and the host receives no Raft entries.
   */
  passedOverMs(host: string): number {
    return this.#ageMs(this.#passed_over, host);
  }

  /** Returns the time since any host last lacked one of its two networks. */
  bothNetworksMs(): number {
    return this.#cluster.time.now_ms - this.#network_failed_ms;
  }

  #ageMs(spells: Spells, host: string): number {
    const spell = spells.get(host);
    return spell === undefined ? 0 : this.#cluster.time.now_ms - spell.from_ms;
  }

  #look(): void {
    const { hosts, links } = this.#cluster;
    const slow = links.mean_ms > max_mean_delay_ms;
    // Only the newest generation of the cluster counts (each disaster recovery starts one). Hosts that the
    // cluster was recovered without may be reachable, but get no lease.
    const newest = Math.max(...hosts.map((host) => host.member?.file.generation ?? 0));
    if (links.hasFailed('primary') || links.hasFailed('secondary'))
      this.#network_failed_ms = this.#cluster.time.now_ms;
    const of = hosts.filter((host) => host.member?.file.generation === newest);
    const leader = this.#cluster.leader();
    const loading = this.#loading(leader);
    const healthy =
      slow || awaited(of) || (links.hasFailed('primary') && !knowSecondaryNetwork(of))
        ? []
        : of.filter((host) => this.#isHealthy(host) && !loading.has(host.member!.file.member));
    for (const host of hosts) {
      if (host.member === null) this.#members.delete(host);
      else this.#members.set(host, host.member);
    }
    const reached =
      leader === null || !healthy.includes(leader.host)
        ? []
        : healthy.filter((host) => host === leader.host || this.#areConnected(host, leader.host));
    const tie = leader === null ? '' : `${leader.host.name} ${leader.member.replica.status().term}`;
    this.#note(this.#reached, reached, tie);
    const connected = reached.filter((host) => this.#ageMs(this.#reached, host.name) >= reconnect_ms);
    this.#note(this.#served, majority(connected) ? connected : [], tie);
    const company = this.#company(healthy);
    this.#note(this.#quorate, majority(company) ? company : [], company.map((host) => host.name).join());
    const in_reach = new Set(reached);
    const passed_over = majority(reached) ? company.filter((host) => !in_reach.has(host)) : [];
    this.#note(this.#passed_over, passed_over, tie);
  }

  #note(spells: Spells, hosts: readonly SimHost[], tie: string): void {
    const names = new Set(hosts.map((host) => host.name));
    for (const name of spells.keys()) if (!names.has(name)) spells.delete(name);
    for (const name of names)
      if (spells.get(name)?.tie !== tie) spells.set(name, { tie, from_ms: this.#cluster.time.now_ms });
  }

  /**
   * Returns whether a host is healthy: no fault affects it, its agent has not restarted since the last
   * sample, and it is a node that is not offline.
   */
  #isHealthy(host: SimHost): boolean {
    const { member } = host;
    if (member === null || this.#members.get(host) !== member || host.stands_still) return false;
    if (host.disk_is_slow) return false;
    if (host.was_readdressed && this.#cluster.hosts.some((other) => hasOldAddress(other, host))) return false;
    // After a power cut, the other hosts still consider their old connections to this host valid. That ends
    // when it asks them to reconnect, which a cut or a slow network may delay, or when those connections time
    // out.
    if (this.#cluster.time.now_ms - host.on_since_ms < old_connection_ms) return false;
    const node = member.state.get('nodes', member.node_uuid);
    return node !== undefined && !node.offline;
  }

  /**
   * Returns the Raft member IDs of the hosts that are receiving a snapshot in a run with tiny snapshot chunks
   * (run-seed.ts). Such a transfer takes time in proportion to the size of the state.
   */
  #loading(leader: ReturnType<SimCluster['leader']>): ReadonlySet<number> {
    if (leader === null || this.#cluster.options.habits.raft_limits === undefined) return new Set();
    const progress = leader.member.replica.progress();
    return new Set(progress.filter(({ state }) => state === 'snapshot').map(({ id }) => id));
  }

  #areConnected(a: SimHost, b: SimHost): boolean {
    return this.#cluster.links.works(a.peer_id, b.peer_id);
  }

  /**
   * Returns a group of hosts that all reach each other. It repeatedly removes the host that reaches the
   * fewest others.
   */
  #company(healthy: readonly SimHost[]): readonly SimHost[] {
    if (!this.#cluster.links.has_cuts) return healthy;
    const left = [...healthy];
    const lacks = left.map((host) => {
      let count = 0;
      for (const other of left) if (other !== host && !this.#areConnected(host, other)) count += 1;
      return count;
    });
    for (;;) {
      const out = lacks.lastIndexOf(Math.max(0, ...lacks));
      if (out < 0 || lacks[out] === 0) return left;
      const [gone] = left.splice(out, 1);
      lacks.splice(out, 1);
      // Only the counts of the hosts that could not reach the removed one change.
      for (const [at, other] of left.entries()) if (!this.#areConnected(other, gone!)) lacks[at]! -= 1;
    }
  }
}

/**
 * Returns whether the hosts are a majority of the voters, in both parts of a joint configuration. It uses the
 * newest Raft configuration among them. Voters with damaged or failed storage do not count.
 */
function majority(hosts: readonly SimHost[]): boolean {
  const members = hosts.flatMap((host) =>
    host.member === null || host.log_disk.has_failed ? [] : [host.member],
  );
  const statuses = members.map((member) => member.replica.status());
  const newest = statuses.toSorted((a, b) => b.applied - a.applied)[0];
  if (newest === undefined) return false;
  const faulty = new Set(statuses.flatMap((status) => status.faulty.map(({ id }) => id)));
  const there = new Set(members.map((member) => member.file.member).filter((id) => !faulty.has(id)));
  const { voters, voters_outgoing } = newest.configuration;
  return [voters, voters_outgoing]
    .filter((set) => set.length > 0)
    .every((set) => 2 * set.filter((id) => there.has(id)).length > set.length);
}

/**
 * Whether every agent has a configuration in which every node has a secondary address that the mesh may use.
 */
function knowSecondaryNetwork(hosts: readonly SimHost[]): boolean {
  return hosts.every(({ member }) => {
    const level = member?.state.get('cluster', cluster_key)?.feature_level ?? 1;
    const nodes = member?.state.list('nodes') ?? [];
    return levelHas(level, 'a sparse mesh') && nodes.every((node) => node.secondary_ip !== node.primary_ip);
  });
}

/**
 * Returns whether a cluster recovery still waits for a node that has neither been seen since nor been
 * confirmed off. Leaders may then refuse leases for the failover timeout.
 */
function awaited(hosts: readonly SimHost[]): boolean {
  return hosts.some((host) => {
    const recovery = host.member?.state.get('meta', meta_key)?.recovery;
    return recovery?.unseen.some(({ word }) => !word) === true;
  });
}
