/**
 * Carries out what decide.ts has decided for one mirrored disk. The disk gate is the process on this host
 * that forwards the guest's writes to the secondary replica. A disk's epoch is a counter in the Raft log that
 * rises when a replica goes out of sync.
 */

import { recordedGeneration } from '../../../config/disks/generations.ts';
import { featureOf } from '../../../drivers/hypervisor/features.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { infoIfMounted } from '../../base/host/pool-guard.ts';
import type { FollowAsk } from '../../base/peer-calls.ts';
import type { MirrorAct } from './decide.ts';
import {
  ask_again_max_ms,
  ask_again_min_ms,
  type DiskMemory,
  rest_max_ms,
  rest_min_ms,
} from './disk-memory.ts';
import { isSecondaryLeaving, type MirroredDisk, mirrorSpec, otherNode, resyncRate } from './disks.ts';
import { follow_method } from './follow.ts';
import { beginSwitch } from './growth.ts';
import type { MirrorLoopDeps } from './loop-deps.ts';
import { noteTimeout } from './timeouts.ts';
import { followProblem } from './write-problem.ts';

/** A mirrored disk of a guest that runs on this host, with what is needed to act on it. */
export interface MirrorTarget {
  readonly driver: HypervisorDriver;
  readonly mirrored: MirroredDisk;
  readonly memory: DiskMemory;
  /** True if the primary replica has failed and must not be used. Even looking up its path may fail. */
  readonly has_failed?: true;
}

export async function carryOut(
  deps: MirrorLoopDeps,
  wanted: Exclude<MirrorAct, null>,
  target: MirrorTarget,
): Promise<void> {
  const { env, drivers } = deps;
  const { driver, mirrored, memory } = target;
  const { instance, disk, mirror } = mirrored;
  const { uuid } = disk;
  const if_epoch = instance.owner.epoch;
  switch (wanted) {
    case 'lead':
      return tellGate(deps, target);
    case 'release':
      // A release lets writes complete without the secondary replica. It needs a valid lease, because only an
      // up-to-date state proves that the secondary is not recorded as in sync.
      if (deps.mayStart() !== null) return;
      return drivers.mirror.release(uuid, mirror.epoch);
    case 'ask':
      return askToFollow(deps, target);
    case 'compare':
      return drivers.mirror.compare(uuid, mirror.in_sync.length < 2);
    case 'relay':
      return drivers.mirror.relay(uuid, mirror.epoch);
    case 'renew':
      return featureOf(driver, 'mirror').renew(instance.name, uuid, mirror.epoch, disk.size * bytes_per_mib);
    case 'grow':
      return beginSwitch(deps, target);
    case 'resume':
      return resumeResync(deps, target);
    case 'alone': {
      const cause = isSecondaryLeaving(deps.state, mirrored)
        ? 'is about to be shut down'
        : 'does not respond';
      env.log('warn', `a secondary replica ${cause}; marking it out of sync`, {
        instance: instance.name,
        disk: uuid,
        node: otherNode(mirrored, deps.node_uuid),
        ...(memory.problem === '' ? {} : { problem: memory.problem }),
      });
      if (memory.problem !== '') {
        memory.ask_at_ms = env.now_ms() + memory.rest_ms;
        memory.rest_ms = backoffDelay(memory.rest_ms, rest_max_ms, 1);
      }
      const disks = [{ uuid, if_epoch: mirror.epoch }];
      return deps.propose({
        type: 'mirror-alone',
        time: env.wall_s(),
        uuid: instance.uuid,
        if_epoch,
        disks,
      });
    }
    case 'failed':
      return deps.propose({
        type: 'mirror-failed',
        time: env.wall_s(),
        uuid: instance.uuid,
        if_epoch,
        disk: uuid,
      });
    case 'in-sync':
      await deps.propose({
        type: 'mirror-in-sync',
        time: env.wall_s(),
        uuid: instance.uuid,
        if_epoch,
        disk: uuid,
        if_disk_epoch: mirror.epoch,
      });
      memory.problem = '';
      memory.rest_ms = rest_min_ms;
      env.log('info', 'a mirrored disk is in sync', { instance: instance.name, disk: uuid });
  }
}

export async function resumeResync(
  deps: Pick<MirrorLoopDeps, 'state' | 'node_uuid'>,
  { driver, mirrored, memory }: MirrorTarget,
): Promise<void> {
  const rate_bytes_s = resyncRate(deps.state, mirrored, deps.node_uuid);
  await featureOf(driver, 'mirror').resume(mirrored.instance.name, mirrored.disk.uuid, rate_bytes_s);
  memory.rate_bytes_s = rate_bytes_s;
}

/**
 * Gives the disk gate the disk's epoch, and the secondary's address if it has agreed to accept writes in that
 * epoch.
 */
async function tellGate(
  { state, drivers }: Pick<MirrorLoopDeps, 'state' | 'drivers'>,
  { mirrored, memory, has_failed }: MirrorTarget,
): Promise<void> {
  const { disk, mirror, spec } = mirrored;
  const at = memory.peer?.epoch === mirror.epoch ? memory.peer.at : null;
  // The guest keeps its replica open if the pool vanishes, and its writes wait until the gate has the epoch.
  const path = has_failed ? '' : ((await infoIfMounted(storageOf(drivers, disk.dev_type), spec))?.path ?? '');
  await drivers.mirror.lead(mirrorSpec(state, mirrored, path), at);
  memory.told = { epoch: mirror.epoch, at };
}

async function askToFollow(deps: MirrorLoopDeps, target: MirrorTarget): Promise<void> {
  const { env, drivers } = deps;
  const { mirrored, memory } = target;
  const { disk, mirror } = mirrored;
  memory.ask_at_ms = env.now_ms() + memory.ask_wait_ms;
  memory.ask_wait_ms = backoffDelay(memory.ask_wait_ms, ask_again_max_ms, 1);
  const { fingerprint } = await drivers.mirror.identity();
  const failed = memory.problem === '' ? {} : ({ failed: true } as const);
  const generation = recordedGeneration(deps.state, disk.uuid, otherNode(mirrored, deps.node_uuid));
  const params: FollowAsk = {
    disk: disk.uuid,
    epoch: mirror.epoch,
    fingerprint,
    ...failed,
    ...(generation && { generation }),
  };
  const at = await deps
    .ask(otherNode(mirrored, deps.node_uuid), follow_method, params)
    .catch((error: Error) => {
      if (followProblem(error) === '') noteTimeout(deps, disk.uuid, memory.failures);
      throw error;
    });
  const before = memory.peer;
  const same = before !== null && JSON.stringify(before.at) === JSON.stringify(at);
  memory.peer = { epoch: mirror.epoch, at: same ? before.at : at };
  memory.ask_wait_ms = ask_again_min_ms;
  await tellGate(deps, target);
}
