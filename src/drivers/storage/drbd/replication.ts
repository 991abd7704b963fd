/**
 * Brings DRBD 8.4 devices up and down, connects them and changes their roles, as {@link Replication}
 * describes. It never touches a minor (a DRBD device number) that Skein has not claimed for the disk in
 * question.
 */

import { createTurns } from '../../../runtime/turns.ts';
import { DriverError } from '../../types.ts';
import type { ReplicatedDisk, Replication, ReplicationStatus } from '../replication.ts';
import type { StorageHost } from '../types.ts';
import { attach } from './attach.ts';
import { connect, disconnect, initialize, invalidate, isTooSmall, leave, resize } from './device.ts';
import { drbdsetup, loadModule } from './drbd-command.ts';
import { createFenceHandler } from './fence-handler.ts';
import { diskOptions } from './options.ts';
import { hasPeer, readStatus } from './proc-status.ts';
import { findReplica, type Replica, replicaOf, volumePathOf } from './replica.ts';

type Action = (replica: Replica, status: ReplicationStatus) => Promise<unknown>;

/** @param activateVolumes makes the disk's two logical volumes usable */
export function createReplication(
  host: StorageHost,
  run_dir: string,
  activateVolumes: (disk: ReplicatedDisk) => Promise<void>,
): Replication {
  const handler = createFenceHandler(run_dir);
  const turns = createTurns();
  /** The connection settings with which each minor was last connected, as JSON. */
  const last_links = new Map<number, string>();

  async function statusOf(replica: Replica | null): Promise<ReplicationStatus | null> {
    if (replica === null || (await handler.ownerOf(replica.minor)) !== replica.uuid) return null;
    // Make sure that this agent answers the requests of DRBD's fence-peer handler, because an earlier agent
    // may have brought the device up.
    await handler.listen();
    return readStatus(replica.minor);
  }

  /**
   * Runs `act` if the device is up, and resolves with whether it was. The changes of one minor are
   * serialized.
   */
  async function ifUp(disk: ReplicatedDisk, act: Action): Promise<boolean> {
    const replica = findReplica(host, disk);
    if (replica === null) return false;
    return turns.take(replica.resource, async () => {
      const status = await statusOf(replica);
      if (status !== null) await act(replica, status);
      return status !== null;
    });
  }

  async function whileUp(disk: ReplicatedDisk, act: Action): Promise<void> {
    if (!(await ifUp(disk, act)))
      throw new DriverError('not-found', `the DRBD device of disk ${disk.uuid} is down on this node`);
  }

  async function up(replica: Replica, disk: ReplicatedDisk): Promise<void> {
    const { minor, resource, uuid } = replica;
    await loadModule();
    const status = await readStatus(minor);
    if (status !== null && (await handler.ownerOf(minor)) !== uuid)
      throw new DriverError(
        'exists',
        `${replica.device} is in use for something other than disk ${uuid}`,
        `see what it is: drbdsetup show ${minor}`,
      );
    if (
      status !== null &&
      (status.data !== 'detached' || status.role === 'primary' || status.connection !== 'standalone')
    ) {
      await handler.claim(minor, uuid);
      if (status.data === 'detached') return;
      await drbdsetup('disk-options', minor, '--set-defaults', ...diskOptions(replica.params));
      return resize(replica, status);
    }
    await activateVolumes(disk);
    await handler.claim(minor, uuid);
    if (status === null) {
      await drbdsetup('new-resource', resource);
      await drbdsetup('new-minor', resource, minor, 0);
    }
    try {
      await attach(replica, volumePathOf(disk, 'data'), volumePathOf(disk, 'meta'));
    } catch (error) {
      // If this fails too, the next `up` or `down` finds the empty minor.
      await takeDown(replica).catch(() => undefined);
      throw error;
    }
  }

  async function takeDown({ minor, resource }: Replica): Promise<void> {
    await drbdsetup('down', resource);
    await handler.release(minor);
  }

  async function promote(replica: Replica, status: ReplicationStatus): Promise<void> {
    if (status.role === 'primary') return;
    // Check the permission here. DRBD would not call the fence-peer handler if its metadata says that the
    // peer is outdated, even if writing alone was allowed long ago.
    if (!hasPeer(status) && !(await handler.mayWriteAlone(replica.uuid)))
      throw new DriverError(
        'failed',
        `${replica.device} has no connection to its peer, and may not be written alone`,
      );
    await drbdsetup('primary', replica.minor);
    if (hasPeer(status)) await resize(replica, { ...status, role: 'primary' });
    // The disk was grown while neither side was primary.
    else if (await isTooSmall(replica))
      await drbdsetup('resize', replica.minor, `--size=${replica.size}M`, '--assume-peer-has-space=yes');
  }

  async function demote({ minor }: Replica, { role }: ReplicationStatus): Promise<void> {
    if (role === 'primary') await drbdsetup('secondary', minor);
  }

  /** If the disk came from Ganeti and this replica has been replaced, the logical_id has lost its minor. */
  async function withActualMinor(disk: ReplicatedDisk): Promise<ReplicatedDisk> {
    const is_named = (await statusOf(findReplica(host, disk))) !== null;
    const minor = is_named ? null : await handler.minorOf(disk.uuid);
    return minor === null ? disk : { ...disk, logical_id: disk.logical_id.with(3, minor).with(4, minor) };
  }

  return {
    onPeerLost: handler.onPeerLost,
    status: async (disk) => statusOf(findReplica(host, disk)),
    anyStatus: async (disk) => statusOf(findReplica(host, await withActualMinor(disk))),
    async up(disk) {
      const replica = replicaOf(host, disk);
      await turns.take(replica.resource, () => up(replica, disk));
    },
    async connect(disk, link) {
      let is_set = false;
      await whileUp(disk, async (replica, status) => {
        const is_repeated = last_links.get(replica.minor) === JSON.stringify(link);
        last_links.delete(replica.minor);
        is_set = await connect(replica, status, link, is_repeated);
        if (is_set) last_links.set(replica.minor, JSON.stringify(link));
      });
      return is_set;
    },
    initialize: (disk) => whileUp(disk, initialize),
    disconnect: async (disk) => void (await ifUp(disk, disconnect)),
    leave: async (disk) => void (await ifUp(disk, leave)),
    promote: (disk) => whileUp(disk, promote),
    demote: async (disk) => void (await ifUp(disk, demote)),
    async resume(disk) {
      // Bypass the minor's queue, because the command at its head may be waiting for the frozen writes.
      const replica = findReplica(host, disk);
      if (replica !== null && (await statusOf(replica))?.frozen) await drbdsetup('resume-io', replica.minor);
    },
    invalidate: (disk) => whileUp(disk, invalidate),
    async down(disk) {
      await ifUp(await withActualMinor(disk), async (replica, status) => {
        await demote(replica, status);
        await disconnect(replica, status);
        await takeDown(replica);
      });
    },
  };
}
