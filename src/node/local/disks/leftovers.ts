/**
 * Cleans up what the steps of a job have left on this host. If a job is rolled back while this host is
 * unreachable, the rollback undoes nothing here. So this host undoes the steps by itself once its copy of the
 * cluster state shows that the job has ended. It then drops the job's entries from its step journal, the
 * local file that records how to undo each step.
 *
 * A volume is considered only if a step of a finished job has created it here, or has announced its removal.
 * If this host was down at that step, the table `pending_removals` has that record. No `cluster recover`,
 * which raises the cluster's `generation`, may have run since the step began, because a recovered cluster may
 * lack instances that existed before. The rule for giving up copies then decides (delete-volume.ts). A volume
 * that the state still uses here is forgotten, and one that lacks only a proof is tried again.
 */

import * as z from 'zod';
import type { StateView } from '../../../config/api.ts';
import { formerRecordOf } from '../../../config/copies/former-disks.ts';
import { isBeingCreated, isInUse, isKnownDisk, lossOfVolume } from '../../../config/copies/volumes.ts';
import { volumeTemplate } from '../../../config/disk-templates.ts';
import { volume as disk_spec } from '../../../config/disks/disk-schemas.ts';
import type { PendingRemoval } from '../../../config/disks/tables.ts';
import { cluster_key, jobKey, meta_key } from '../../../config/keys.ts';
import type { DiskSpec } from '../../../drivers/storage/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { type Drivers, storageOf } from '../../base/host/drivers.ts';
import type { Journal, Undo } from '../../base/steps/journal.ts';
import { deactivateIfElsewhere } from '../guests/disk-activation.ts';
import { adoptionOf } from './adoption.ts';
import { type DeletionDeps, deleteVolume, reportGone } from './delete-volume.ts';
import { settleDisks } from './live-conversion.ts';
import { endIfStuck } from './stuck-move.ts';

export interface LeftoversDeps extends DeletionDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'fatal' | 'now_ms' | 'wall_s'>;
  readonly journal: Pick<Journal, 'jobs' | 'undos' | 'forget'>;
  readonly state: Pick<StateView, 'get' | 'find' | 'list'>;
  readonly drivers: Pick<Drivers, 'storage' | 'hypervisors' | 'backup' | 'mirror'>;
  /**
   * Returns whether the applied state is up to date: the node has a valid lease, and has applied the Raft log
   * up to the index that the lease names.
   */
  isCurrent(): boolean;
}

export interface Leftovers {
  /** Starts the cleanup for jobs that have ended. Call it whenever Raft log entries were applied. */
  tidy(): void;
  stop(): void;
}

/** The delay before a failed cleanup is retried, for example because the storage was unreachable. */
const retry_ms = 30_000;
/**
 * The delay before the cleanup is repeated if a step is still running although its job has ended. The step
 * may yet create something that did not exist during the previous cleanup.
 */
const still_running_ms = 1_000;

/** The delay before a postponed cleanup is retried, for example because the state was not up to date. */
const wait_ms = 1_000;
const proof_retry_ms = 5_000;

const adopted = z.object({
  disk: z.object({ template: z.string(), spec: disk_spec }),
  volume: disk_spec.shape.logical_id,
});
const removal = z.object({ template: z.string(), disk: disk_spec });
const several = z.object({ disks: z.array(z.object({ template: z.string(), spec: disk_spec })) });
const migrated = z.object({ instance: z.string().optional() });
const helper = z.object({ name: z.string(), hypervisor: z.string(), id: z.string() });
const exported = z.object({ name: z.string() });
const moved = z.object({
  instance: z.string(),
  volumes: z.array(z.string()),
  replaced: z.exactOptional(z.array(z.string())),
});
const migration_verbs: ReadonlySet<string> = new Set(['instance.stay', 'instance.unreceive']);

class NotYet extends Error {}
/** A volume is kept, because no other copy is proven to be current. */
class Unproven extends Error {}

export function createLeftovers(deps: LeftoversDeps): Leftovers {
  const { env, journal, state, drivers } = deps;
  /** The jobs whose cleanup is running or is waiting for a retry. */
  const tasks = new Map<number, Task>();
  let stopped = false;

  function isOver(job: number): boolean {
    const recorded = state.get('jobs', jobKey(job));
    // The Raft log is replayed after a restart, so a job that is not in the state may be still to come. It
    // counts as finished only if its ID has already been assigned.
    if (recorded) return recorded.end_timestamp !== null;
    return job < (state.get('meta', meta_key)?.next_job ?? 1);
  }

  async function undoStep({ verb, args, generation }: Undo, has_failed = false): Promise<void> {
    if (verb === 'helper.end') {
      const { name, hypervisor, id } = helper.parse(args);
      await drivers.hypervisors.get(hypervisor)?.endHelper?.(name, id, 0);
    }
    if (state.get('cluster', cluster_key)?.generation !== generation) return;
    if (migration_verbs.has(verb)) {
      const { instance } = migrated.parse(args);
      if (instance !== undefined && deps.isCurrent()) await deactivateIfElsewhere(deps, instance);
      for (const { template, spec } of several.parse(args).disks) await remove(template, spec);
    } else if (verb === 'disk.settle') {
      await settleDisks(deps, moved.parse(args)).catch(async (error: unknown) => {
        if (has_failed) await endIfStuck(deps, moved.parse(args));
        throw error;
      });
    } else if (verb === 'disk.remove') {
      const { template, disk } = removal.parse(args);
      await remove(template, disk);
    } else if (verb === 'export.discard') {
      // A later export uses the same directory, and begins with a step on this node.
      if (![...journal.jobs()].every(isOver)) throw new NotYet();
      await drivers.backup.giveUp(exported.parse(args).name);
    } else if (verb === 'disk.give-back') {
      const { disk, volume } = adopted.parse(args);
      if (!isKnownDisk(state, disk.spec))
        await adoptionOf(drivers, disk.template).giveBack(disk.spec, volume);
    } else if (verb === 'disk.discard') {
      for (const { template, spec } of several.parse(args).disks)
        if (!isKnownDisk(state, spec) || formerRecordOf(state, spec.uuid, deps.node_uuid))
          await remove(template, spec);
    }
  }

  /**
   * Whether a replica's file is absent only because its file system is not mounted. It may then be the last
   * copy of the data. For a logical volume, this cannot be told from a deletion.
   */
  async function isUnmounted(template: string, spec: DiskSpec): Promise<boolean> {
    if (volumeTemplate(template, spec.logical_id) !== template) return false;
    return (await storageOf(drivers, template).generations?.fateOf(spec)) === 'unmounted';
  }

  async function remove(template: string, spec: DiskSpec): Promise<void> {
    const { uuid: disk } = spec;
    const node = deps.node_uuid;
    const isFormer = (): boolean => formerRecordOf(state, disk, node) !== undefined;
    // An older state may date from before the disk came here. A disk that it lacks altogether never returns,
    // because the disk was in the state before the job's step began, and UUIDs are never reused.
    const isDecided = (): boolean => deps.isCurrent() || !(state.get('disks', disk) || isFormer());
    const isStillUsed = (): boolean => {
      const mirror = state.get('disks', disk)?.mirror;
      // mirror/stale-replicas.ts removes a replica that was replaced.
      if (mirror?.nodes.includes(node) || mirror?.stale?.includes(node)) return true;
      if (!isDecided() || (mirror && isBeingCreated(state, disk, node))) throw new NotYet();
      return isInUse(lossOfVolume(state, node, spec, 'unused'));
    };
    if (isStillUsed()) return;
    const { exists } = await storageOf(drivers, template).info(spec);
    // Delete the volume even if it does not seem to exist, because its creation may have been interrupted
    // halfway.
    const kept = await deleteVolume(deps, { template, spec }, 'unused', isDecided);
    if (kept !== null && isStillUsed()) return;
    if (kept !== null && (exists || (isFormer() && (await isUnmounted(template, spec)))))
      throw new Unproven(kept.message);
    await reportGone(deps, disk);
    if (kept === null && exists)
      env.log('warn', 'removing a leftover disk of a job: it belongs to no instance on this node', {
        disk,
        path: spec.logical_id[1],
      });
  }

  const notices = (): readonly PendingRemoval[] =>
    state.list('pending_removals').filter(({ node }) => node === deps.node_uuid);

  async function followNotice({ id, disks, generation }: PendingRemoval): Promise<void> {
    // An older state may still have a notice that was dealt with long ago.
    if (!deps.isCurrent()) throw new NotYet();
    await undoStep({ verb: 'disk.discard', args: { disks }, generation });
    await deps.propose({ type: 'removal-done', time: env.wall_s(), id });
  }

  async function tidyAfter(job: number): Promise<number | null> {
    try {
      // `disk.settle`, which makes a guest close the volumes that it no longer needs, runs first. A volume
      // must be closed before it is removed.
      const rank = ({ verb }: Undo): number => (verb === 'disk.settle' ? 0 : 1);
      for (const undo of journal.undos(job).toSorted((a, b) => rank(a) - rank(b)))
        await undoStep(undo, tasks.get(job)!.failures() > 0);
      for (const notice of notices()) if (notice.job === job) await followNotice(notice);
    } catch (error) {
      if (error instanceof NotYet) return wait_ms;
      tasks.get(job)!.fail(error, { job });
      return error instanceof Unproven ? proof_retry_ms : retry_ms;
    }
    const gone = await journal
      .forget(job)
      .catch((error: Error) => env.fatal(`the step journal cannot be written: ${error.message}`, error));
    if (!gone) return still_running_ms;
    tasks.get(job)!.stop();
    tasks.delete(job);
    return null;
  }

  return {
    tidy() {
      if (stopped) return;
      for (const job of [...journal.jobs(), ...notices().map((notice) => notice.job)]) {
        if (tasks.has(job) || !isOver(job)) continue;
        const task = startTask(env, 'job-leftovers', {
          retry_ms,
          on_failure: ['warn', 'cannot remove the leftovers of a job'],
          run: () => tidyAfter(job),
        });
        tasks.set(job, task);
        task.wake();
      }
    },
    stop() {
      stopped = true;
      for (const task of tasks.values()) task.stop();
    },
  };
}
