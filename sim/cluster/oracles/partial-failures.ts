/**
 * Oracle O36: while hosts are partly broken, a guest that could work on some host soon does. Repair restarts
 * it only if it cannot migrate, never returns it to a host that it has left, and leaves it where it is if no
 * host is better or its repair is suspended.
 *
 * A guest works if its CPUs run, its host's bridge carries frames, and its mirrored writes are acknowledged.
 */
import type { StateView } from '../../../src/config/api.ts';
import { isLocal } from '../../../src/config/disk-templates.ts';
import { suspend_tag } from '../../../src/config/ha/protected.ts';
import type { Instance, Job } from '../../../src/config/model.ts';
import type { SimCluster } from '../cluster.ts';
import { cutsOff } from '../host/partial-faults.ts';
import { hasPartialFault, isFit, latestState } from './host-fitness.ts';
import { runningJobsText } from './repair.ts';

/** A mirrored guest writes at least once in this time. */
const poll_ms = 500;
/** An outage is over when the guest has worked for this long. Where guests die, they end sooner. */
const steady_ms = 4_000;
const repair_ms = 60_000;
/** The limit for a guest that has lost its network and cannot migrate. */
const restart_ms = 75_000;
/** The limit for a guest whose storage hangs. Repair waits 120 s for the storage. */
const hang_ms = 180_000;
/** A new leader must see the fault for itself, so each change of leader adds this time. */
const election_ms = 20_000;

interface Watched {
  /** The hosts on which it has run since a user last moved it, in order. */
  path: string[];
  last_write: number;
  /** The nodes that have had a replica in sync during the outage. Only a user may give one up. */
  readonly replicas: Set<string>;
  /** Set while it does not work although it could. */
  outage: { readonly since_ms: number; readonly term: number; readonly limit_ms: number } | null;
  failed_at_ms: number;
}

export class PartialFailureOracle {
  readonly #cluster: SimCluster;
  readonly #guests = new Map<string, Watched>();
  #term = 0;
  /** The jobs that have run since the last poll, and those that had ended by then. */
  #recent: readonly Job[] = [];
  readonly #ended = new Set<number>();
  #cancel: () => void = () => undefined;

  constructor(cluster: SimCluster) {
    this.#cluster = cluster;
  }

  /** Whether every guest that could work does. */
  get idle(): boolean {
    return [...this.#guests.values()].every(({ outage }) => outage === null);
  }

  /** Judges the guests that run now, until {@link stop} or the end of all partial faults. */
  start(): void {
    this.stop();
    for (const { uuid } of latestState(this.#cluster)?.list('instances') ?? []) {
      const path = [...this.#cluster.oracles.hostsRunning(uuid)];
      const fresh = { last_write: -1, outage: null, failed_at_ms: 0 };
      if (path.length > 0) this.#guests.set(uuid, { ...fresh, path, replicas: new Set() });
    }
    this.#poll();
  }

  stop(): void {
    this.#cancel();
    this.#guests.clear();
  }

  #poll(): void {
    const cluster = this.#cluster;
    this.#cancel = cluster.time.after(poll_ms, () => this.#poll());
    if (!cluster.hosts.some(({ name }) => hasPartialFault(cluster, name))) this.stop();
    const state = latestState(cluster);
    if (state === undefined) return;
    this.#term = cluster.leader()?.member.replica.status().term ?? this.#term;
    this.#recent = state.list('jobs').filter(({ id }) => !this.#ended.has(id));
    for (const { id, end_timestamp } of this.#recent) if (end_timestamp !== null) this.#ended.add(id);
    for (const [uuid, guest] of this.#guests) {
      const instance = state.get('instances', uuid);
      if (instance?.admin_state !== 'up') {
        this.#guests.delete(uuid);
        continue;
      }
      const wrong = this.#wrongMove(instance, guest) ?? this.#lateRepair(state, instance, guest);
      if (wrong !== null)
        cluster.fail(`O36: ${instance.name} ${wrong}; it ran on ${guest.path}; ${runningJobsText(state)}`);
    }
  }

  #hasUserOp({ name }: Instance, id: string): boolean {
    return this.#recent
      .flatMap(({ ops }) => ops.filter(({ start_timestamp }) => start_timestamp !== null))
      .some(({ input }) => input.OP_ID === id && input['instance_name'] === name && !input['skein_repair']);
  }

  #wrongMove(instance: Instance, guest: Watched): string | null {
    const cluster = this.#cluster;
    const [host] = cluster.oracles.hostsRunning(instance.uuid);
    const { path } = guest;
    const from = path.at(-1)!;
    if (host === undefined || host === from) return null;
    guest.path = this.#hasUserOp(instance, 'OP_INSTANCE_MIGRATE') ? [host] : [...path, host];
    if (guest.path.length === 1) return null;
    cluster.marks.hit('drill: move checked');
    if (path.includes(host)) return `has moved back to ${host}`;
    // Repair cannot know in advance that guests die on the next host too.
    const may_help = isFit(cluster, host, instance) || cluster.partial.faults.get(host) === 'guests-die';
    if (isFit(cluster, from, instance) || !may_help || instance.tags.includes(suspend_tag))
      return `has moved to ${host} without need`;
    const has_migrated = instance.owner_log.at(-1)?.evidence.kind === 'migrated';
    return this.#isOnlyCutOff(from) && !instance.beparams.always_failover && !has_migrated
      ? 'was restarted, although it could migrate'
      : null;
  }

  #lateRepair(state: StateView, instance: Instance, guest: Watched): string | null {
    const { time, marks } = this.#cluster;
    const works = this.#works(instance, guest);
    if (works && time.now_ms - guest.failed_at_ms >= steady_ms) {
      if (guest.outage !== null) marks.hit('drill: worked again despite a partial fault');
      guest.outage = null;
      guest.replicas.clear();
    }
    if (this.#hasUserOp(instance, 'OP_INSTANCE_REPLACE_DISKS')) guest.replicas.clear();
    for (const node of state.get('disks', instance.disks[0] ?? '')?.mirror?.in_sync ?? [])
      guest.replicas.add(node);
    if (works) return null;
    guest.failed_at_ms = time.now_ms;
    const refuge = this.#refuge(state, instance, guest);
    if (refuge === undefined) {
      guest.outage = null;
      return null;
    }
    const limit_ms = this.#limitMs(instance, guest.path.at(-1)!);
    // A user's migration may have taken the guest to a host with a longer limit.
    if (limit_ms > (guest.outage?.limit_ms ?? 0) || guest.outage === null)
      guest.outage = { since_ms: time.now_ms, term: this.#term, limit_ms };
    const allowed_ms = guest.outage.limit_ms + (this.#term - guest.outage.term) * election_ms;
    return time.now_ms - guest.outage.since_ms > allowed_ms
      ? `does not work after ${allowed_ms / 1000} s, although ${refuge} could run it`
      : null;
  }

  #works({ uuid, disks, disk_template }: Instance, guest: Watched): boolean {
    const { oracles, partial, data } = this.#cluster;
    const [host] = oracles.hostsRunning(uuid);
    const before = guest.last_write;
    guest.last_write = disk_template === 'mirror' ? data.historyOf(disks[0]!).acknowledged : before + 1;
    return host !== undefined && partial.isConnected(host) && guest.last_write !== before;
  }

  /** Returns a host on which the guest could work. Drills have only small guests, so memory is no limit. */
  #refuge(state: StateView, instance: Instance, { path, replicas }: Watched): string | undefined {
    const cluster = this.#cluster;
    const host = path.at(-1)!;
    if (isFit(cluster, host, instance)) return host;
    const mirror = state.get('disks', instance.disks[0] ?? '')?.mirror;
    if (instance.tags.includes(suspend_tag) || (!mirror && isLocal(instance.disk_template))) return undefined;
    // A mirrored guest that has just started writes only to its local replica, until the other one has caught
    // up. If it dies first, it cannot move.
    if (mirror && cluster.partial.faults.get(host) === 'guests-die') return undefined;
    const hasDisks = (node: string): boolean =>
      !mirror || (mirror.nodes.includes(node) && replicas.has(node));
    return state.list('nodes').find(({ uuid, name }) => hasDisks(uuid) && isFit(cluster, name, instance))
      ?.name;
  }

  #limitMs({ beparams, disk_template }: Instance, host: string): number {
    if (disk_template === 'mirror' && this.#cluster.stalled_storage.faultOn(host) === 'hangs') return hang_ms;
    return beparams.always_failover && this.#isOnlyCutOff(host) ? restart_ms : repair_ms;
  }

  #isOnlyCutOff(host: string): boolean {
    return cutsOff(this.#cluster.partial.faults.get(host));
  }
}
