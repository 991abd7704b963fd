/**
 * Increments ("advances") the generation numbers of this host's replicas while they are being written, so
 * that an earlier copy of a replica can be recognized (docs/internals/mirror.md, "Replica generations"). A
 * guest's writes never wait for this.
 */

import { levelHasCommand } from '../../../../config/commands.ts';
import { secondaryRefusal } from '../../../../config/copies/secondary.ts';
import { usesDiskGate, volumeTemplate } from '../../../../config/disk-templates.ts';
import { generations_per_entry } from '../../../../config/disks/apply-generations.ts';
import { faultOn, isAbsent, recordedGeneration } from '../../../../config/disks/generations.ts';
import { cluster_key } from '../../../../config/keys.ts';
import { levelHas } from '../../../../config/levels.ts';
import type { Instance } from '../../../../config/model.ts';
import type { GuestInfo } from '../../../../drivers/hypervisor/types.ts';
import type { Generation } from '../../../../drivers/storage/types.ts';
import { startTask, type Task } from '../../../../runtime/task.ts';
import { createTurns } from '../../../../runtime/turns.ts';
import { within } from '../../../../runtime/within.ts';
import { type MirroredDisk, mirroredDisks } from '../disks.ts';
import { recallSwitch } from '../failed-primary/lost-switch.ts';
import { act_timeout_ms, type MirrorLoopDeps } from '../loop-deps.ts';
import { isUsedByJob } from '../used-by-job.ts';
import { checkReplica, faultOf, generationsOf, replicaProblem } from './check.ts';

/** If a host's replicas are written continuously, their generations are advanced once in this many passes. */
const passes_per_advance = 20;
/** After a period without writes, this many passes in a row may advance generations. */
const burst = 3;
/**
 * The minimum interval between advances of an LVM volume. Each advance rewrites the metadata of the whole
 * volume group.
 */
const volume_interval_ms = 60_000;
/**
 * A stop or a pass waits this long for the storage. An update that takes longer is recorded in the Raft log
 * separately, when it finishes.
 */
const storage_timeout_ms = 1_000;

interface Advance extends Generation {
  readonly disk: string;
  readonly since: number;
}

/** The state of a replica just before its last advance or check. */
interface Seen {
  readonly activity: string;
  readonly phase: string;
  readonly at_ms: number;
}

interface Listing {
  readonly hypervisor: string;
  readonly guests: Promise<readonly GuestInfo[]>;
  readonly until_ms: number;
}

/**
 * Returns a string that changes when writes to a replica may have begun or ended, for example at a start, a
 * migration or the loss of the other replica.
 */
const phaseOf = ({ mirror }: MirroredDisk): string =>
  `${mirror.epoch} ${mirror.in_sync.length} ${mirror.even}`;

export class GenerationLoop {
  readonly #deps: MirrorLoopDeps;
  readonly #seen = new Map<string, Seen>();
  /** For each replica that had an error or is outdated, the time of the next attempt. */
  readonly #retry_at_ms = new Map<string, number>();
  readonly #hidden = new Set<string>();
  readonly #stopping = new Set<string>();
  /**
   * The checks or advances ("visits") that are in progress, by disk. A replica whose storage hangs is not
   * visited again until its visit has ended.
   */
  readonly #visits = createTurns();
  readonly #updates = createTurns();
  #credit = burst;
  #spent = false;
  #listed: Listing | null = null;
  readonly #task: Task;

  constructor(deps: MirrorLoopDeps) {
    this.#deps = deps;
    this.#task = startTask(deps.env, 'replica-generations', {
      every_ms: () => (this.#instances().length > 0 ? this.#passMs() : null),
      on_failure: ['info', 'cannot advance the generation of a replica yet'],
      no_problem: 'It fails without a leader, and on storage that has its own problem.',
      run: () => this.#pass(),
    });
  }

  wake(): void {
    this.#task.resume();
  }

  stop(): void {
    this.#task.stop();
  }

  /**
   * Advances the generations of the instance's replicas on this host. It never rejects, and does not wait
   * long.
   * @param will_write True if the replicas are about to be written, so that the ctime of their files need not
   * be preserved.
   */
  async advance(uuid: string, will_write = false): Promise<void> {
    const { env, state } = this.#deps;
    const instance = state.get('instances', uuid);
    const disks = instance && this.#isEnabled() ? this.#replicasOf(instance) : [];
    if (disks.length === 0) return;
    const all = disks.map(async (one): Promise<Advance | null> => {
      const activity = await this.#activity(one);
      return this.#updates.take(one.disk.uuid, () => this.#update(one, activity, will_write));
    });
    const recorded = Promise.all(all).then((advances) => this.#record(advances));
    await within(env.after, recorded, storage_timeout_ms, 'advancing a generation').catch(this.#task.fail);
  }

  /**
   * Runs `stop`, which ends the instance's guest, and advances the generations before and after it. A copy
   * that was taken before the stop is then recognized as outdated.
   */
  async aroundStop<T>(uuid: string, stop: () => Promise<T>): Promise<T> {
    const { state, node_uuid, ask } = this.#deps;
    const instance = state.get('instances', uuid);
    const [first] = instance?.owner.node === node_uuid && this.#isEnabled() ? this.#replicasOf(instance) : [];
    if (first === undefined) return stop();
    // Advance before the stop. Once the guest has stopped, a change of the disk image's ctime would
    // invalidate its saved record of changed blocks, which the next incremental backup uses.
    await this.advance(uuid);
    this.#stopping.add(uuid);
    const result = await stop().finally(() => {
      this.#stopping.delete(uuid);
      this.#listed = null;
    });
    const others = first.mirror.in_sync
      .filter((node) => node !== node_uuid)
      .map((node) =>
        ask(node, 'mirror.advance', { instance: uuid }, storage_timeout_ms).catch(this.#task.fail),
      );
    await Promise.all([this.advance(uuid), ...others]);
    return result;
  }

  #isEnabled(): boolean {
    return levelHasCommand(
      this.#deps.state.get('cluster', cluster_key)?.feature_level ?? 1,
      'mirror-generations',
    );
  }

  /**
   * Returns the interval between passes. It is longer in large clusters and on hosts with many replicas,
   * which limits the number of Raft log entries and the work of a host.
   */
  #passMs(): number {
    return Math.max(500, 25 * this.#deps.state.count('nodes'), 50 * this.#seen.size);
  }

  #instances(): readonly Instance[] {
    const { state, node_uuid } = this.#deps;
    const disks = state.find('disks', `copy ${node_uuid}`).filter(({ dev_type }) => usesDiskGate(dev_type));
    return [...new Set(disks.map(({ instance }) => instance))].flatMap(
      (uuid) => state.get('instances', uuid) ?? [],
    );
  }

  #replicasOf(instance: Instance): readonly MirroredDisk[] {
    const { state, node_uuid } = this.#deps;
    return instance.forthcoming
      ? []
      : mirroredDisks(state, instance).filter(({ mirror }) => mirror.nodes.includes(node_uuid));
  }

  async #pass(): Promise<void> {
    const { env } = this.#deps;
    const all = this.#instances().flatMap((instance) => this.#replicasOf(instance));
    const known = new Set(all.map(({ disk }) => disk.uuid));
    for (const memory of [this.#seen, this.#retry_at_ms, this.#hidden])
      for (const uuid of memory.keys()) if (!known.has(uuid)) memory.delete(uuid);
    this.#credit = Math.min(burst, this.#credit + 1 / passes_per_advance);
    const has_credit = this.#credit >= 1;
    const advances: (Advance | null)[] = [];
    for (const { disk } of all) {
      // A new replica that replaces a missing one has no generation yet. Clear the retry delay, so that it
      // gets its first generation at once.
      if (
        !recordedGeneration(this.#deps.state, disk.uuid, this.#deps.node_uuid) &&
        this.#seen.delete(disk.uuid)
      )
        this.#retry_at_ms.delete(disk.uuid);
      if (this.#task.signal.aborted || this.#deps.mayStart() !== null) break;
      if (this.#visits.busy(disk.uuid) || env.now_ms() < (this.#retry_at_ms.get(disk.uuid) ?? 0)) continue;
      const visit = this.#visits
        .take(disk.uuid, () => this.#visit(disk.instance, disk.uuid, has_credit))
        .catch((error: Error) => {
          if (!this.#retry_at_ms.has(disk.uuid)) this.#task.fail(error);
          return this.#rest(disk.uuid);
        });
      await within(env.after, visit, storage_timeout_ms, 'advancing a generation').then(
        (advance) => void advances.push(advance),
        () => void visit.then((late) => this.#record([late])),
      );
    }
    if (this.#spent) this.#credit -= 1;
    this.#spent = false;
    await this.#record(advances);
  }

  #rest(disk: string): null {
    this.#retry_at_ms.set(disk, this.#deps.env.now_ms() + (passes_per_advance / 2) * this.#passMs());
    return null;
  }

  async #visit(instance_uuid: string, uuid: string, has_credit: boolean): Promise<Advance | null> {
    const { env, state, node_uuid } = this.#deps;
    const instance = state.get('instances', instance_uuid);
    const one = instance && this.#replicasOf(instance).find(({ disk }) => disk.uuid === uuid);
    if (!instance || !one) return null;
    const { disk, mirror } = one;
    if (!this.#isEnabled()) {
      if (!this.#hidden.has(uuid)) await generationsOf(this.#deps, one).hide(one.spec);
      this.#hidden.add(uuid);
      return null;
    }
    this.#hidden.delete(uuid);
    await recallSwitch(this.#deps, instance_uuid);
    if (mirror.outdated?.length === 2 && instance.owner.node === node_uuid) await this.#rescueOpenFile(one);
    if (faultOn(mirror, node_uuid)) return (await checkReplica(this.#deps, one)) ? this.#rest(uuid) : null;
    if (mirror.outdated && instance.owner.node === node_uuid) await this.#rebuildSecondary(one);
    const activity = await this.#activity(one);
    // Skip a missing or inactive volume while a job uses the instance, because the job may be creating or
    // removing the replica.
    if (activity === '' && isUsedByJob(state, instance)) return null;
    const seen = recordedGeneration(state, uuid, node_uuid) && this.#seen.get(uuid);
    const is_new_phase = seen?.phase !== phaseOf(one);
    if (seen && activity === seen.activity && !is_new_phase) return null;
    // The guest has stopped cleanly, so Skein is not writing this replica. Only check it: an advance could
    // overwrite the generation of a copy that somebody is restoring right now.
    if (seen && mirror.even) {
      await checkReplica(this.#deps, one);
      this.#seen.set(uuid, { ...seen, activity, phase: phaseOf(one) });
      return null;
    }
    if (seen && !is_new_phase && activity !== '') {
      const is_volume = volumeTemplate(disk.dev_type, disk.logical_id) !== disk.dev_type;
      if (!has_credit || (is_volume && env.now_ms() < seen.at_ms + volume_interval_ms)) return null;
      this.#spent = true;
    }
    return this.#updates.take(uuid, () => this.#update(one, activity, false));
  }

  /**
   * Returns a string that changes when the replica is written. It is empty if the volume is missing or
   * inactive.
   */
  #activity(one: MirroredDisk): Promise<string> {
    return generationsOf(this.#deps, one)
      .activity(one.spec)
      .catch(() => '');
  }

  async #rebuildSecondary({ instance, disk, mirror }: MirroredDisk): Promise<void> {
    // A missing secondary may return unchanged, and still has every write while the instance is stopped.
    const is_needless = mirror.in_sync.length === 1 || mirror.even || instance.admin_state !== 'up';
    if (is_needless && isAbsent(mirror.outdated?.[0]?.fault)) return;
    if (secondaryRefusal(this.#deps.state, instance, 'resync') !== null) return;
    if ((await replicaProblem(this.#deps, instance)) !== null) return;
    const time = this.#deps.env.wall_s();
    await this.#deps.propose({ type: 'mirror-rebuild', time, disk: disk.uuid, if_epoch: mirror.epoch });
  }

  /** Gives up an outdated secondary for a primary replica that now exists only as its guest's open file. */
  async #rescueOpenFile({ instance, disk, mirror }: MirroredDisk): Promise<void> {
    const { env, state, node_uuid, propose } = this.#deps;
    const level = state.get('cluster', cluster_key)?.feature_level ?? 1;
    const is_possible = mirror.outdated!.every(({ node, fault }) => isAbsent(fault) === (node === node_uuid));
    if (!is_possible || !levelHas(level, 'a resync from an open file')) return;
    if (secondaryRefusal(state, instance, 'resync') !== null || !(await this.#isRunning(instance))) return;
    await propose({
      type: 'mirror-rebuild',
      time: env.wall_s(),
      disk: disk.uuid,
      if_epoch: mirror.epoch,
      is_open: true,
    });
  }

  /**
   * Stores the next generation with the replica, unless the replica turns out to be outdated. The caller
   * records the result in the Raft log.
   */
  async #update(one: MirroredDisk, activity: string, will_write: boolean): Promise<Advance | null> {
    const { env, state, node_uuid } = this.#deps;
    const { instance, disk, mirror, spec } = one;
    const is_primary = instance.owner.node === node_uuid;
    // The state must be up to date. Compared with an old recorded generation, an outdated replica would be
    // advanced until it looks current.
    if (this.#deps.mayStart() !== null || (is_primary && mirror.own_failed)) return null;
    const recorded = recordedGeneration(state, disk.uuid, node_uuid);
    const keep_ctime =
      is_primary && recorded !== undefined && !will_write && !(await this.#isRunning(instance));
    function next(found: Generation | null): Generation {
      const number = (found?.number ?? 0) + 1;
      // The first generation starts at the Raft index, which exceeds the numbers of all earlier replicas of
      // this disk on this node.
      if (recorded === undefined)
        return { id: `${disk.uuid}.${node_uuid}`, number: Math.max(number, state.index) };
      if (faultOf(found, recorded) !== null) throw new Error(`the replica of disk ${disk.uuid} is outdated`);
      return { id: recorded.id, number };
    }
    try {
      const stored = await generationsOf(this.#deps, one).update(spec, next, keep_ctime);
      this.#seen.set(disk.uuid, { activity, phase: phaseOf(one), at_ms: env.now_ms() });
      this.#retry_at_ms.delete(disk.uuid);
      return { disk: disk.uuid, since: mirror.since, ...stored };
    } catch (error) {
      if ((await checkReplica(this.#deps, one)) === null) throw error;
      return null;
    }
  }

  async #isRunning({ uuid, hypervisor }: Instance): Promise<boolean> {
    const { env, drivers } = this.#deps;
    const driver = drivers.hypervisors.get(hypervisor);
    // The list of guests is cached for all replicas of a pass, because listing queries every guest.
    if (driver && (this.#listed?.hypervisor !== hypervisor || env.now_ms() > this.#listed.until_ms)) {
      const guests = within(env.after, driver.list(), act_timeout_ms, 'listing guests');
      this.#listed = { hypervisor, guests, until_ms: env.now_ms() + storage_timeout_ms };
    }
    const guests = await this.#listed?.guests;
    return !this.#stopping.has(uuid) && guests?.find((guest) => guest.uuid === uuid)?.state === 'running';
  }

  /** Records the advances in the Raft log. If an advance cannot be recorded, a later pass repeats it. */
  async #record(results: readonly (Advance | null)[]): Promise<void> {
    const { env, state, node_uuid: node, propose } = this.#deps;
    const advances = results.filter((advance) => advance !== null);
    for (let at = 0; at < advances.length && !this.#task.signal.aborted; at += generations_per_entry) {
      const replicas = advances.slice(at, at + generations_per_entry);
      await propose({ type: 'mirror-generations', time: env.wall_s(), node, replicas }).catch(
        this.#task.fail,
      );
    }
    for (const { disk, number } of advances)
      if ((recordedGeneration(state, disk, node)?.number ?? 0) < number) this.#seen.delete(disk);
  }
}
