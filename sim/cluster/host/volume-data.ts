/**
 * What each volume of the simulated hosts holds. The content follows the calls of the drivers and the writes
 * of the guests, and never the replicated state, so that oracles/last-copy.ts can judge a loss for itself.
 */
import type { MirrorStore } from './mirror.ts';

export interface Content {
  /** The number of the last write that the volume has, or 0 if it is empty. */
  readonly write: number;
  /** Each silent damage gets a higher number, which is copied with the data. It is 0 without any. */
  readonly damage: number;
}

/** A disk shares this object with all disks that were copied from it. */
export interface History {
  /** A current copy has this write. */
  acknowledged: number;
  last_write: number;
}

export interface Volume {
  /** Null on shared storage. */
  readonly host: string | null;
  readonly disk: string;
  readonly path: string;
  /** Set if the volume was renamed. It is the disk for which the volume was created. */
  readonly origin?: string;
  /** Set for a replica of a mirrored disk, whose last write is in this store. */
  readonly store?: MirrorStore;
  /** Set for a DRBD replica, whose writes are in the model of DRBD. */
  readonly is_drbd?: true;
}

/** Describes content that Skein has just deleted or overwritten. */
export interface Destruction {
  readonly how: 'deletes' | 'overwrites';
  readonly by: string;
  readonly volume: Volume;
  readonly content: Content;
  /** When the agent called its driver. */
  readonly decided_ms: number;
}

export interface VolumeDataDeps {
  now_ms(): number;
  /** The share of the acknowledged writes that a DRBD replica has. */
  drbdHolds(host: string, disk: string): 'all' | 'some' | 'none';
  destroyed(destruction: Destruction): void;
}

const empty: Content = { write: 0, damage: 0 };

export class VolumeData {
  readonly #deps: VolumeDataDeps;
  readonly #volumes = new Map<string, Map<string | null, Volume>>();
  readonly #contents = new WeakMap<Volume, Content>();
  readonly #histories = new Map<string, History>();
  readonly #vanished = new Set<Volume>();
  #damages = 0;

  constructor(deps: VolumeDataDeps) {
    this.#deps = deps;
  }

  historyOf(disk: string): History {
    if (!this.#histories.has(disk)) this.#histories.set(disk, { acknowledged: 0, last_write: 0 });
    return this.#histories.get(disk)!;
  }

  /** Returns the volume through which the host reaches the disk. */
  find(host: string, disk: string): Volume | undefined {
    const places = this.#volumes.get(disk);
    return places?.get(host) ?? places?.get(null);
  }

  get all(): readonly Volume[] {
    return [...this.#volumes.values()].flatMap((places) => [...places.values()]);
  }

  /** Returns the volumes of the disk, and of the disks that it was copied from or to. */
  relativesOf(disk: string): readonly Volume[] {
    return this.all.filter((volume) => this.historyOf(volume.disk) === this.historyOf(disk));
  }

  /** Returns what a reader finds, which is nothing in a volume that has vanished or was replaced. */
  contentOf(volume: Volume | undefined): Content {
    if (volume === undefined || this.#vanished.has(volume)) return empty;
    const { host, disk, store } = volume;
    const content = this.openContentOf(volume);
    if (volume.is_drbd) {
      const { acknowledged } = this.historyOf(disk);
      const writes = { all: acknowledged, some: acknowledged / 2, none: 0 };
      return { ...content, write: writes[this.#deps.drbdHolds(host!, disk)] };
    }
    if (store === undefined) return content;
    if (store.ages.spoiled.has(disk) || store.ages.missing.has(disk)) return empty;
    return { ...content, write: store.copies.get(disk) ?? 0 };
  }

  /**
   * Returns what a guest finds that has the volume open, which it still reads after the volume has vanished.
   */
  openContentOf(volume: Volume | undefined): Content {
    return (volume && this.#contents.get(volume)) ?? empty;
  }

  #set(volume: Volume, content: Content): void {
    this.#contents.set(volume, content);
    volume.store?.copies.set(volume.disk, content.write);
  }

  /** Does nothing if the volume exists. A volume that has vanished is replaced with an empty one. */
  create(volume: Volume): void {
    const places = this.#volumes.get(volume.disk) ?? new Map<string | null, Volume>();
    const present = places.get(volume.host);
    if (present === undefined || this.#vanished.delete(present)) places.set(volume.host, volume);
    this.#volumes.set(volume.disk, places);
  }

  /** Call it before the model of the replica forgets its content. */
  delete(by: string, disk: string, decided_ms: number): void {
    const volume = this.find(by, disk);
    if (volume === undefined) return;
    const content = this.contentOf(volume);
    this.#vanished.delete(volume);
    this.#volumes.get(disk)!.delete(volume.host);
    if (this.#volumes.get(disk)!.size === 0) this.#volumes.delete(disk);
    this.#deps.destroyed({ how: 'deletes', by, volume, content, decided_ms });
  }

  /** Gives a volume another UUID and path, as when a replica is set aside. It stays a copy of its disk. */
  rename(host: string, from: string, to: string, path: string): void {
    const volume = this.find(host, from);
    if (volume === undefined) return;
    const renamed = { ...volume, disk: to, path, origin: volume.origin ?? from };
    this.#volumes.get(from)!.delete(volume.host);
    this.#histories.set(to, this.historyOf(from));
    this.#contents.set(renamed, this.openContentOf(volume));
    this.create(renamed);
  }

  /** Skein puts other content into a volume. */
  overwrite(by: string, disk: string, content: Content): void {
    const volume = this.find(by, disk);
    if (volume === undefined) return;
    const before = this.contentOf(volume);
    this.#set(volume, content);
    if (content.write < before.write || content.damage !== before.damage)
      this.#deps.destroyed({
        how: 'overwrites',
        by,
        volume,
        content: before,
        decided_ms: this.#deps.now_ms(),
      });
  }

  /** Fills the new disk `to` from the disk `from`, whose history it continues. */
  copy(host: string, from: string, to: string): void {
    this.#histories.set(to, this.historyOf(from));
    const source = this.find(host, from);
    this.overwrite(
      host,
      to,
      this.#vanished.has(source!) ? this.openContentOf(source) : this.contentOf(source),
    );
  }

  /** Returns a number for the next write, above those of all earlier writes to the disk and its relatives. */
  nextWrite(disk: string): number {
    return ++this.historyOf(disk).last_write;
  }

  acknowledge(disk: string, write: number): void {
    const history = this.historyOf(disk);
    history.acknowledged = Math.max(history.acknowledged, write);
  }

  /** A guest writes to a disk, and to its copy during a move. Mirrored disks have writes of their own. */
  guestWrites(host: string, disks: readonly string[]): void {
    const volumes = disks.flatMap((disk) => this.find(host, disk) ?? []);
    if (volumes.length === 0 || volumes[0]!.store) return;
    const write = this.nextWrite(disks[0]!);
    for (const volume of volumes) this.#set(volume, { ...this.openContentOf(volume), write });
    this.acknowledge(disks[0]!, write);
  }

  /** Replaces the whole content with other data, as a restore does. */
  restore(host: string, disk: string): void {
    const volume = this.find(host, disk);
    if (volume === undefined) return;
    const write = this.nextWrite(disk);
    this.#set(volume, { write, damage: 0 });
    this.acknowledge(disk, write);
  }

  /** Changes a block of the host's replica without an error. Returns false if there is no such replica. */
  damage(host: string, disk: string): boolean {
    const volume = this.find(host, disk);
    if (volume?.store === undefined) return false;
    this.#contents.set(volume, { write: 0, damage: ++this.#damages });
    return true;
  }

  hasVanished(host: string, disk: string): boolean {
    return this.#vanished.has(this.find(host, disk)!);
  }

  /**
   * Hides the host's local volumes, or only that of one disk, as if their file system were unmounted.
   * Replicas vanish through replica-ages.ts instead.
   */
  setVanished(host: string, is_on: boolean, disk?: string): void {
    for (const volume of this.all) {
      if (volume.host !== host || volume.store || volume.is_drbd || volume.disk !== (disk ?? volume.disk))
        continue;
      if (is_on) this.#vanished.add(volume);
      else this.#vanished.delete(volume);
    }
  }

  bringAllBack(): void {
    this.#vanished.clear();
  }
}
