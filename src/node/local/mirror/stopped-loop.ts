/**
 * Brings the secondary replicas of this host's stopped instances in sync, one disk at a time
 * (docs/internals/mirror.md, "Stopped instances"). It holds no lock and gives way to jobs that lock the
 * instance, except those that wait for the resync.
 */

import { stoppedSyncObstacle } from '../../../config/disks/stopped-sync.ts';
import type { Instance } from '../../../config/model.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { startTask } from '../../../runtime/task.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { MirrorLeft } from './disk-memory.ts';
import { type MirroredDisk, mirroredDisks } from './disks.ts';
import { needCurrentReplicas } from './generations/check.ts';
import { hasGuest } from './guest-here.ts';
import type { MirrorLoop } from './loop.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';
import { type CopyPosition, copyToSecondary } from './stopped-copy.ts';
import { isUsedByJob } from './used-by-job.ts';

/**
 * Each pass is delayed by this time, so that a copy rarely begins for an instance that is only stopped
 * between two jobs.
 */
const tick_ms = 2_000;
const retry_max_ms = 60_000;

/**
 * The state of copying one disk. It is valid for one epoch of the disk, which is a counter that anyone who
 * wants to write the disk must raise first.
 */
interface Attempt extends CopyPosition {
  readonly epoch: number;
  problem: string;
  retry_at_ms: number;
  failures: number;
}

/**
 * @param cannotStart Whether an instance that should run has no guest, because its last start here failed.
 * It may be able to start on its secondary node, but only after the resync.
 */
export function createStoppedLoop(
  deps: Omit<MirrorLoopDeps, 'boot'>,
  cannotStart: (instance: Instance) => boolean = () => false,
): MirrorLoop {
  const { env, state, drivers, volumes, node_uuid } = deps;
  const attempts = new Map<string, Attempt>();
  let copying: string | null = null;

  function outOfSync(uuid: string): MirroredDisk | null {
    const instance = state.get('instances', state.get('disks', uuid)?.instance ?? '');
    if (instance?.owner.node !== node_uuid) return null;
    if (instance.admin_state === 'up' && !cannotStart(instance)) return null;
    const mirrored = mirroredDisks(state, instance).find(({ disk }) => disk.uuid === uuid);
    const is_behind = mirrored?.mirror.nodes.length === 2 && mirrored.mirror.in_sync.length === 1;
    return is_behind && stoppedSyncObstacle(state, instance) === null ? mirrored : null;
  }

  const work = (): readonly string[] =>
    state.find('disks', 'behind').flatMap(({ uuid }) => (outOfSync(uuid) === null ? [] : [uuid]));

  /** Resolves to true when the primary replica can no longer change under this epoch. */
  async function blockWriters(
    { instance, disk, mirror }: MirroredDisk,
    mayGoOn: () => boolean,
  ): Promise<boolean> {
    // A "release" is the permission to write the disk without its secondary in one epoch. Every writer
    // activates the disk and then needs a release (prepare.ts), so after this withdrawal it must raise the
    // epoch, which ends the copy.
    const is_withdrawn = await volumes.inTurn(disk.uuid, async () => {
      if (!mayGoOn()) return false;
      await drivers.mirror.withdraw(disk.uuid, mirror.epoch);
      return true;
    });
    if (!is_withdrawn || (await hasGuest(deps, instance.uuid)) || !mayGoOn()) return false;
    // Stop accepting replicated writes on this host, because after a failover the former primary may still be
    // sending some.
    await drivers.mirror.close(disk.uuid, mirror.epoch);
    return true;
  }

  async function synchronize(mirrored: MirroredDisk, attempt: Attempt): Promise<void> {
    const { instance, disk, mirror } = mirrored;
    const mayGoOn = (): boolean => {
      const now = outOfSync(disk.uuid);
      if (task.signal.aborted || now?.mirror.epoch !== mirror.epoch) return false;
      return deps.mayStart() === null && !isUsedByJob(state, now.instance);
    };
    if (!(await blockWriters(mirrored, mayGoOn))) return;
    await needCurrentReplicas(deps, instance);
    copying = disk.uuid;
    const clearProblemAndCheck = (): boolean => {
      attempt.problem = '';
      return mayGoOn();
    };
    if (!(await copyToSecondary(deps, mirrored, attempt, clearProblemAndCheck)) || !mayGoOn()) return;
    await deps.propose({
      type: 'mirror-in-sync',
      time: env.wall_s(),
      uuid: instance.uuid,
      if_epoch: instance.owner.epoch,
      disk: disk.uuid,
      if_disk_epoch: mirror.epoch,
    });
    env.log('info', 'a mirrored disk is in sync', { instance: instance.name, disk: disk.uuid });
  }

  async function attemptDisk(uuid: string): Promise<void> {
    const mirrored = outOfSync(uuid);
    if (mirrored === null) return;
    const { epoch } = mirrored.mirror;
    if (attempts.get(uuid)?.epoch !== epoch)
      attempts.set(uuid, { epoch, done_bytes: 0, problem: '', retry_at_ms: 0, failures: 0 });
    const attempt = attempts.get(uuid)!;
    if (env.now_ms() < attempt.retry_at_ms) return;
    await synchronize(mirrored, attempt).catch(({ message }: Error) => {
      const fields = { instance: mirrored.instance.name, disk: uuid, error: message };
      if (!task.signal.aborted && outOfSync(uuid)?.mirror.epoch === epoch)
        env.log('warn', 'cannot resync a disk of a stopped instance yet', fields);
      attempt.problem = message.slice(0, 200);
      attempt.retry_at_ms = env.now_ms() + backoffDelay(tick_ms, retry_max_ms, attempt.failures++);
    });
    copying = null;
  }

  async function pass(): Promise<void> {
    for (const [uuid, { epoch }] of attempts)
      if (state.get('disks', uuid)?.mirror?.epoch !== epoch) attempts.delete(uuid);
    for (const uuid of work()) await attemptDisk(uuid);
  }

  const task = startTask(env, 'stopped-mirrors', {
    every_ms: () => (work().length > 0 ? tick_ms : null),
    run: pass,
  });

  return {
    progress: () =>
      [...attempts].flatMap(([disk, { epoch, done_bytes, problem }]): readonly MirrorLeft[] => {
        const mirrored = outOfSync(disk);
        if (mirrored?.mirror.epoch !== epoch || (disk !== copying && problem === '')) return [];
        const left_bytes = mirrored.disk.size * bytes_per_mib - done_bytes;
        return [{ disk, left_bytes, ...(problem !== '' && { problem }) }];
      }),
    wake: task.resume,
    stop: task.stop,
  };
}
