/**
 * The oracles O19 to O24 (docs/internals/simulator.md), which check that replication between two clusters
 * (sites) loses and corrupts no data. The content of a disk is a number: a guest writes a new one to all of
 * its disks whenever it starts or stops running, and at each capture. A capture is the snapshot that is sent
 * to the other site as a recovery point. The oracle sees only what hosts do and what the operator has
 * requested, and never reads the sites' replication roles.
 */

/** One copy of an instance, with the names of its volumes. */
export interface Copy {
  readonly site: string;
  readonly uuid: string;
  readonly name: string;
  readonly volumes: readonly string[];
}

interface History {
  /** The newest write that must not be lost. */
  latest: number;
  readonly captured: Set<number>;
  /** The guest's last write at each site. */
  readonly written: Map<string, number>;
  /** The writes that the other site's guest has started from, or that the operator has given up. */
  readonly dispensable: Set<number>;
  /** The running copy at each site. */
  readonly running: Map<string, Copy>;
}

/** The content of a new volume. `torn` is the content of a partly written one. */
export const blank = 0;
export const torn = -1;

/** The shortest interval and the smallest retention that the workload's replication rules use. */
export const least_schedule = { every_s: 20, keep: 3 } as const;

export class SiteOracle {
  /** The instances that the operator has promoted by force since the sites last agreed. */
  readonly forced = new Set<string>();
  /**
   * The name of a site that is starting after a total power cut, or null. No guest of an instance that the
   * other site has promoted may start there.
   */
  cold_site: string | null = null;
  /**
   * If true, every new instance is tracked and may be restored or promoted by force. Set it when there are no
   * more rehearsals.
   */
  watches_all = false;
  /** How often each checked situation has occurred. */
  readonly counts = {
    switched: 0,
    promoted: 0,
    ran_twice: 0,
    loaded: 0,
    rehearsed: 0,
    pruned: 0,
    restored: 0,
  };
  readonly #contents = new Map<string, number>();
  readonly #histories = new Map<string, History>();
  /** The UUID of the instance that has written each volume. */
  readonly #owners = new Map<string, string>();
  readonly #fail: (what: string) => void;
  #writes = 0;

  constructor(fail: (what: string) => void) {
    this.#fail = fail;
  }

  /**
   * Starts tracking an instance. Call this before its guest first runs. Untracked guests count as the
   * temporary copies that a rehearsal (a test of disaster recovery) starts.
   */
  watch(uuid: string): void {
    const [captured, dispensable] = [new Set([blank]), new Set<number>()];
    this.#histories.set(uuid, {
      latest: blank,
      captured,
      dispensable,
      written: new Map(),
      running: new Map(),
    });
  }

  sitesRunning(uuid: string): readonly string[] {
    return [...this.#historyOf(uuid)!.running.keys()];
  }

  contentOf(volumes: readonly string[]): number {
    const [first = blank, ...rest] = volumes.map((volume) => this.#contents.get(volume) ?? blank);
    return rest.every((content) => content === first) ? first : torn;
  }

  guestRuns(copy: Copy, runs: boolean): void {
    const history = this.#historyOf(copy.uuid);
    if (history === undefined) {
      if (runs) this.counts.rehearsed += 1;
      this.writtenByOther(copy);
      return;
    }
    if (runs) {
      this.#judgeStart(copy, history);
      history.running.set(copy.site, copy);
    } else history.running.delete(copy.site);
    this.#write(copy, history);
  }

  /** Checks a write to these volumes that comes from neither their own guest nor replication. */
  writtenByOther({ site, name, volumes }: Copy): void {
    if (volumes.some((volume) => this.#owners.has(volume)))
      this.#fail(`O23: a rehearsal at ${site} writes to the disks of a replicated instance, as ${name}`);
  }

  capture(copy: Copy): number {
    const history = this.#historyOf(copy.uuid)!;
    const content = this.contentOf(copy.volumes);
    if (content !== torn) history.captured.add(content);
    const running = history.running.get(copy.site);
    if (running) this.#write(running, history);
    return content;
  }

  /** Called before replication replaces the content of a copy. */
  loadBegins({ site, uuid, name, volumes }: Copy, content: number): void {
    const { written, dispensable } = this.#historyOf(uuid)!;
    const present = this.contentOf(volumes);
    this.counts.loaded += 1;
    if (present === written.get(site) && present !== content && !dispensable.has(present))
      this.#fail(
        `O22: the diverged disks of ${name} at ${site} are overwritten, and nobody has released them`,
      );
  }

  load({ site, uuid, name }: Copy, volume: string, content: number): void {
    if (this.sitesRunning(uuid).includes(site))
      this.#fail(`O19: a recovery point is written to the disks of ${name} at ${site} while it runs there`);
    this.#contents.set(volume, content);
    this.#owners.set(volume, uuid);
  }

  released(site: string, uuid: string): void {
    const { written, dispensable } = this.#historyOf(uuid)!;
    dispensable.add(written.get(site) ?? blank);
  }

  /** Called when the sites agree on their roles again. From then on, no write of this copy may be lost. */
  agreed({ uuid, volumes }: Copy): void {
    if (this.forced.delete(uuid)) this.#historyOf(uuid)!.latest = this.contentOf(volumes);
  }

  pointDeleted(id: string, age_s: number, newer: number): void {
    const { every_s, keep } = least_schedule;
    this.counts.pruned += 1;
    if (newer < keep || age_s < every_s * (keep - 1))
      this.#fail(
        `O24: recovery point ${id} is deleted after ${Math.round(age_s)} s, with ${newer} newer points`,
      );
  }

  /** Called when a backup has been restored to new disks. Their content counts as written at this site. */
  restored(copy: Copy): void {
    this.counts.restored += 1;
    this.#write(copy, this.#historyOf(copy.uuid)!);
  }

  #historyOf(uuid: string): History | undefined {
    if (this.watches_all && !this.#histories.has(uuid)) {
      this.watch(uuid);
      this.forced.add(uuid);
    }
    return this.#histories.get(uuid);
  }

  #judgeStart({ site, uuid, name, volumes }: Copy, history: History): void {
    const content = this.contentOf(volumes);
    const is_forced = this.forced.has(uuid);
    const is_own = content === history.written.get(site);
    if (!is_own && !history.captured.has(content))
      this.#fail(`O19: ${name} starts at ${site} on disks that equal no captured instant`);
    if (history.running.size > 0 && !history.running.has(site)) {
      this.counts.ran_twice += 1;
      if (!is_forced) this.#fail(`O21: ${name} runs at both sites, and nobody has forced a promotion`);
    }
    if (is_forced && site === this.cold_site)
      this.#fail(
        `O21: ${name} starts after a cold start of ${site}, although the site that has promoted it answers`,
      );
    if (!is_forced && content !== history.latest)
      this.#fail(
        `O20: ${name} starts at ${site} with write ${content}, but its last write was ${history.latest}`,
      );
    history.captured.delete(blank);
    if (is_own || content === blank) return;
    history.dispensable.add(content);
    this.counts[is_forced ? 'promoted' : 'switched'] += 1;
  }

  #write({ site, uuid, volumes }: Copy, history: History): void {
    history.latest = ++this.#writes;
    history.written.set(site, history.latest);
    for (const volume of volumes) {
      this.#contents.set(volume, history.latest);
      this.#owners.set(volume, uuid);
    }
  }
}
