/**
 * Compares the replicas of this host's mirrored disks in the background (docs/internals/mirror.md). It only
 * reads, holds no lock, and gives way to jobs that lock the instance (`isUsedByJob`). The leader takes no
 * part, except to record the result.
 */
import { clusterParameter } from '../../../../config/cluster/cluster-parameters.ts';
import { levelHasCommand } from '../../../../config/commands.ts';
import { comparisonOf } from '../../../../config/disks/comparisons.ts';
import type { ComparisonOutcome } from '../../../../config/disks/tables.ts';
import { timeScale } from '../../../../config/ha/ha-settings.ts';
import type { Disk } from '../../../../config/model.ts';
import { chunksWithData } from '../../../../drivers/storage/copy/visit-chunks.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { sleep } from '../../../../runtime/sleep.ts';
import { startTask, type Task } from '../../../../runtime/task.ts';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import { hypervisorOf, storageOf } from '../../../base/host/drivers.ts';
import type { ActionWorld } from '../../../base/steps/types.ts';
import type { Mesh } from '../../../base/typed-mesh.ts';
import { chunk_bytes, type Hasher, hash_method, hasherOf, mayDiscard, replicaMaps } from '../compare.ts';
import { type MirroredDisk, mirroredDisks, otherNode } from '../disks.ts';
import { isUsedByJob } from '../used-by-job.ts';
import { findDifference } from './find-difference.ts';
import { day_s, overdueBy, Turn } from './schedule.ts';
import { comparedAt, SuspectReplicas } from './suspects.ts';

type World = Pick<ActionWorld, 'env' | 'state' | 'drivers' | 'node_uuid' | 'mayStart' | 'ask' | 'propose'>;

const tick_ms = 60_000;
const turn_ms = 30_000;
/** A comparison must fail this many times without progress before its error is recorded. */
const max_failures = 5;

/** The progress of the comparison of one pair of replicas. It is kept only in memory. */
interface Progress {
  readonly since: number;
  done_bytes: number;
  failures: number;
  ended_ms?: number;
  /**
   * Set if a node has requested a new comparison. The value is the time of the last comparison before the
   * request, or null if there was none.
   */
  wanted_after?: number | null;
}

/** Thrown when a comparison has to pause. The comparison continues later at the same offset. */
class Interrupted extends Error {}

export class ComparisonLoop {
  readonly #world: World;
  readonly #turn = new Turn();
  readonly #suspects: SuspectReplicas | undefined;
  #progress: ReadonlyMap<string, Progress> = new Map();
  readonly #task: Task;

  constructor(world: World, mesh: Pick<Mesh, 'handle'>) {
    this.#world = world;
    mesh.handle('mirror.compare-turn', async (_from, { disk, is_over }) => this.#claim(disk, is_over));
    mesh.handle('mirror.compare-soon', async (_from, { disk, compared_at }) => this.#want(disk, compared_at));
    const { skipped_syncs } = world.drivers.mirror;
    this.#suspects = skipped_syncs && new SuspectReplicas(world, skipped_syncs);
    this.#task = startTask(world.env, 'replica-comparison', {
      every_ms: () => this.#pauseMs(),
      on_failure: ['info', 'cannot compare replicas yet'],
      no_problem: 'It also fails while the other node is unreachable.',
      run: () => this.#pass(),
    });
  }

  stop(): void {
    this.#suspects?.stop();
    this.#task.stop();
  }

  #claim(disk: string, is_over: boolean): boolean {
    return this.#turn.claim(disk, this.#world.env.now_ms(), is_over ? 0 : turn_ms);
  }

  #pauseMs(): number {
    const { env, state } = this.#world;
    const cluster = state.get('cluster', 'cluster');
    // A node takes part in one comparison at a time. The delay is random, so that two nodes do not keep
    // blocking each other.
    return tick_ms * (cluster ? timeScale(cluster) : 0.1) * (0.5 + env.random());
  }

  #mayCompare(): boolean {
    const cluster = this.#world.state.get('cluster', 'cluster');
    if (this.#task.signal.aborted || !cluster || this.#world.mayStart() !== null) return false;
    return levelHasCommand(cluster.feature_level, 'mirror-compared');
  }

  /** Returns the time between two comparisons of a disk, or 0 if it is not to be compared. */
  #interval_s(disk: Disk): number {
    const { state } = this.#world;
    const interval_s = clusterParameter(clusterOf(state), 'replica_compare_days') * day_s;
    // A disk for which a node has requested a comparison (suspects.ts) is compared even if regular
    // comparisons are turned off.
    return interval_s === 0 && this.#isWanted(disk) ? day_s : interval_s;
  }

  #isWanted(disk: Disk): boolean {
    return this.#progress.get(disk.uuid)?.wanted_after === comparedAt(this.#world.state, disk);
  }

  /**
   * Notes a request to compare a disk soon. A request for a disk that this loop has not seen yet is dropped,
   * which is safe because the caller repeats it.
   */
  #want(disk: string, compared_at: number | null): null {
    const progress = this.#progress.get(disk);
    if (progress) progress.wanted_after = compared_at;
    return null;
  }

  #askForSuspects(): void {
    const { env, state, ask, node_uuid } = this.#world;
    for (const { disk, instance } of this.#suspects?.due() ?? []) {
      const compared_at = comparedAt(state, disk);
      if (instance.owner.node === node_uuid) this.#want(disk.uuid, compared_at);
      else
        ask(instance.owner.node, 'mirror.compare-soon', { disk: disk.uuid, compared_at }).catch(
          ({ message }: Error) => env.log('debug', 'cannot ask for a comparison', { error: message }),
        );
    }
  }

  async #pass(): Promise<void> {
    const { env, state, node_uuid } = this.#world;
    if (!this.#mayCompare()) return;
    const all = state
      .find('instances', `owner ${node_uuid}`)
      .flatMap((instance) => mirroredDisks(state, instance))
      .map((mirrored) => {
        const {
          disk,
          mirror: { since },
        } = mirrored;
        const known = this.#progress.get(disk.uuid);
        const progress: Progress = known?.since === since ? known : { since, done_bytes: 0, failures: 0 };
        return { mirrored, progress };
      });
    this.#progress = new Map(all.map(({ mirrored, progress }) => [mirrored.disk.uuid, progress]));
    this.#askForSuspects();
    const timed = all.map(({ mirrored, progress }) => {
      const { disk } = mirrored;
      const counted_s = progress.ended_ms && (env.now_ms() - progress.ended_ms) / 1000;
      const times = { interval_s: this.#interval_s(disk), wall_s: env.wall_s(), counted_s };
      const overdue_s = overdueBy(disk, comparisonOf(state, disk), times, this.#isWanted(disk));
      return { mirrored, progress, overdue_s };
    });
    for (const { mirrored, progress, overdue_s } of timed.sort((a, b) => b.overdue_s - a.overdue_s))
      if (overdue_s >= 0 && this.#mayRead(mirrored) && (await this.#shouldBeEqual(mirrored)))
        await this.#attempt(mirrored, progress);
  }

  #mayRead({ disk, mirror: { epoch } }: MirroredDisk): boolean {
    const { state, node_uuid } = this.#world;
    const mirror = state.get('disks', disk.uuid)?.mirror;
    const instance = state.get('instances', disk.instance);
    if (!this.#mayCompare() || this.#interval_s(disk) === 0) return false;
    if (instance?.owner.node !== node_uuid || instance.migration) return false;
    return (
      mirror?.epoch === epoch &&
      mirror.in_sync.length > 1 &&
      !mirror.own_failed &&
      !isUsedByJob(state, instance)
    );
  }

  /**
   * Returns whether the replicas must match, which is so if the guest runs or has stopped cleanly (`even`). A
   * crashed or paused guest may have left an unacknowledged write on only one replica.
   */
  async #shouldBeEqual({ disk, instance }: MirroredDisk): Promise<boolean> {
    const { state, drivers } = this.#world;
    if (state.get('disks', disk.uuid)?.mirror?.even) return true;
    const guests = await hypervisorOf(drivers, instance.hypervisor).list();
    return guests.some((guest) => guest.uuid === instance.uuid && guest.state === 'running');
  }

  async #claimBoth(mirrored: MirroredDisk, is_over: boolean): Promise<boolean> {
    const { ask, node_uuid } = this.#world;
    const disk = mirrored.disk.uuid;
    if (!this.#claim(disk, is_over)) return false;
    return await ask(otherNode(mirrored, node_uuid), 'mirror.compare-turn', { disk, is_over }).catch(
      () => false,
    );
  }

  async #attempt(mirrored: MirroredDisk, progress: Progress): Promise<void> {
    const { env, propose } = this.#world;
    let outcome: ComparisonOutcome;
    try {
      outcome = { differs_at: await this.#compare(mirrored, progress) };
    } catch (error) {
      if (error instanceof Interrupted || ++progress.failures < max_failures) return;
      outcome = { error: (error as Error).message.slice(0, 300).toWellFormed() };
    } finally {
      await this.#claimBoth(mirrored, true);
    }
    if (!(await this.#shouldBeEqual(mirrored)) || !this.#mayRead(mirrored)) return;
    const { disk, mirror, instance } = mirrored;
    await propose({
      type: 'mirror-compared',
      time: env.wall_s(),
      disk: disk.uuid,
      if_epoch: mirror.epoch,
      outcome,
    });
    env.log('info', 'compared the replicas of a disk', {
      instance: instance.name,
      disk: disk.uuid,
      ...outcome,
    });
    progress.ended_ms = env.now_ms();
    if (!('error' in outcome)) progress.done_bytes = 0;
  }

  async #compare(mirrored: MirroredDisk, progress: Progress): Promise<number | null> {
    const { env, state, drivers, ask, node_uuid } = this.#world;
    const { disk, spec } = mirrored;
    const pause = (delay_ms: number) => sleep(env, delay_ms);
    const yielding =
      (hash: Hasher): Hasher =>
      (range) =>
        this.#mayRead(mirrored) ? hash(range) : Promise.reject(new Interrupted());
    const own = yielding(hasherOf(storageOf(drivers, disk.dev_type), spec));
    const other = yielding((range) =>
      ask(otherNode(mirrored, node_uuid), hash_method, { ...range, disk: disk.uuid }),
    );
    const options = { pause, discards: await mayDiscard(this.#world, mirrored.instance) };
    const size_bytes = spec.size * bytes_per_mib;
    if (!(await this.#claimBoth(mirrored, false))) throw new Interrupted();
    const range = { from_bytes: progress.done_bytes, size_bytes, chunk_bytes };
    for await (const { offset, length } of chunksWithData(replicaMaps(this.#world, mirrored), range)) {
      if (!(await this.#claimBoth(mirrored, false))) throw new Interrupted();
      const begun_ms = env.now_ms();
      const differs_at = await findDifference(own, other, { offset, length }, options);
      if (differs_at !== null) return differs_at;
      progress.done_bytes = offset + length;
      progress.failures = 0;
      const bytes_per_s = clusterParameter(clusterOf(state), 'replica_compare_rate') * bytes_per_mib;
      await pause(begun_ms + (1000 * length) / bytes_per_s - env.now_ms());
    }
    return null;
  }
}
