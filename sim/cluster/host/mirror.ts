/**
 * Models the mirrored disks of simulated hosts, as docs/internals/mirror.md describes them. A guest writes
 * increasing numbers to its local replica, and through its host's disk gate (the replication process) to the
 * secondary replica. A write is acknowledged when both have it, or when the gate answers with an error. The
 * gate and its exports die with the host's supervisor process, the keeper. Replicas and `promises` are
 * durable. An epoch numbers a disk's replication sessions, and `promises` has the epochs in which a host will
 * no longer write alone (`withdrawn`) or accept writes (`closed`). Messages between hosts arrive with a
 * delay, and are checked on arrival.
 *
 * The content of a replica is the last number that was written to it, which is enough to tell whether it
 * lacks an acknowledged write. A local replica that fails may lose that number, as after a failed flush, and
 * the guest then stops writing. If the error pauses the guest instead, it can switch to its secondary
 * replicas, and then writes only to those.
 */

import type { GuestDisk, GuestInfo, GuestMirror } from '../../../src/drivers/hypervisor/types.ts';
import type {
  MirrorDriver,
  MirrorJob,
  MirrorSpec,
  MirrorStatus,
  SwitchNote,
} from '../../../src/drivers/mirror/types.ts';
import { DriverError } from '../../../src/drivers/types.ts';
import { createTurns } from '../../../src/runtime/turns.ts';
import type { Knobs } from '../../kit/knobs.ts';
import { MovedData } from '../oracles/moved-data.ts';
import type { World } from '../world.ts';
import type { Kernel, SimGuest } from './kernel.ts';
import { ReplicaAges } from './replica-ages.ts';
import type { SimProcess } from './sim-process.ts';
import { StalledStorage } from './stalled-storage.ts';

/** A host's durable state of mirrored disks, which survives crashes and power cuts. */
export interface MirrorStore {
  /** The last number written to each replica, by disk UUID. */
  readonly copies: Map<string, number>;
  /** The identity of each secondary replica's file, by disk UUID. A re-created file has a new identity. */
  readonly files: Map<string, object>;
  readonly promises: Map<string, { withdrawn: number; closed: number }>;
  /**
   * The epoch that was closed when a restore from a backup replaced `promises`, by disk UUID. It serves only
   * to check that the restored host does not accept writes in that epoch again.
   */
  readonly closed_before_restore: Map<string, number>;
  readonly ages: ReplicaAges;
  readonly switches: Map<string, SwitchNote>;
}

/**
 * Removes a replica's content. Call this only when its image file is deleted, because the driver's `forget`
 * leaves the content in place.
 */
export function removeCopy(store: MirrorStore, disk: string): void {
  store.copies.delete(disk);
  store.files.delete(disk);
  store.ages.forget(disk);
}

/** Moves a replica's content to a volume with another UUID. */
export function renameCopy(store: MirrorStore, from: string, to: string): void {
  const [content, file] = [store.copies.get(from), store.files.get(from)];
  if (content !== undefined) store.copies.set(to, content);
  if (file !== undefined) store.files.set(to, file);
  removeCopy(store, from);
}

export const newMirrorStore = (): MirrorStore => ({
  copies: new Map(),
  files: new Map(),
  promises: new Map(),
  closed_before_restore: new Map(),
  ages: new ReplicaAges(),
  switches: new Map(),
});

/**
 * One connection from a primary's gate to a secondary's gate. Each message in flight belongs to one
 * connection.
 */
interface Link {
  readonly from: string;
  readonly epoch: number;
}

interface Primary {
  spec: MirrorSpec;
  /** The host of the secondary replica. */
  peer: string | null;
  mode: 'relay' | 'release' | 'hold';
  released: number;
  link: Link | null;
  waits_since_ms: number | null;
  /** The secondary's last answer, if it was an error. */
  reason?: string;
  /** Until this time, the secondary holds some acknowledged writes only in its cache. */
  unsynced_until_ms?: number;
}

interface Replica {
  spec: MirrorSpec;
  from: string;
  link: Link | null;
}

/** A host's disk gate and its exports. They live as long as the host's keeper. */
export class SimGate {
  readonly primaries = new Map<string, Primary>();
  readonly replicas = new Map<string, Replica>();
}

const all_ms = 6_000;
const little_ms = 500;

/** QEMU's side of one mirrored disk. */
interface Job {
  readonly disk: GuestDisk;
  state: 'stopped' | 'copying' | 'in-sync';
  /** The number that has been written but not acknowledged yet, or null. */
  pending: number | null;
  /** The connection on which a write or its answer is in flight, or null. */
  flying: Link | null;
  copies_until_ms: number;
  /** The longest time that a resync may take. */
  copies_most_ms: number;
  since: number;
  /** Set once the disk has grown under its guest. */
  size_bytes?: number;
  /** The secondary's file, which has received everything that this job has copied. */
  file: object | null;
  /** Set if the local replica has failed a write. */
  own_failed?: true;
  /** An error of this disk has paused the guest. */
  has_paused?: boolean;
  /** Set if the guest has switched to its secondary replica: the UUID of that replica's node. */
  switched_to?: string;
  /** While the disk moves, this links its job and that of its copy. A write waits for both. */
  twin?: Job | undefined;
}

const isWriting = ({ pending, twin }: Job): boolean => (pending ?? twin?.pending ?? null) !== null;

export interface CopyFault {
  readonly keeps: boolean;
  /**
   * Whether the error pauses guests that support that. Otherwise every guest sees the error, like a guest
   * started by an earlier release.
   */
  readonly pauses?: boolean;
  /** How long the secondary then takes to sync the writes in its cache. */
  readonly sync_ms?: number;
}

/**
 * The state of mirrored disks across all hosts: each host's kernel and store.
 */
export class MirrorNet {
  readonly #world: World;
  /**
   * A separate random generator. It is created for the first mirrored disk, so that it does not change runs
   * without any.
   */
  #own: Knobs | null = null;
  readonly #kernels = new Map<string, Kernel>();
  readonly #stores = new Map<string, MirrorStore>();
  readonly #jobs = new WeakMap<SimGuest, readonly Job[]>();
  /**
   * The hosts whose replicas fail every write. The value says, among other things, whether a local replica
   * keeps its data.
   */
  readonly failing = new Map<string, CopyFault>();

  readonly stalled: StalledStorage;
  readonly moved = new MovedData();

  constructor(world: World) {
    this.stalled = new StalledStorage(world);
    this.#world = world;
  }

  get draws(): Knobs {
    this.#own ??= this.#world.fork();
    return this.#own;
  }

  /** Registers a host that has booted. */
  joined(kernel: Kernel, store: MirrorStore): void {
    this.#kernels.set(kernel.host, kernel);
    this.#stores.set(kernel.host, store);
  }

  /** Returns the content of a host's replica, or undefined if the host has no replica of the disk. */
  copyOf(host: string, disk: string): number | undefined {
    return this.#stores.get(host)?.copies.get(disk);
  }

  /**
   * Starts a guest's mirror jobs before its CPUs run. Does nothing if they have already started.
   * @throws DriverError if the gate does not serve one of the disks.
   */
  begin(kernel: Kernel, guest: SimGuest): void {
    const mirrored = guest.guest.disks.filter(({ mirror }) => mirror !== undefined);
    if (mirrored.length === 0 || this.#jobs.has(guest)) return;
    for (const { uuid, mirror } of mirrored) {
      this.#startsFrom(kernel, uuid);
      if (!mirror?.even) continue;
      this.#world.watcher.takenForSame(kernel.host, uuid);
      this.#world.marks.hit('mirror begun even');
    }
    const jobs = mirrored.map(
      (disk): Job => ({
        disk,
        state: disk.mirror?.even ? 'in-sync' : 'copying',
        pending: null,
        flying: null,
        copies_until_ms: 0,
        copies_most_ms: disk.mirror?.even ? little_ms : all_ms,
        since: disk.mirror?.epoch ?? 0,
        file: null,
      }),
    );
    this.#jobs.set(guest, jobs);
    for (const job of jobs) this.#write(kernel, guest, job);
  }

  /** Like {@link begin}, for a guest that has arrived by migration. */
  goOn(kernel: Kernel, guest: SimGuest, mirrors: ReadonlyMap<string, GuestMirror>): void {
    if (this.#jobs.has(guest)) return;
    const jobs = guest.guest.disks.flatMap((own): readonly Job[] => {
      const mirror = mirrors.get(own.uuid);
      if (mirror === undefined) return [];
      this.#startsFrom(kernel, own.uuid);
      const here = this.copyOf(kernel.host, own.uuid);
      const there = guest.memory === null ? undefined : this.copyOf(guest.memory.host, own.uuid);
      if (mirror.even && there !== undefined && here !== there)
        this.#world.fail(
          `O2: ${guest.guest.name} goes on on ${kernel.host} as if both copies were the same: ${here} here, ${there} there`,
        );
      const disk = { ...own, mirror };
      const even = mirror.even
        ? ({ state: 'in-sync', copies_until_ms: 0, copies_most_ms: little_ms } as const)
        : ({ state: 'copying', copies_until_ms: 0, copies_most_ms: all_ms } as const);
      return [{ ...even, disk, pending: null, flying: null, since: mirror.epoch, file: null }];
    });
    this.#jobs.set(guest, jobs);
    for (const job of jobs) this.#write(kernel, guest, job);
  }

  /**
   * Called when a guest resumes. Checks that a guest with mirrored disks has mirror jobs, so that its writes
   * reach the secondary replicas.
   */
  resumed(kernel: Kernel, guest: SimGuest): void {
    if (this.#jobs.has(guest)) return;
    const disk = guest.guest.disks.find(({ uuid }) => this.copyOf(kernel.host, uuid) !== undefined);
    if (disk !== undefined)
      this.#world.fail(`O2: ${guest.guest.name} goes on on ${kernel.host} without its second copies`);
  }

  /**
   * Called when another host starts writing to this host's replica. Checks that no local guest has the disk
   * open, because its writes would reach no other replica.
   */
  followed(kernel: Kernel, disk: string): void {
    for (const guest of kernel.guests.values())
      if (!guest.gone && this.#jobs.get(guest)?.some((job) => job.disk.uuid === disk))
        this.#world.fail(
          `O2: ${kernel.host} lets another host write ${disk}, which a guest of its own has open`,
        );
  }

  /**
   * Checks that a guest may start on the local replica: the gate must serve the disk, and no other host may
   * write to it.
   */
  #startsFrom(kernel: Kernel, disk: string): void {
    if ((kernel.gate.primaries.get(disk)?.mode ?? 'hold') === 'hold')
      throw new DriverError('failed', `the gate does not answer for ${disk}`);
    if (kernel.gate.replicas.has(disk))
      this.#world.fail(
        `O2: a guest begins on ${kernel.host} while another host can still write ${disk} there`,
      );
    if (this.#stores.get(kernel.host)?.ages.spoiled.has(disk))
      this.#world.fail(`O2: a guest begins on ${kernel.host} with an outdated replica of ${disk}`);
    this.#world.watcher.copyStarts(kernel.host, disk, this.copyOf(kernel.host, disk) ?? 0);
  }

  jobsOf(guest: SimGuest): readonly MirrorJob[] {
    return (this.#jobs.get(guest) ?? []).map(({ disk, state, since, pending, own_failed, size_bytes }) => {
      const even = state === 'in-sync' && pending === null;
      const now = state === 'in-sync' && !even ? 'copying' : state;
      return {
        disk: disk.uuid,
        state: now,
        size_bytes: size_bytes ?? disk.mirror!.size_bytes,
        since,
        left_bytes: even ? 0 : 1,
        ...(own_failed && { own_failed }),
      };
    });
  }

  /**
   * Returns whether the guest has a pending write. A guest that is told to pause waits for its writes, and
   * does not answer until they end.
   */
  stalls(guest: SimGuest): boolean {
    return (this.#jobs.get(guest) ?? []).some(isWriting);
  }

  /** Starts the jobs that fill the replicas of new disks. `volumes` has those disks by the old UUIDs. */
  beginMove(kernel: Kernel, guest: SimGuest, volumes: ReadonlyMap<string, GuestDisk>): void {
    for (const job of this.#jobs.get(guest) ?? []) {
      const volume = volumes.get(job.disk.uuid);
      if (volume === undefined) continue;
      this.#world.data.copy(kernel.host, job.disk.uuid, volume.uuid);
      const fresh = { pending: null, flying: null, file: null, copies_until_ms: 0, copies_most_ms: all_ms };
      job.twin = { ...fresh, disk: { ...job.disk, ...volume }, state: 'copying', since: 1, twin: job };
    }
  }

  moveStates(guest: SimGuest): readonly Job['state'][] {
    return (this.#jobs.get(guest) ?? []).flatMap(({ twin }) => twin?.state ?? []);
  }

  endMove(guest: SimGuest, keep: 'old' | 'new'): void {
    for (const job of this.#jobs.get(guest) ?? []) {
      if (job.twin === undefined) continue;
      job.twin.flying = null;
      if (keep === 'new') Object.assign(job, job.twin);
      job.twin = undefined;
    }
  }

  renew(guest: SimGuest, disk: string, epoch: number, size_bytes: number): void {
    const job = this.#jobs.get(guest)?.find((one) => one.disk.uuid === disk);
    if (job === undefined) return;
    job.state = 'copying';
    job.flying = null;
    job.copies_until_ms = 0;
    job.copies_most_ms = all_ms;
    job.since = epoch;
    job.size_bytes = size_bytes;
    job.file = null;
    this.#world.marks.hit('mirror renewed');
  }

  grow(guest: SimGuest, disk: string, size_bytes: number): void {
    const job = this.#jobs.get(guest)?.find((one) => one.disk.uuid === disk);
    if (job?.state !== 'in-sync' || job.own_failed) return;
    job.size_bytes = size_bytes;
    this.#world.marks.hit('mirror grown');
  }

  errorsOf(guest: SimGuest): Pick<GuestInfo, 'paused_by_disks' | 'switched_to'> {
    const jobs = this.#jobs.get(guest) ?? [];
    const paused_by_disks = jobs.filter(({ has_paused }) => has_paused).map(({ disk }) => disk.uuid);
    const switched_to = jobs[0]?.switched_to;
    return { ...(paused_by_disks.length > 0 && { paused_by_disks }), ...(switched_to && { switched_to }) };
  }

  switchTo(kernel: Kernel, guest: SimGuest, node: string): void {
    if (this.errorsOf(guest).switched_to !== undefined) return;
    for (const job of this.#jobs.get(guest) ?? []) {
      const { unsynced_until_ms = 0 } = kernel.gate.primaries.get(job.disk.uuid) ?? {};
      if (job.state !== 'in-sync' || job.pending !== null || this.#world.time.now_ms < unsynced_until_ms)
        this.#world.fail(`O2: ${guest.guest.name} switches to a replica that may lack acknowledged writes`);
      job.switched_to = node;
    }
    this.#world.marks.hit('mirror switched');
  }

  retry(guest: SimGuest): void {
    if (this.errorsOf(guest).paused_by_disks === undefined) return;
    for (const job of this.#jobs.get(guest) ?? []) job.has_paused = false;
    guest.monitor = 'running';
  }

  #pause(kernel: Kernel, guest: SimGuest, job: Job, { sync_ms = 0 }: CopyFault): void {
    const entry = kernel.gate.primaries.get(job.disk.uuid);
    if (entry?.link) entry.unsynced_until_ms ??= this.#world.time.now_ms + sync_ms;
    job.has_paused = true;
    guest.monitor = 'stopped';
    kernel.settle(guest);
  }

  resume(guest: SimGuest, disk: string): void {
    const job = this.#jobs.get(guest)?.find((one) => one.disk.uuid === disk);
    if (job?.state === 'stopped') job.state = 'copying';
  }

  #write(kernel: Kernel, guest: SimGuest, job: Job): void {
    if (guest.gone) return;
    this.#world.time.after(this.draws.range(20, 300), () => this.#write(kernel, guest, job));
    const stands = guest.gone || guest.frozen || kernel.frozen;
    const store = this.#stores.get(kernel.host);
    if (stands || store === undefined) return;
    const { uuid } = job.disk;
    const writes =
      !isWriting(job) &&
      guest.running &&
      !job.own_failed &&
      (job.switched_to !== undefined || !this.stalled.blocks(kernel, guest));
    const fault = job.switched_to === undefined ? this.failing.get(kernel.host) : undefined;
    if (writes && fault) {
      if (fault.pauses && job.disk.pauses_on_error) this.#pause(kernel, guest, job, fault);
      else job.own_failed = true;
      this.#world.marks.hit('own copy failed');
      if (!fault.keeps) store.copies.set(uuid, 0);
    } else if (writes) {
      const next = this.#world.data.nextWrite(uuid);
      if (job.switched_to === undefined) store.copies.set(uuid, next);
      job.pending = next;
      if (job.twin) {
        store.copies.set(job.twin.disk.uuid, next);
        job.twin.pending = next;
      }
    }
    if (this.stalled.hangs(guest)) return;
    this.#drive(kernel, guest, job);
    if (job.twin) this.#drive(kernel, guest, job.twin);
  }

  #drive(kernel: Kernel, guest: SimGuest, job: Job): void {
    const { uuid } = job.disk;
    if (job.state === 'stopped') {
      this.#acknowledge(kernel, job);
      return;
    }
    const entry = kernel.gate.primaries.get(uuid);
    if (entry?.mode === 'release') {
      if (job.switched_to)
        this.#world.fail(`O2: ${kernel.host} releases the gate of the switched disk ${uuid}`);
      entry.waits_since_ms = null;
      entry.link = null;
      job.state = 'stopped';
      job.flying = null;
      this.#acknowledge(kernel, job);
      return;
    }
    // During a resync, a write to a dirty block is acknowledged at once. The resync sends the block later.
    if (job.state === 'copying') this.#acknowledge(kernel, job);
    const has_work = job.pending !== null || job.state === 'copying';
    if (entry === undefined || !has_work) return;
    entry.waits_since_ms ??= this.#world.time.now_ms;
    if (entry.mode === 'hold' || entry.peer === null) return;
    if (job.flying !== null && job.flying === entry.link) return;
    entry.link ??= { from: kernel.host, epoch: entry.spec.epoch };
    job.flying = entry.link;
    this.#send(kernel, guest, job, entry, entry.link);
  }

  #late_ms({ sending }: SimGuest): number {
    // A migration uses the same link, so the guest's last write may still be in flight when all of its memory
    // has arrived.
    if (sending?.state === 'active') return this.draws.range(0.2, 400);
    return this.draws.chance(this.#world.habits.late_writes ?? 0.002)
      ? this.draws.range(500, 8_000)
      : this.draws.range(0.2, 4);
  }

  /**
   * Sends one write to the secondary and handles the answer. If either is lost, the next call of `#drive`
   * sends it again.
   */
  #send(kernel: Kernel, guest: SimGuest, job: Job, entry: Primary, link: Link): void {
    const { uuid } = job.disk;
    const peer = entry.peer!;
    // Frames can be delayed in the network for a long time, and the sender may have stopped before they
    // arrive.
    const late_ms = this.#late_ms(guest);
    const lost = () => {
      if (entry.link === link) entry.link = null;
    };
    const content = job.switched_to ? job.pending! : this.copyOf(kernel.host, uuid);
    const { data } = this.#world;
    // Any resync may copy the damaged block, but a single write never does.
    const resynced = job.state === 'copying' ? data.openContentOf(data.find(kernel.host, uuid)) : null;
    if (!this.#world.reaches(kernel.host, peer)) return void this.#world.time.after(300, lost);
    this.#world.time.after(late_ms, () => {
      const there = this.#kernels.get(peer);
      const replica = there?.gate.replicas.get(uuid);
      const store = this.#stores.get(peer);
      if (there === undefined || there.frozen || !there.on || replica === undefined || store === undefined)
        return lost();
      if (!this.#admits(replica, link, store)) return lost();
      const stall = this.stalled.faultOn(peer);
      if (stall === 'hangs') return lost();
      const errno = this.failing.has(peer) ? 5 : stall && 28;
      entry.reason = errno ? `the export answered error ${errno}` : '';
      if (entry.reason !== '') {
        this.#world.marks.hit('second copy refused a write');
        return lost();
      }
      // Blocks that were sent to an earlier file are not sent again, so a re-created file never becomes
      // complete.
      const file = store.files.get(uuid) ?? null;
      job.file ??= file;
      const { damage } = resynced ?? data.openContentOf(data.find(peer, uuid));
      if (job.file === file) data.overwrite(peer, uuid, { write: content ?? 0, damage });
      if (store.ages.spoiled.delete(uuid) && (job.file !== file || job.copies_most_ms !== all_ms))
        this.#world.fail(`O2: the outdated replica of ${uuid} on ${peer} gets only the blocks of a bitmap`);
      this.#world.time.after(this.draws.range(0.2, 4), () => {
        if (guest.gone || entry.link !== link || !this.#world.reaches(peer, kernel.host)) return lost();
        kernel.whenOn(() => this.#answered(kernel, guest, job, entry, link, content));
      });
    });
  }

  /**
   * Returns whether the secondary accepts a write on this connection. A new connection replaces the old one,
   * whose writes in flight are then refused.
   */
  #admits(replica: Replica, link: Link, store: MirrorStore): boolean {
    const { spec, from } = replica;
    const closed = store.promises.get(spec.disk)?.closed ?? 0;
    if (link.from !== from || link.epoch !== spec.epoch || spec.epoch <= closed) return false;
    if (replica.link === link) return true;
    if (dropped.has(link)) return false;
    if (replica.link !== null) dropped.add(replica.link);
    replica.link = link;
    return true;
  }

  #answered(
    kernel: Kernel,
    guest: SimGuest,
    job: Job,
    entry: Primary,
    link: Link,
    content: number | undefined,
  ): void {
    if (guest.gone || job.flying !== link || entry.link !== link) return;
    job.flying = null;
    entry.waits_since_ms = null;
    const { time, marks } = this.#world;
    if (job.state === 'copying') {
      // The resync copies more than this one write, so it takes additional time.
      if (job.copies_until_ms === 0)
        job.copies_until_ms = time.now_ms + this.draws.range(100, job.copies_most_ms);
      if (time.now_ms < job.copies_until_ms || this.copyOf(kernel.host, job.disk.uuid) !== content) return;
      job.copies_until_ms = 0;
      job.state = 'in-sync';
      marks.hit('mirror copied');
    }
    if (job.pending === content) this.#acknowledge(kernel, job);
  }

  #acknowledge(kernel: Kernel, job: Job): void {
    const { pending } = job;
    if (pending === null) return;
    job.pending = null;
    if (isWriting(job)) return;
    this.#world.data.acknowledge(job.disk.uuid, pending);
    if (job.twin) this.#world.watcher.wrote(kernel.host, job.twin.disk.uuid, pending);
    const holder = (job.switched_to && kernel.gate.primaries.get(job.disk.uuid)?.peer) || kernel.host;
    this.#world.watcher.wrote(holder, job.disk.uuid, pending);
  }
}

/** The connections that have been closed or replaced. Their writes in flight are refused. */
const dropped = new WeakSet<Link>();

export interface MirrorDeps {
  readonly world: World;
  readonly kernel: Kernel;
  readonly proc: SimProcess;
  readonly store: MirrorStore;
  /** Returns the random generator. It is used only if there are mirrored disks. */
  readonly knobs: () => Knobs;
}

export function createSimMirror({ world, kernel, proc, store, knobs }: MirrorDeps): MirrorDriver {
  const turns = createTurns();
  const promised = (disk: string) => store.promises.get(disk) ?? { withdrawn: 0, closed: 0 };

  async function promise(disk: string, more: Partial<{ withdrawn: number; closed: number }>): Promise<void> {
    await proc.sleep(0.1 + knobs().exponential(world.habits.sync_ms));
    const before = promised(disk);
    store.promises.set(disk, {
      withdrawn: Math.max(before.withdrawn, more.withdrawn ?? 0),
      closed: Math.max(before.closed, more.closed ?? 0),
    });
    await proc.sleep(0.1);
  }

  const tell = <T>(act: () => T): Promise<T> => proc.answer(knobs().range(0.2, 8), act);

  function primary(disk: string): Primary {
    const known = kernel.gate.primaries.get(disk);
    if (known === undefined) throw new DriverError('failed', `the gate does not know ${disk}`);
    return known;
  }

  function setMode(disk: string, mode: Primary['mode'], epoch: number): void {
    const known = primary(disk);
    const least = Math.max(known.spec.epoch, known.released);
    if (epoch < least) throw new DriverError('failed', `mode ${mode}: epoch is ${epoch}, expected ${least}`);
    if (mode !== known.mode) {
      if (known.link !== null) dropped.add(known.link);
      known.link = null;
    }
    known.mode = mode;
    known.released = mode === 'release' ? epoch : 0;
  }

  async function close(disk: string, epoch: number): Promise<void> {
    await promise(disk, { closed: epoch });
    await tell(() => {
      const replica = kernel.gate.replicas.get(disk);
      if (replica?.link) dropped.add(replica.link);
      kernel.gate.replicas.delete(disk);
    });
  }

  return {
    capabilities: () => tell(() => ({ available: true, reason: '', details: {} })),
    identity: () => tell(() => ({ port: 1822, fingerprint: kernel.host })),
    switches: {
      get: async (instance) => store.switches.get(instance) ?? null,
      set: async (instance, note) =>
        void (note ? store.switches.set(instance, note) : store.switches.delete(instance)),
    },
    socketOf: (disk) => `/run/p-${disk}`,
    lead: (spec, peer) =>
      turns.take(spec.disk, () =>
        tell((): undefined => {
          const { withdrawn } = promised(spec.disk);
          const at = peer?.fingerprint ?? null;
          const known = kernel.gate.primaries.get(spec.disk);
          if (known === undefined) {
            const fresh = {
              spec,
              peer: at,
              mode: 'hold',
              released: 0,
              link: null,
              waits_since_ms: null,
            } as const;
            kernel.gate.primaries.set(spec.disk, { ...fresh });
            return;
          }
          if (spec.epoch < known.spec.epoch)
            throw new DriverError('failed', `epoch is ${spec.epoch}, expected ${known.spec.epoch}`);
          if (known.mode === 'release' && known.released <= withdrawn) setMode(spec.disk, 'hold', spec.epoch);
          if (spec.epoch !== known.spec.epoch || at !== known.peer) {
            if (known.link !== null) dropped.add(known.link);
            known.link = null;
          }
          known.spec = spec;
          known.peer = at;
          if (at === null && known.mode === 'relay') setMode(spec.disk, 'hold', spec.epoch);
        }),
      ),
    release: (disk, epoch) =>
      turns.take(disk, async () => {
        if (epoch <= promised(disk).withdrawn)
          throw new DriverError('invalid', `the release of ${promised(disk).withdrawn} was withdrawn`);
        await tell(() => setMode(disk, 'release', epoch));
        world.marks.hit('mirror released');
      }),
    relay: (disk, epoch) =>
      turns.take(disk, async () => {
        await promise(disk, { withdrawn: epoch });
        await tell(() => setMode(disk, 'relay', epoch));
      }),
    // Simulated replicas are only numbers, so this gate does not offer checksum comparison in its status.
    compare: () => Promise.reject(new DriverError('invalid', 'this gate does not compare')),
    withdraw: (disk, epoch) => turns.take(disk, () => promise(disk, { withdrawn: epoch })),
    withdrawn: async (disk) => promised(disk).withdrawn,
    follow: (spec, peer_fingerprint) =>
      turns.take(spec.disk, async () => {
        if (spec.epoch <= promised(spec.disk).closed)
          throw new DriverError('invalid', `the door of ${promised(spec.disk).closed} was closed`);
        if (spec.epoch <= (store.closed_before_restore.get(spec.disk) ?? 0))
          world.fail(`O2: ${kernel.host} exports ${spec.disk} in epoch ${spec.epoch}, which it had closed`);
        await tell(() => {
          world.mirrors.followed(kernel, spec.disk);
          if (!store.copies.has(spec.disk)) store.copies.set(spec.disk, 0);
          if (!store.files.has(spec.disk)) store.files.set(spec.disk, {});
          const known = kernel.gate.replicas.get(spec.disk);
          const same = known?.spec.epoch === spec.epoch && known.from === peer_fingerprint;
          if (same) return;
          if (known !== undefined && spec.epoch < known.spec.epoch)
            throw new DriverError('failed', `epoch is ${spec.epoch}, expected ${known.spec.epoch}`);
          if (known?.link) dropped.add(known.link);
          kernel.gate.replicas.set(spec.disk, { spec, from: peer_fingerprint, link: null });
        });
      }),
    close: (disk, epoch) => turns.take(disk, () => close(disk, epoch)),
    forget: (disk, epochOf) =>
      turns.take(disk, async () => {
        const delay_ms = world.slow_volume_calls.get(`${kernel.host} forget`);
        if (world.slow_volume_calls.delete(`${kernel.host} forget`)) await proc.sleep(delay_ms!);
        await close(disk, (epochOf?.(disk) ?? 1) - 1);
        await tell(() => {
          kernel.gate.primaries.delete(disk);
          if (epochOf?.(disk) === undefined) store.promises.delete(disk);
        });
      }),
    status: () =>
      tell(() => [
        ...[...kernel.gate.primaries.values()].map(
          ({ spec, mode, link, waits_since_ms, reason = '', unsynced_until_ms = 0 }): MirrorStatus => ({
            role: 'primary',
            disk: spec.disk,
            epoch: spec.epoch,
            mode,
            waiting_ms:
              waits_since_ms === null
                ? world.mirrors.stalled.gateWaitMs(kernel, spec.disk)
                : world.time.now_ms - waits_since_ms,
            connected: link !== null,
            reason,
            ...(world.time.now_ms < unsynced_until_ms && { unsynced: true }),
          }),
        ),
        ...[...kernel.gate.replicas.values()].map(
          ({ spec, link }): MirrorStatus => ({
            role: 'replica',
            disk: spec.disk,
            epoch: spec.epoch,
            connected: link !== null,
            reason: '',
          }),
        ),
      ]),
  };
}
