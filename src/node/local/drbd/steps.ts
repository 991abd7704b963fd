/** Carries out the steps that decide.ts chooses. */

import type { Instance } from '../../../config/model.ts';
import { hasReason } from '../../../errors/error-info.ts';
import { within } from '../../../runtime/within.ts';
import type { LinkOptions, Step } from './decide.ts';
import type { ReplicaDeps } from './deps.ts';
import { type LocalReplica, replicationIp } from './records.ts';

/**
 * The settings that this agent has given to DRBD for a disk. They are kept only in memory, so a restarted
 * agent applies them again.
 */
export interface DeviceMemory {
  /** The value of {@link settingsOf} when the device was last configured. */
  settings: string | null;
  /** The value of {@link pairOf} when the device was last connected. */
  pair: string | null;
  link: LinkOptions | null;
  is_fencing_off: boolean;
  /** `missing` means that the volume has vanished unexpectedly, and `removed` that a job deleted it. */
  volume: 'present' | 'missing' | 'removed';
  /** The time until which a `resume` call that failed may still take effect. */
  resume_until_ms: number;
}

/** Stands for a connection whose addresses were changed while no agent was running. */
const other_pair = 'other addresses';
const late_resume_ms = 60_000;
/**
 * This is longer than the time that the hypervisor driver waits for the memory of a large guest to be freed.
 */
const kill_timeout_ms = 360_000;

/** Returns a string that changes whenever the device needs other parameters or another size. */
export function settingsOf({ state, node_uuid, template }: ReplicaDeps, { spec }: LocalReplica): string {
  const group = state.get('groups', state.get('nodes', node_uuid)?.group ?? '');
  const inherited = [state.get('cluster', 'cluster')?.diskparams[template], group?.diskparams[template]];
  return JSON.stringify([spec.size, spec.params, inherited]);
}

/** Returns a string that changes whenever the other replica is replaced or a replication address changes. */
export function pairOf({ state, node_uuid }: ReplicaDeps, { mirror, peer_node }: LocalReplica): string {
  return [mirror.since, replicationIp(state, node_uuid), replicationIp(state, peer_node)].join(' ');
}

/**
 * Marks the secondary replica as out of sync in the Raft log. This raises the disk's change counter (epoch)
 * even if the replica was marked already, so that a `mirror-in-sync` entry that is still in flight is
 * refused.
 */
export async function recordAlone(
  { env, propose }: ReplicaDeps,
  { instance, spec, mirror }: LocalReplica,
): Promise<void> {
  if (instance === null) return;
  const disks = [{ uuid: spec.uuid, if_epoch: mirror.epoch }];
  await propose({ type: 'mirror-alone', ...entryOf(env.wall_s(), instance), disks });
}

function entryOf(time: number, { uuid, owner }: Instance): { time: number; uuid: string; if_epoch: number } {
  return { time, uuid, if_epoch: owner.epoch };
}

async function bringUp(deps: ReplicaDeps, replica: LocalReplica, memory: DeviceMemory): Promise<void> {
  const { spec } = replica;
  const settings = settingsOf(deps, replica);
  const { exists, path, size } = await deps.storage.info(spec);
  if (memory.volume !== 'removed') memory.volume = exists ? 'present' : 'missing';
  if (!exists) throw new Error(`volume ${path} is missing`);
  // The disk may have grown while this secondary node was down. The owner's device grows in a job step, or
  // when it is promoted.
  if (size < spec.size && replica.record.part !== 'owner') await deps.storage.grow(spec);
  await deps.replication.up(spec);
  memory.settings = settings;
  memory.is_fencing_off = false;
  // `up` also sets network options, so the options of the link must be set again.
  memory.link = null;
}

async function connect(
  deps: ReplicaDeps,
  replica: LocalReplica,
  memory: DeviceMemory,
  link: LinkOptions,
): Promise<void> {
  const { state, node_uuid } = deps;
  const addresses = {
    local_ip: replicationIp(state, node_uuid),
    peer_ip: replicationIp(state, replica.peer_node),
  };
  memory.link = null;
  memory.pair = pairOf(deps, replica);
  if (await deps.replication.connect(replica.spec, { ...addresses, ...link })) memory.link = link;
  else memory.pair = other_pair;
}

async function leave(deps: ReplicaDeps, { spec }: LocalReplica, memory: DeviceMemory): Promise<void> {
  const { settings } = memory;
  // If the call fails, fencing may be on or off. The device must then be configured again.
  Object.assign(memory, { settings: null, is_fencing_off: false });
  await deps.replication.leave(spec);
  Object.assign(memory, { settings, is_fencing_off: true });
}

/** Kills the local guest, so that it never sees the completion of writes that are about to be discarded. */
async function killGuest({ env, drivers }: ReplicaDeps, instance: Instance): Promise<void> {
  const driver = drivers.hypervisors.get(instance.hypervisor);
  const guests = (await driver?.list()) ?? [];
  const guest = guests.find(({ uuid }) => uuid === instance.uuid);
  // A guest that has been frozen for fencing (`held`) need not be killed, because it is thawed only if this
  // node still owns the instance.
  if (driver === undefined || guest === undefined || guest.held) return;
  // The process cannot exit before its frozen writes end, so this error is expected. It means that the guest
  // runs no more code.
  const killed = driver.stop(guest.name, 0).catch((error: Error) => {
    if (!hasReason(error, 'killed-but-blocked')) throw error;
  });
  await within(env.after, killed, kill_timeout_ms, `killing the guest of ${instance.name}`);
}

async function resume(
  { env, replication }: ReplicaDeps,
  { spec }: LocalReplica,
  memory: DeviceMemory,
): Promise<void> {
  try {
    await replication.resume(spec);
  } catch (error) {
    memory.resume_until_ms = env.now_ms() + late_resume_ms;
    throw error;
  }
}

export async function carryOut(
  deps: ReplicaDeps,
  replica: LocalReplica,
  memory: DeviceMemory,
  step: Step,
): Promise<void> {
  const { env, replication } = deps;
  const { spec, instance, mirror } = replica;
  switch (step.kind) {
    case 'reattach':
      await replication.down(spec);
      return bringUp(deps, replica, memory);
    case 'up':
      return bringUp(deps, replica, memory);
    case 'connect':
      return connect(deps, replica, memory, step.link);
    case 'disconnect':
    case 'initialize':
    case 'promote':
    case 'demote':
      return replication[step.kind](spec);
    case 'abandon-writes':
      if (instance !== null) await killGuest(deps, instance);
      return resume(deps, replica, memory);
    case 'record-alone':
      return recordAlone(deps, replica);
    case 'leave-peer':
      await recordAlone(deps, replica);
      return leave(deps, replica, memory);
    case 'resume-alone':
      await recordAlone(deps, replica);
      return resume(deps, replica, memory);
    case 'record-in-sync':
      if (instance === null) return;
      return deps.propose({
        type: 'mirror-in-sync',
        ...entryOf(env.wall_s(), instance),
        disk: spec.uuid,
        if_disk_epoch: mirror.epoch,
      });
    case 'record-failed':
      if (instance === null) return;
      return deps.propose({ type: 'mirror-failed', ...entryOf(env.wall_s(), instance), disk: spec.uuid });
    case 'wait':
    case 'done':
      return;
  }
}
