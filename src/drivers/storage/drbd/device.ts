/**
 * The `drbdsetup` commands for a device that is up. Each function gets the status that its caller has just
 * read.
 */

import { DriverError } from '../../types.ts';
import type { ReplicaLink, ReplicationStatus } from '../replication.ts';
import { drbdsetup } from './drbd-command.ts';
import { endpoint, netOptions, parseEndpoints } from './options.ts';
import { hasPeer, readIfPresent } from './proc-status.ts';
import type { Replica } from './replica.ts';

/** The value that DRBD's current generation identifier has in newly created metadata. */
const just_created = 4n;

/** `bitmap` is 0 unless this replica has changed since it last was in sync with its peer. */
async function generationsOf({ minor }: Replica): Promise<{ current: bigint; bitmap: bigint }> {
  const [current, bitmap] = (await drbdsetup('get-gi', minor)).split(':');
  // Clear the lowest bit of each identifier, which only encodes the role.
  return { current: BigInt(`0x${current}`) & ~1n, bitmap: BigInt(`0x${bitmap}`) & ~1n };
}

async function endpointsOf({ resource }: Replica): Promise<readonly string[]> {
  return parseEndpoints(await drbdsetup('show', resource));
}

/**
 * Disconnects the device from its peer, always with `--force`. In an orderly disconnect the secondary would
 * mark itself as outdated, and the primary would go on writing alone without calling the fence-peer handler.
 */
export async function disconnect(replica: Replica, status: ReplicationStatus): Promise<void> {
  if (status.connection === 'standalone') return;
  const endpoints = await endpointsOf(replica);
  if (endpoints.length > 0) await drbdsetup('disconnect', ...endpoints, '--force=yes');
}

export async function leave(replica: Replica, status: ReplicationStatus): Promise<void> {
  // Fencing is an option of the disk, and a device without one does not freeze.
  if (status.data !== 'detached') await drbdsetup('disk-options', replica.minor, '--fencing=dont-care');
  await disconnect(replica, status);
}

/** @param is_repeated True if the previous call for this device had the same link. */
export async function connect(
  replica: Replica,
  status: ReplicationStatus,
  link: ReplicaLink,
  is_repeated: boolean,
): Promise<boolean> {
  if (link.discard_local && status.role === 'primary')
    throw new DriverError('invalid', `cannot discard the data of ${replica.device} while it is primary`);
  const endpoints = [link.local_ip, link.peer_ip].map((ip) => endpoint(ip, replica.port));
  const options = netOptions(replica.params, replica.secret, link);
  // The side whose data is discarded can be set only before a connection attempt. So keep the connection only
  // if it is established, when that choice no longer matters, or if the pending attempt was made with the
  // same link.
  const can_stay = hasPeer(status) || (status.connection === 'connecting' && is_repeated);
  if (can_stay && String(await endpointsOf(replica)) === String(endpoints)) {
    await drbdsetup('net-options', ...endpoints, '--set-defaults', ...options);
    return true;
  }
  if (hasPeer(status)) return false;
  await disconnect(replica, status);
  if (link.discard_peer) await markChanged(replica, status);
  await drbdsetup('connect', replica.resource, ...endpoints, ...options, ...discardOption(link));
  return true;
}

function discardOption({ discard_local }: ReplicaLink): readonly string[] {
  return discard_local ? ['--discard-my-data=yes'] : [];
}

/**
 * Starts a new data generation, so that this replica is the source of the resync. Otherwise DRBD would copy
 * from a former primary to this replica, if this replica has not been written since the two were
 * disconnected.
 */
async function markChanged(replica: Replica, { role, data }: ReplicationStatus): Promise<void> {
  if (role === 'primary' || data === 'inconsistent' || data === 'detached') return;
  if ((await generationsOf(replica)).bitmap === 0n) await drbdsetup('new-current-uuid', replica.minor);
}

export async function initialize(replica: Replica, status: ReplicationStatus): Promise<void> {
  if ((await generationsOf(replica)).current !== just_created) return;
  if (!hasPeer(status))
    throw new DriverError(
      'failed',
      `${replica.device} is not connected to its peer`,
      `check that the two nodes reach each other on TCP port ${replica.port}`,
    );
  if (status.connection === 'connected' && status.peer_data === 'inconsistent')
    await drbdsetup('new-current-uuid', replica.minor, '--clear-bitmap=yes');
}

export async function invalidate(replica: Replica, status: ReplicationStatus): Promise<void> {
  if (status.role === 'primary')
    throw new DriverError('invalid', `cannot invalidate ${replica.device} while it is primary`);
  // DRBD refuses `invalidate` while it is waiting for a connection or resyncing.
  if (status.connection !== 'connected') await disconnect(replica, status);
  await drbdsetup('invalidate', replica.minor);
}

export async function isTooSmall({ minor, size }: Replica): Promise<boolean> {
  const sectors = Number(await readIfPresent(`/sys/block/drbd${minor}/size`));
  return sectors < size * 2048;
}

/**
 * Grows the device as far as both volumes allow. DRBD can do that only while one side is primary and no
 * resync runs.
 */
export async function resize(replica: Replica, status: ReplicationStatus): Promise<void> {
  if (status.connection !== 'connected' || (status.role !== 'primary' && status.peer_role !== 'primary'))
    return;
  // The new part of both volumes is zeroed, so it needs no resync.
  if (await isTooSmall(replica))
    await drbdsetup('resize', replica.minor, `--size=${replica.size}M`, '--assume-clean=yes');
}
