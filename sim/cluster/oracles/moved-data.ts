/**
 * Oracle O2 for disks that move to another pool: a guest never runs on a volume that has missed one of its
 * writes. A guest is taken to write whenever it starts to run, and before and after each step of a move.
 * mirror.ts checks the single replicas of mirrored disks.
 */

interface Content {
  /** A disk and all its copies share this count. */
  readonly disk: { writes: number };
  writes: number;
}

export class MovedData {
  readonly #volumes = new Map<string, Content>();

  /** Records that the volume `to` has what `from` has now. */
  copied(from: string, to: string): void {
    if (!this.#volumes.has(from)) this.#volumes.set(from, { disk: { writes: 0 }, writes: 0 });
    this.#volumes.set(to, { ...this.#volumes.get(from)! });
  }

  /** Records a write to `volume`, and to `copy` if there is one. Returns false if `volume` was outdated. */
  write(volume: string, copy = ''): boolean {
    const disk = this.#volumes.get(volume)?.disk;
    if (disk === undefined) return true;
    for (const content of [this.#volumes.get(volume), this.#volumes.get(copy)])
      if (content?.writes === disk.writes) content.writes += 1;
    disk.writes += 1;
    return this.hasAllOf(volume, volume);
  }

  /** Records that the administrator has returned to `volume`, and has given up the writes that it lacks. */
  returnedTo(volume: string): void {
    const content = this.#volumes.get(volume);
    if (content === undefined) return;
    content.disk.writes += 1;
    content.writes = content.disk.writes;
  }

  /** Whether `volume` has every write to `original` and to its copies. */
  hasAllOf(volume: string, original: string): boolean {
    const content = this.#volumes.get(volume);
    if (content === undefined) return volume === original;
    return content.disk === this.#volumes.get(original)?.disk && content.writes === content.disk.writes;
  }
}
