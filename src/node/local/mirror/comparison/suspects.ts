/**
 * Handles the upgrade from a release whose NBD exports skip syncs under QEMU 10, so that a replica may have
 * lost writes (docs/internals/mirror.md, "FUA"). This host replaces those exports, and requests one
 * comparison of the two replicas of each of its mirrored disks. No new replicated state is needed: the host
 * stores the time of each disk's last comparison locally, and the disk counts as suspect until the Raft log
 * has a later comparison.
 */
import type { StateView } from '../../../../config/api.ts';
import { comparisonOf } from '../../../../config/disks/comparisons.ts';
import type { Disk } from '../../../../config/model.ts';
import type { SkippedSyncs, Suspects } from '../../../../drivers/mirror/types.ts';
import { startTask, type Task } from '../../../../runtime/task.ts';
import { storageOf } from '../../../base/host/drivers.ts';
import type { ActionWorld } from '../../../base/steps/types.ts';
import { type MirroredDisk, mirroredDisks } from '../disks.ts';

type World = Pick<ActionWorld, 'env' | 'state' | 'drivers' | 'node_uuid' | 'mayStart' | 'ask'>;

const retry_ms = 2_000;

/**
 * The time of a disk's last comparison that had a result, or null. It serves only to recognize that
 * comparison.
 */
export const comparedAt = (state: StateView, disk: Disk): number | null =>
  comparisonOf(state, disk)?.time ?? null;

/** The mirrored disks of which this node has one of two replicas. */
export function replicasHere({
  state,
  node_uuid,
}: Pick<World, 'state' | 'node_uuid'>): readonly MirroredDisk[] {
  return state
    .list('instances')
    .flatMap((instance) => mirroredDisks(state, instance))
    .filter(({ mirror }) => mirror.nodes.length > 1 && mirror.nodes.includes(node_uuid));
}

/**
 * Returns the disks in `suspects` that have been neither compared nor given a new replica since they were
 * stored.
 */
export function stillSuspect(
  { state, node_uuid }: Pick<World, 'state' | 'node_uuid'>,
  suspects: Suspects | null,
): readonly MirroredDisk[] {
  return Object.entries(suspects ?? {}).flatMap(([uuid, { since, compared_at }]) => {
    const instance = state.get('instances', state.get('disks', uuid)?.instance ?? '');
    return (instance ? mirroredDisks(state, instance) : []).filter(
      ({ disk, mirror }) =>
        disk.uuid === uuid &&
        mirror.since === since &&
        mirror.nodes.length > 1 &&
        mirror.nodes.includes(node_uuid) &&
        comparedAt(state, disk) === compared_at,
    );
  });
}

export class SuspectReplicas {
  readonly #world: World;
  readonly #driver: SkippedSyncs;
  #suspects: Suspects | null = null;
  /**
   * The disks whose exports have yet to be replaced. It is null until the running exports have been listed.
   */
  #exports: Set<string> | null = null;
  readonly #task: Task;

  constructor(world: World, driver: SkippedSyncs) {
    this.#world = world;
    this.#driver = driver;
    this.#task = startTask(world.env, 'old-exports', {
      every_ms: () => (this.#exports?.size === 0 ? null : retry_ms),
      on_failure: ['warn', 'cannot replace the exports of an earlier release yet'],
      no_problem: 'These disks are already reported as writes-at-risk.',
      run: () => this.#pass(),
    });
  }

  stop(): void {
    this.#task.stop();
  }

  /**
   * Returns the disks that need a comparison now. A disk is included only after its export was replaced,
   * because an earlier comparison would prove nothing.
   */
  due(): readonly MirroredDisk[] {
    const suspects = stillSuspect(this.#world, this.#suspects);
    return suspects.filter(({ disk }) => this.#exports?.has(disk.uuid) === false);
  }

  async #pass(): Promise<void> {
    // Wait for a valid lease from the leader. Without one, this node's copy of the state may be outdated and
    // lack disks.
    if (this.#world.mayStart() !== null) return;
    this.#exports ??= await this.#record();
    if (this.#exports.size === 0) return;
    const running = await this.#driver.exports();
    for (const disk of this.#exports) if (!running.includes(disk)) this.#exports.delete(disk);
    for (const mirrored of replicasHere(this.#world))
      if (this.#exports.has(mirrored.disk.uuid) && !this.#task.signal.aborted)
        await this.#replace(mirrored).catch(this.#task.fail);
  }

  /**
   * Stores the suspect disks, and returns the exports to replace. The exports must be ended only afterwards,
   * because they are the evidence of which disks are suspect.
   */
  async #record(): Promise<Set<string>> {
    const stored = await this.#driver.suspects();
    const running = await this.#driver.exports();
    const is_new = stored === null || running.length > 0;
    const here = is_new ? replicasHere(this.#world) : [];
    const is_affected = here.length > 0 && (await this.#driver.isQemuAffected());
    // After a downgrade and a second upgrade, only the replicas that had such an export are in doubt again.
    const added = here.filter(({ disk }) => is_affected && (stored === null || running.includes(disk.uuid)));
    const entries = added.map(({ disk, mirror: { since } }) => [
      disk.uuid,
      { since, compared_at: comparedAt(this.#world.state, disk) },
    ]);
    const suspects: Suspects = { ...stored, ...Object.fromEntries(entries) };
    if (stored === null || added.length > 0) await this.#driver.storeSuspects(suspects);
    this.#suspects = suspects;
    return new Set(is_affected ? running : []);
  }

  /**
   * Ends the old export of a disk. The primary node notices the broken connection and asks for a new export.
   * Its guest's writes wait until then.
   */
  async #replace({ instance, disk, spec }: MirroredDisk): Promise<void> {
    const { env, state, drivers, ask } = this.#world;
    const { path } = await storageOf(drivers, disk.dev_type).info(spec);
    // Check that the primary node's agent is reachable. Otherwise the guest would stall until that agent is
    // back.
    await ask(instance.owner.node, 'agent.status', {});
    if (state.get('instances', instance.uuid)?.migration || this.#world.mayStart() !== null) return;
    await this.#driver.endExport(disk.uuid, path);
    env.log('info', 'replaced the export of an earlier release', {
      instance: instance.name,
      disk: disk.uuid,
    });
  }
}
