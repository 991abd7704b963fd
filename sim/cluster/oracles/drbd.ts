/**
 * The oracles for DRBD disks. O2 (no acknowledged write is lost) checks each device operation against the
 * latest committed Raft entries. O8 (convergence) and O12 (nothing is left over) are checked after the faults
 * have ended.
 */
import type { StateView } from '../../../src/config/api.ts';
import type { SimCluster } from '../cluster.ts';
import type { Device } from '../host/drbd/device.ts';
import type { DrbdHost, DrbdObserver } from '../host/drbd/net.ts';
import { type Blocks, blockOf, emptyBlocks, type Volume } from '../host/drbd/volume.ts';

export class DrbdOracle implements DrbdObserver {
  readonly #cluster: SimCluster;
  readonly #hostOf: (name: string) => DrbdHost | undefined;
  readonly #acknowledged = new Map<string, Blocks>();
  /** The host on which a guest last used each disk, by disk UUID. */
  readonly #users = new Map<string, string>();
  readonly #last_write_ms = new Map<string, number>();
  /**
   * Volumes whose disk failed, until their next resync. DRBD continues without them before any agent can
   * know.
   */
  readonly #failed = new WeakSet<Volume>();

  constructor(cluster: SimCluster, hostOf: (name: string) => DrbdHost | undefined) {
    this.#cluster = cluster;
    this.#hostOf = hostOf;
  }

  /** Returns the hosts whose replicas are in sync, or null if the disk is not in the configuration. */
  #inSync(disk: string): readonly string[] | null {
    return this.#cluster.mirrors.committed(disk)?.names ?? null;
  }

  /** Returns an acknowledged record that the volume lacks, if there is one. */
  #missing(disk: string, volume: Volume | undefined): number | undefined {
    return this.#acknowledged.get(disk)?.find((record, block) => record > (volume?.blocks[block] ?? 0));
  }

  /** Returns how many of the acknowledged records the host's replica has. */
  holds(host: string, disk: string): 'all' | 'some' | 'none' {
    const volume = this.#hostOf(host)?.volumes.get(disk);
    if (!volume?.consistent) return 'none';
    return this.#missing(disk, volume) === undefined ? 'all' : 'some';
  }

  filled(disk: string): void {
    this.#acknowledged.delete(disk);
  }

  reads(device: Device): void {
    const { disk, host } = device;
    this.#users.set(disk, host);
    const from = device.data === 'up-to-date' ? device : device.connection?.peerOf(device);
    if (from?.data !== 'up-to-date' || this.#inSync(disk) === null) return;
    const missing = this.#missing(disk, from.volume);
    if (missing !== undefined)
      this.#cluster.fail(`O2: a guest runs on ${host} without the acknowledged record ${missing} of ${disk}`);
  }

  acknowledged({ disk, host, connection, fencing }: Device, record: number): void {
    const blocks = this.#acknowledged.get(disk) ?? emptyBlocks();
    blocks[blockOf(record)] = record;
    this.#acknowledged.set(disk, blocks);
    this.#last_write_ms.set(disk, this.#cluster.time.now_ms);
    if (connection === null) this.#cluster.marks.hit('drbd wrote alone');
    const in_sync = this.#inSync(disk) ?? [];
    if (!fencing && in_sync.length > 1)
      this.#cluster.fail(`O2: ${host} writes ${disk} with fencing off, but the log has ${in_sync} in sync`);
    for (const name of in_sync) {
      const volume = this.#hostOf(name)?.volumes.get(disk);
      const missing = this.#missing(disk, volume);
      if (missing === undefined || (volume !== undefined && this.#failed.has(volume))) continue;
      this.#cluster.fail(
        `O2: ${host} acknowledges record ${record} of ${disk}, but ${name} is in sync in the log and lacks ${missing}`,
      );
    }
  }

  /**
   * Checks that no write of a former guest reaches a replica after its successor has run there. The host's
   * supervisor process (the keeper) relies on this rule when it freezes a guest with pending writes instead
   * of killing it.
   */
  replicates(from: Device, { disk, host }: Device, record: number): void {
    if (this.#users.get(disk) === host)
      this.#cluster.fail(
        `O2: record ${record} of a former guest on ${from.host} reaches ${disk} on ${host}, where its successor has run`,
      );
  }

  promoted(device: Device): void {
    const { disk, host, connection } = device;
    this.#cluster.note(host, `drbd promotes ${disk}`);
    if (connection?.peerOf(device).role === 'primary') this.#cluster.marks.hit('drbd two primaries');
    const names = this.#inSync(disk);
    if (names === null || (names.includes(host) && (connection !== null || names.length === 1))) return;
    const how = connection === null ? 'without' : 'with';
    this.#cluster.fail(
      `O2: ${host} is promoted for ${disk} ${how} its peer, but the log has ${names} in sync`,
    );
  }

  resyncs(source: Device, { disk, host, volume }: Device): void {
    this.#cluster.note(host, `drbd resyncs ${disk} from ${source.host}`);
    this.#cluster.marks.hit('drbd resync');
    const names = this.#inSync(disk);
    // The configuration lists a primary's failed replica as in sync until the instance has failed over.
    const is_repair = this.#failed.delete(volume) && names?.includes(source.host);
    if (names?.includes(host) && !is_repair)
      this.#cluster.fail(
        `O2: a resync from ${source.host} overwrites ${disk} on ${host}, but the log has ${names} in sync`,
      );
  }

  refused(a: Device, b: Device, why: string): void {
    this.#cluster.note(a.host, `drbd does not connect ${a.disk} to ${b.host}: ${why}`);
    this.#cluster.marks.hit('drbd refused a connection');
  }

  froze({ host, disk }: Device): void {
    this.#cluster.note(host, `drbd freezes ${disk}`);
    this.#cluster.marks.hit('drbd froze');
  }

  detached({ host, disk, volume }: Device): void {
    this.#cluster.note(host, `drbd detaches ${disk}`);
    this.#cluster.marks.hit('drbd detached a disk');
    this.#failed.add(volume);
  }

  /** Whether a write was acknowledged in the last second. */
  isWritten(disk: string): boolean {
    return this.#cluster.time.now_ms - (this.#last_write_ms.get(disk) ?? Number.NEGATIVE_INFINITY) < 1_000;
  }

  hasVolumes(host: string): boolean {
    return (this.#hostOf(host)?.volumes.size ?? 0) > 0;
  }

  /** Returns the disk's devices on the hosts that have power. */
  devicesOf(disk: string): readonly Device[] {
    return this.#cluster.hosts.flatMap(
      ({ name, power }) => (power && this.#hostOf(name)?.devices.get(disk)) || [],
    );
  }

  /**
   * Checks O8: both replicas are connected, equal and in sync, and only the guest's host is primary. Returns
   * the first violation, or null.
   */
  notConnected(state: StateView, disk: string): string | null {
    const { mirror, instance = '' } = state.get('disks', disk) ?? {};
    const names = mirror?.nodes.map((uuid) => state.get('nodes', uuid)?.name ?? '?') ?? [];
    if (this.#cluster.hosts.some(({ name, lost }) => lost && names.includes(name))) return null;
    if (mirror?.in_sync.length !== names.length) return `the log has only one replica of ${disk} in sync`;
    for (const name of names) {
      const device = this.#hostOf(name)?.devices.get(disk);
      if (device === undefined) return `the device of ${disk} is down on ${name}`;
      const { connection, data, role, frozen } = device.status;
      const runs = this.#cluster.oracles.hostsRunning(instance).has(name);
      const connected = connection === 'connected' || names.length === 1;
      if (!connected || data !== 'up-to-date' || frozen || (role === 'primary') !== runs)
        return `${disk} is ${JSON.stringify(device.status)} on ${name}`;
      if (runs && !this.isWritten(disk)) return `the guest on ${name} cannot write ${disk}`;
      if (device.link?.two_primaries) return `${name} still allows two primaries for ${disk}`;
      const missing = this.#missing(disk, device.volume);
      if (missing !== undefined) return `O2: ${name} lacks the acknowledged record ${missing} of ${disk}`;
    }
    return null;
  }

  /**
   * Checks O12: returns a message about a volume on this host that the configuration does not place there, or
   * null.
   */
  leftOn(state: StateView, name: string, isReported: (disk: string) => boolean): string | null {
    for (const disk of this.#hostOf(name)?.volumes.keys() ?? []) {
      if (isReported(disk)) continue;
      const { nodes = [], kept = [] } = state.get('disks', disk)?.mirror ?? {};
      if (
        ![...nodes, ...kept.map(({ node }) => node)].some((uuid) => state.get('nodes', uuid)?.name === name)
      )
        return `O12: the DRBD volume of ${disk} is left on ${name}`;
    }
    return null;
  }
}
