/**
 * Keeps the mirrored disks of the guests on this host in line with the Raft log. Each pass finds those
 * guests, asks the gate and the hypervisor for their state, and hands their disks to reconcile-disk.ts. It
 * skips a guest whose disks are all healthy.
 *
 * The gate is the process that relays a guest's writes to the secondary replica. When it is "released",
 * writes complete without the secondary. In a "drain", the hypervisor waits until no write is in flight.
 */

import { default_ha } from '../../../config/defaults.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import { recordedDifference } from '../../../config/disks/comparisons.ts';
import { copyPatienceMs } from '../../../config/ha/ha-settings.ts';
import { instancePriority } from '../../../config/ha/start-order.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Instance } from '../../../config/model.ts';
import { mirrorJobs } from '../../../drivers/hypervisor/features.ts';
import type { GuestInfo, HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { MirrorJob, MirrorStatus } from '../../../drivers/mirror/types.ts';
import { copiesNoDisks } from '../../../ops/opcodes/disk/secondary-replica.ts';
import { startTask } from '../../../runtime/task.ts';
import { within } from '../../../runtime/within.ts';
import type { MirrorView } from './decide.ts';
import { type DiskMemory, isNewlyFailed, type MirrorLeft, newDiskMemory, progressOf } from './disk-memory.ts';
import { isSecondaryLeaving, type MirroredDisk, mirroredDisks } from './disks.ts';
import { FailedPrimaries } from './failed-primary/handler.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';
import { type LoopControl, reconcileDisk } from './reconcile-disk.ts';
import { startStaleReplicaRemover } from './stale-replicas.ts';
import { type OutOfSyncInstance, whoseTurn } from './turns.ts';

export interface MirrorLoop {
  /**
   * How much is left to copy of each disk whose secondary replica is resyncing, is stalled or cannot be
   * written.
   */
  progress(): readonly MirrorLeft[];
  /** Starts a pass soon. Call it whenever Raft log entries were applied. */
  wake(): void;
  stop(): void;
}

const tick_ms = 500;
const poll_timeout_ms = 5_000;
/**
 * While a write has waited for this long, the hypervisor is not asked, because it may be unable to answer.
 */
const stalled_write_ms = 250;

interface Guest {
  readonly driver: HypervisorDriver;
  readonly guest: GuestInfo;
  readonly disks: readonly MirroredDisk[];
}

type MemoryOf = (disk: string) => DiskMemory;

export function createMirrorLoop(deps: MirrorLoopDeps): MirrorLoop {
  const { env, state, drivers } = deps;
  const memories = new Map<string, DiskMemory>();
  /** Instances whose secondary replicas may resync now. */
  let turns: ReadonlySet<string> = new Set();
  const task = startTask(env, 'mirrors', {
    first_ms: null,
    every_ms: () => (hasWork() ? tick_ms : null),
    on_failure: ['warn', 'cannot check mirrored disks'],
    run: poll,
  });
  const { signal } = task;
  const control: LoopControl = {
    mayResync: (instance) => turns.has(instance),
    isStopped: () => signal.aborted,
    wake,
  };

  const remover = startStaleReplicaRemover(deps);
  const failed_primaries = new FailedPrimaries(deps, control);

  const memoryOf: MemoryOf = (disk) => {
    const memory = memories.get(disk) ?? newDiskMemory();
    memories.set(disk, memory);
    return memory;
  };
  const hasWork = (): boolean => ownMirrored(deps).length > 0;
  const gateStatuses = (): Promise<readonly MirrorStatus[]> =>
    within(env.after, drivers.mirror.status(), poll_timeout_ms, 'querying the disk gate');

  async function poll(): Promise<void> {
    const owned = ownMirrored(deps);
    const known = new Set(owned.flatMap(({ disks }) => disks));
    for (const disk of memories.keys()) if (!known.has(disk)) memories.delete(disk);
    const running = await runningGuests(deps, owned, memoryOf);
    const found = running
      .filter(({ guest }) => !guest.is_blocked)
      .filter((guest) => !failed_primaries.handle({ ...guest, memoryOf }));
    if (found.length === 0) return;
    const statuses = await gateStatuses();
    const resyncing = found.filter(({ disks }) => !disks[0] || !recordedDifference(state, disks[0].instance));
    turns = whoseTurn(resyncing.flatMap(({ disks }) => outOfSync(disks, statuses, memoryOf)));
    await Promise.all(found.map((guest) => reconcileGuest(guest, statuses)));
  }

  async function reconcileGuest({ driver, disks }: Guest, statuses: readonly MirrorStatus[]): Promise<void> {
    if (driver.mirror === undefined) {
      // This hypervisor cannot mirror. Without a reported problem, jobs would wait for a resync that never
      // happens.
      for (const { disk } of disks) memoryOf(disk.uuid).problem = copiesNoDisks(driver.name);
      return;
    }
    // If all disks are in sync and connected, nothing that the hypervisor says would change the decision.
    const healthy = disks.every(
      (one) =>
        isHealthy(one, statuses) &&
        !isNewlyFailed(one, memoryOf(one.disk.uuid)) &&
        !isSecondaryLeaving(state, one),
    );
    const waits = disks.some(({ disk }) => (gateOf(disk.uuid, statuses)?.waiting_ms ?? 0) > stalled_write_ms);
    const drain = disks.some((one) => needsDrain(one, statuses, memoryOf(one.disk.uuid)));
    const { instance } = disks[0]!;
    // Backups, snapshots and growth drain the disks too, so any query may have to wait for a drain.
    const stopWatching = healthy || waits ? null : watchGate(driver, instance);
    const jobs = healthy ? [] : waits ? null : await jobsOf(driver, instance.name, drain);
    stopWatching?.();
    // The guest has migrated here and is not resumed yet. The step that resumes it sets up the gate.
    if (!healthy && jobs?.length === 0) return;
    for (const mirrored of disks) {
      const { uuid } = mirrored.disk;
      // The guest does not have this disk yet. The step that plugs it sets up the gate.
      if (jobs?.some((job) => job.disk === uuid) === false) continue;
      // Skip the disk if its epoch (a counter that rises when a replica goes out of sync) has changed during
      // the query. The gate may then have been released, which makes the hypervisor's answer obsolete.
      if (state.get('disks', uuid)?.mirror?.epoch !== mirrored.mirror.epoch) continue;
      reconcileDisk(
        deps,
        control,
        { driver, mirrored, memory: memoryOf(uuid) },
        { gate: gateOf(uuid, statuses), jobs },
      );
    }
  }

  /**
   * If the secondary dies during a drain, the hypervisor answers only after the gate is released. Stalled
   * writes are therefore handled without it, until the returned function is called.
   */
  function watchGate(driver: HypervisorDriver, { uuid, owner }: Instance): () => void {
    async function check(watch: AbortSignal): Promise<number | null> {
      const statuses = await gateStatuses();
      const instance = state.get('instances', uuid);
      if (watch.aborted || signal.aborted || instance?.owner.epoch !== owner.epoch) return null;
      for (const mirrored of mirroredDisks(state, instance)) {
        const gate = gateOf(mirrored.disk.uuid, statuses);
        if (gate === null || gate.waiting_ms <= stalled_write_ms) continue;
        reconcileDisk(deps, control, { driver, mirrored, memory: memoryOf(gate.disk) }, { gate, jobs: null });
      }
      return stalled_write_ms;
    }
    return startTask(env, null, { first_ms: stalled_write_ms, on_failure: task.fail, run: check }).stop;
  }

  /**
   * Returns the guest's mirror jobs, or null if the hypervisor does not answer. That can happen while it
   * pauses a guest, because it blocks until the guest's writes complete.
   */
  const jobsOf = (
    driver: HypervisorDriver,
    name: string,
    drain: boolean,
  ): Promise<readonly MirrorJob[] | null> =>
    within(
      env.after,
      mirrorJobs(driver, name, drain),
      poll_timeout_ms,
      `querying the mirror jobs of ${name}`,
    ).catch((error: Error) => {
      if (!signal.aborted)
        env.log('info', 'cannot query mirror jobs', { instance: name, error: error.message });
      return null;
    });

  function wake(): void {
    remover.resume();
    if (hasWork()) task.wake();
  }
  wake();

  return {
    progress() {
      const min_failing_ms = copyPatienceMs(state.get('cluster', cluster_key)?.ha ?? default_ha);
      return ownMirrored(deps)
        .flatMap(({ disks }) => disks)
        .flatMap((uuid) => {
          const [disk, memory] = [state.get('disks', uuid), memories.get(uuid)];
          return (disk && memory && progressOf(disk, memory, env.now_ms(), min_failing_ms)) ?? [];
        });
    },
    wake,
    stop() {
      task.stop();
      remover.stop();
    },
  };
}

/** The UUIDs of this host's primary disks whose writes would wait for their secondary replicas. */
export async function relayedDisks(deps: MirrorLoopDeps): Promise<readonly string[]> {
  if (ownMirrored(deps).length === 0) return [];
  const statuses = await within(
    deps.env.after,
    deps.drivers.mirror.status(),
    poll_timeout_ms,
    'querying the disk gate',
  );
  return statuses.flatMap((one) => (one.role === 'primary' && one.mode !== 'release' ? one.disk : []));
}

function ownMirrored({ state, node_uuid, boot }: MirrorLoopDeps): readonly Instance[] {
  return state
    .find('instances', `owner ${node_uuid}`)
    .filter(({ owner, disks }) => disks.length > 0 && owner.boot === boot)
    .filter(({ disk_template }) => usesDiskGate(disk_template));
}

/**
 * Returns the guests of the `owned` instances that run on this host, except those that are left over from an
 * earlier ownership and so have an old `epoch`.
 */
async function runningGuests(
  { env, state, drivers, onPowerOff }: MirrorLoopDeps,
  owned: readonly Instance[],
  memoryOf: MemoryOf,
): Promise<readonly Guest[]> {
  if (owned.length === 0) return [];
  const found: Guest[] = [];
  for (const driver of drivers.hypervisors.values()) {
    const listed = await within(env.after, driver.list(), poll_timeout_ms, `listing ${driver.name} guests`);
    for (const instance of owned) {
      const guest = listed.find(({ uuid }) => uuid === instance.uuid);
      if (guest?.epoch !== instance.owner.epoch) continue;
      for (const disk of guest.failed_disks ?? []) memoryOf(disk).failed_in = guest.epoch;
      if (guest.state === 'shutdown') onPowerOff?.(driver, guest.uuid);
      found.push({ driver, guest, disks: mirroredDisks(state, instance) });
    }
  }
  return found;
}

/**
 * Returns an entry for the instance of these disks if one of its secondary replicas is out of sync, and
 * otherwise an empty list.
 */
function outOfSync(
  disks: readonly MirroredDisk[],
  statuses: readonly MirrorStatus[],
  memoryOf: MemoryOf,
): readonly OutOfSyncInstance[] {
  const lacking = disks.filter(({ mirror }) => mirror.in_sync.length < mirror.nodes.length);
  const [first] = lacking;
  if (first === undefined) return [];
  const left = lacking.map(({ disk }) => memoryOf(disk.uuid).job?.left_bytes ?? null);
  return [
    {
      instance: first.instance.uuid,
      priority: instancePriority(first.instance),
      begun: lacking.some(({ disk }) => gateOf(disk.uuid, statuses)?.mode === 'relay'),
      left_bytes: left.includes(null) ? null : left.reduce<number>((sum, bytes) => sum + (bytes ?? 0), 0),
    },
  ];
}

/**
 * Returns whether the disk's writes must be drained to finish its resync. A resync can end only at a moment
 * without writes in flight, and a busy guest may never have such a moment.
 */
function needsDrain(
  { disk, mirror }: MirroredDisk,
  statuses: readonly MirrorStatus[],
  { job }: DiskMemory,
): boolean {
  const gate = gateOf(disk.uuid, statuses);
  const is_copied = job?.state === 'copying' && job.left_bytes === 0;
  return mirror.in_sync.length < 2 && is_copied && gate?.mode === 'relay' && gate.connected;
}

function isHealthy({ disk, mirror }: MirroredDisk, statuses: readonly MirrorStatus[]): boolean {
  const gate = gateOf(disk.uuid, statuses);
  return (
    mirror.in_sync.length > 1 &&
    gate?.epoch === mirror.epoch &&
    gate.mode === 'relay' &&
    gate.connected &&
    gate.compares !== true &&
    gate.waiting_ms === 0
  );
}

const gateOf = (disk: string, statuses: readonly MirrorStatus[]): MirrorView['gate'] =>
  statuses.find(
    (one): one is NonNullable<MirrorView['gate']> => one.role === 'primary' && one.disk === disk,
  ) ?? null;
