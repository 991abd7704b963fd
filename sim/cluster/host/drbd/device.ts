/**
 * A DRBD 8.4 device with protocol C, `resource-and-stonith` and `on-io-error=detach`. It is part of the
 * host's kernel, so it outlives the agent and ends with the host's power. It knows nothing of the Raft log.
 */
import type {
  ReplicaData,
  ReplicaLink,
  ReplicaRole,
  ReplicationStatus,
} from '../../../../src/drivers/storage/replication.ts';
import { DriverError } from '../../../../src/drivers/types.ts';
import type { Knobs } from '../../../kit/knobs.ts';
import type { VirtualTime } from '../../virtual-time.ts';
import type { Kernel } from '../kernel.ts';
import { Connection } from './connection.ts';
import { all_blocks, beginGeneration, blockOf, just_created, type Volume } from './volume.ts';

/** Is notified of each device operation before it takes effect. */
export interface DeviceObserver {
  promoted(device: Device): void;
  /** A write of `from` reaches its peer's disk. */
  replicates(from: Device, to: Device, record: number): void;
  resyncs(source: Device, target: Device): void;
  refused(a: Device, b: Device, why: string): void;
  froze(device: Device): void;
  detached(device: Device): void;
}

export interface Surroundings {
  readonly time: VirtualTime;
  readonly draws: Knobs;
  readonly observer: DeviceObserver;
  reaches(from: string, to: string): boolean;
  diskFails(host: string): boolean;
  /** How much longer than usual a write from this host takes to reach the peer. */
  congestionMs(host: string): number;
  /** Returns the device that this device's link points to, provided that the peer's link points back. */
  findPeer(device: Device): Device | undefined;
  haveSameSecret(a: Device, b: Device): boolean;
  /**
   * Runs the fence-peer handler. Returns true if it exited with code 7, which lets the device write alone.
   */
  runHandler(device: Device): Promise<boolean>;
  newId(): number;
}

interface Write {
  readonly record: number;
  readonly done: (ok: boolean) => void;
  /** `waiting` means that the write arrived while I/O was frozen, and is on no disk yet. */
  state: 'waiting' | 'unsent' | 'sent';
}

const tick_ms = 250;
/** The range of the timeout after which a device gives up on a peer that does not respond. */
const min_peer_timeout_ms = 3_000;
const max_peer_timeout_ms = 6_000;
/** The probability per tick that two disconnected devices try to connect. */
const connect_chance = 0.3;

export class Device {
  readonly disk: string;
  readonly volume: Volume;
  readonly kernel: Pick<Kernel, 'host' | 'on' | 'frozen' | 'whenOn'>;
  readonly #around: Surroundings;
  role: ReplicaRole = 'secondary';
  data: ReplicaData = 'detached';
  /** Null if the device is standalone. */
  link: ReplicaLink | null = null;
  connection: Connection | null = null;
  crashed = false;
  frozen = false;
  /** Whether the loss of the peer freezes the writes. */
  fencing = true;
  #peer_role: ReplicaRole | null = null;
  #peer_data: ReplicaData | null = null;
  #write: Write | null = null;
  #give_up_ms = 0;
  /**
   * Counts the connections. The fence-peer handler's answer is ignored if the device has connected since the
   * handler was started.
   */
  #connections = 0;
  #down = false;

  constructor(around: Surroundings, kernel: Device['kernel'], disk: string, volume: Volume) {
    this.#around = around;
    this.kernel = kernel;
    this.disk = disk;
    this.volume = volume;
    this.crashed = volume.was_primary;
    if (this.crashed) volume.dirty |= volume.active;
    this.attach();
    this.#tick();
  }

  get host(): string {
    return this.kernel.host;
  }

  get runs(): boolean {
    return !this.#down && this.kernel.on && !this.kernel.frozen;
  }

  get status(): ReplicationStatus {
    const { role, data, frozen, connection, volume } = this;
    return {
      role,
      data,
      frozen,
      connection: this.#connectionState(),
      peer_role: this.#peer_role,
      peer_data: connection === null ? null : this.#peer_data,
      out_of_sync_bytes: volume.dirty === 0 ? 0 : volume.dirty === all_blocks ? volume.size << 20 : 4096,
    };
  }

  #connectionState(): ReplicationStatus['connection'] {
    if (this.connection === null) return this.link === null ? 'standalone' : 'connecting';
    const { resync } = this.connection;
    return resync === null ? 'connected' : resync.source === this ? 'sync-source' : 'sync-target';
  }

  // ---- What drbdsetup does

  attach(): void {
    if (this.data !== 'detached' || this.role === 'primary' || this.link !== null) return;
    if (this.#around.diskFails(this.host)) throw new DriverError('failed', 'the metadata cannot be read');
    this.data = this.volume.consistent ? 'consistent' : 'inconsistent';
    if (this.volume.peer_outdated) this.#peerIsFenced();
  }

  /**
   * Sets the link to the peer. The options that discard data take effect only if the device is standalone.
   */
  connect(link: ReplicaLink): void {
    if (!link.two_primaries && this.role === 'primary' && this.#peer_role === 'primary')
      throw new DriverError('failed', 'both sides are primary');
    if (this.link !== null) {
      this.link = { ...this.link, two_primaries: link.two_primaries };
      return;
    }
    if (link.discard_peer && this.role === 'secondary' && this.volume.consistent) this.#beginGeneration();
    this.link = link;
  }

  /** Marks two new, connected volumes as in sync. Returns false if they were not new. */
  initialize(): boolean {
    if (this.volume.current !== just_created) return false;
    if (this.connection?.alive !== true) throw new DriverError('failed', 'the replicas are not connected');
    const ends = [this, this.connection.peerOf(this)];
    if (ends.some(({ data, volume }) => data === 'detached' || volume.current !== just_created)) return false;
    const current = this.#around.newId();
    for (const end of ends) {
      Object.assign(end.volume, { current, consistent: true, dirty: 0 });
      end.data = 'up-to-date';
    }
    this.connection.exchange();
    return true;
  }

  disconnect(): void {
    this.link = null;
    this.#lose();
  }

  async promote(): Promise<void> {
    if (this.role === 'primary') return;
    // DRBD asks the peer before a promotion, so wait until it has noticed that a dead connection is gone.
    while (this.connection?.alive === false && this.kernel.on) await this.#around.time.sleep(tick_ms);
    const whole = this.data === 'up-to-date' || this.data === 'consistent';
    if (this.connection === null && whole && !this.#peerIsBehind()) await this.#fencePeer();
    const refusal = this.#promotionRefusal();
    if (refusal !== null) throw new DriverError('failed', refusal);
    this.#around.observer.promoted(this);
    this.role = 'primary';
    this.volume.was_primary = true;
    if (this.link !== null) this.link = { ...this.link, discard_local: false };
    if (this.connection === null || this.#peer_data === 'detached') this.#beginGeneration();
    this.connection?.exchange();
  }

  #promotionRefusal(): string | null {
    if (this.#down || !this.kernel.on) return 'the device is down';
    if (!this.#hasGoodData()) return 'no up-to-date data is in reach';
    if (this.connection === null) return this.#peerIsBehind() ? null : 'the peer could not be fenced';
    if (!this.connection.alive) return 'the peer does not answer';
    const peer = this.connection.peerOf(this);
    const allowed = this.link?.two_primaries && peer.link?.two_primaries;
    return peer.role === 'primary' && !allowed ? 'two primaries are not allowed' : null;
  }

  demote(): void {
    this.role = 'secondary';
    this.volume.was_primary = this.crashed;
    this.connection?.exchange();
  }

  /** Resumes frozen I/O. DRBD does this regardless of the peer's state. */
  resume(): void {
    if (this.frozen && this.connection === null) this.#beginGeneration();
    this.thaw();
  }

  invalidate(): void {
    if (this.role === 'primary' || this.data === 'detached')
      throw new DriverError('failed', 'only a secondary with a disk can be invalidated');
    const { connection } = this;
    if (connection !== null && (!connection.alive || this.#peer_data !== 'up-to-date'))
      throw new DriverError('failed', 'the peer has no up-to-date data');
    this.data = 'inconsistent';
    Object.assign(this.volume, { consistent: false, dirty: all_blocks });
    connection?.resyncFully(this);
  }

  down(): void {
    this.demote();
    this.disconnect();
    this.#down = true;
  }

  // ---- Writes

  /** Starts a write. Only one write may be pending. `done` receives whether it succeeded. */
  write(record: number, done: Write['done']): void {
    this.#write = { record, done, state: 'waiting' };
    this.#advance();
  }

  #advance(): void {
    const write = this.#write;
    if (write === null || this.frozen) return;
    if (write.state === 'waiting') {
      write.state = 'unsent';
      this.volume.active = 1 << blockOf(write.record);
      this.#store(write.record);
    }
    const { connection } = this;
    if (connection === null || this.#peer_data === 'detached') this.#complete(write, false);
    else if (write.state === 'unsent' && connection.alive) this.#send(write, connection);
  }

  #send(write: Write, connection: Connection): void {
    const { time, draws } = this.#around;
    const peer = connection.peerOf(this);
    const travel = (extra_ms: number, arrive: () => void) =>
      time.after(extra_ms + draws.range(0.2, 4), () => {
        if (this.#write !== write || this.connection !== connection) return;
        if (connection.alive) arrive();
        else write.state = 'unsent';
      });
    write.state = 'sent';
    travel(this.#around.congestionMs(this.host), () => {
      this.#around.observer.replicates(this, peer, write.record);
      const stored = peer.#store(write.record);
      travel(0, () => this.#complete(write, stored));
    });
  }

  #complete(write: Write, on_peer: boolean): void {
    this.#write = null;
    if (!on_peer && this.data !== 'detached') this.volume.dirty |= 1 << blockOf(write.record);
    write.done(this.#hasGoodData());
  }

  #store(record: number): boolean {
    if (!this.diskWorks()) return false;
    this.volume.blocks[blockOf(record)] = record;
    const peer_lacks = this.connection !== null && this.#peer_data === 'detached';
    if (peer_lacks) {
      this.#beginGeneration();
      this.volume.dirty |= 1 << blockOf(record);
    }
    return true;
  }

  /**
   * Returns whether the disk works, and detaches it if it has failed. I/O does not freeze and no handler
   * runs, because the connection stays up.
   */
  diskWorks(): boolean {
    if (this.data !== 'detached' && this.#around.diskFails(this.host)) {
      this.#around.observer.detached(this);
      this.data = 'detached';
      // The option belongs to the disk, so it has no effect until the next `up` sets it again.
      this.fencing = true;
      if (this.connection !== null) this.connection.resync = null;
      this.connection?.exchange();
    }
    return this.data !== 'detached';
  }

  #hasGoodData(): boolean {
    return this.data === 'up-to-date' || (this.connection !== null && this.#peer_data === 'up-to-date');
  }

  // ---- The peer

  connected(connection: Connection): void {
    this.connection = connection;
    this.#connections += 1;
    if (this.link !== null) this.link = { ...this.link, discard_local: false };
  }

  hear({ role, data }: Device): void {
    const { time, draws } = this.#around;
    this.#give_up_ms = time.now_ms + draws.range(min_peer_timeout_ms, max_peer_timeout_ms);
    this.#peer_role = role;
    this.#peer_data = data;
    if (this.data === 'detached') return;
    this.volume.peer_outdated = this.#peerIsBehind();
    if (data === 'detached' && (role === 'primary' || this.role === 'primary')) this.#beginGeneration();
  }

  resynced(): void {
    this.crashed = false;
    Object.assign(this.volume, { dirty: 0, was_primary: this.role === 'primary' });
  }

  thaw(): void {
    this.frozen = false;
    this.#advance();
  }

  #tick(): void {
    if (this.#down || !this.kernel.on) return;
    const { time, draws, reaches } = this.#around;
    time.after(tick_ms, () => this.#tick());
    if (!this.runs) return;
    const { connection } = this;
    if (connection === null) {
      const peer = this.link === null ? undefined : this.#around.findPeer(this);
      if (peer?.runs && peer.connection === null && reaches(this.host, peer.host))
        if (draws.chance(connect_chance)) Connection.attempt(this.#around, this, peer);
      return;
    }
    connection.exchange();
    if (connection.resync?.source === this) connection.progress(tick_ms);
    const peer = connection.peerOf(this);
    const was_closed = peer.connection !== connection && peer.kernel.on && reaches(this.host, peer.host);
    if (was_closed || time.now_ms > this.#give_up_ms) this.#lose();
    this.#advance();
  }

  #lose(): void {
    if (this.connection === null) return;
    this.connection = null;
    this.#peer_role = null;
    if (this.#write?.state === 'sent') this.#write.state = 'unsent';
    if (!this.#peerIsBehind()) this.#peer_data = null;
    const whole = this.data === 'up-to-date';
    if (this.role === 'primary' && whole && !this.#peerIsBehind()) {
      if (this.fencing) {
        this.#around.observer.froze(this);
        this.frozen = true;
        void this.#fencePeer();
      } else this.#beginGeneration();
    }
    this.#advance();
  }

  #peerIsBehind(): boolean {
    return this.#peer_data === 'outdated' || this.#peer_data === 'inconsistent';
  }

  async #fencePeer(): Promise<void> {
    const connections = this.#connections;
    const fenced = await this.#around.runHandler(this);
    if (!fenced || connections !== this.#connections || this.#down || !this.kernel.on) return;
    this.#peerIsFenced();
    this.resume();
  }

  #peerIsFenced(): void {
    this.#peer_data = 'outdated';
    this.volume.peer_outdated = true;
    if (this.data === 'consistent') this.data = 'up-to-date';
  }

  #beginGeneration(): void {
    if (this.data !== 'detached') beginGeneration(this.volume, this.#around.newId());
  }
}
