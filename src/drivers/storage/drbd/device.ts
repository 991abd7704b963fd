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

/** DRBD's current generation identifier in new metadata. */
const just_created = 4n;

/** `bitmap` is 0 unless this replica has changed since it last was in sync with its peer. */
async function generationsOf({ minor }: Replica): Promise<{ current: bigint; bitmap: bigint }> {
  const [current, bitmap] = (await drbdsetup('get-gi', minor)).split(':');
  // The lowest bit is the role.
  return { current: BigInt(`0x${current}`) & ~1n, bitmap: BigInt(`0x${bitmap}`) & ~1n };
}

async function endpointsOf({ resource }: Replica): Promise<readonly string[]> {
  return parseEndpoints(await drbdsetup('show', resource));
}

/**
 * Always forced. In an orderly disconnect the secondary outdates itself, and the primary writes alone without
 * asking.
 */
export async function disconnect(replica: Replica, status: ReplicationStatus): Promise<void> {
  if (status.connection === 'standalone') return;
  const endpoints = await endpointsOf(replica);
  if (endpoints.length > 0) await drbdsetup('disconnect', ...endpoints, '--force=yes');
}

/** @param is_repeated the last call for this device had the same link */
export async function connect(
  replica: Replica,
  status: ReplicationStatus,
  link: ReplicaLink,
  is_repeated: boolean,
): Promise<void> {
  if (link.discard_local && status.role === 'primary')
    throw new DriverError('invalid', `cannot discard the data of ${replica.device} while it is primary`);
  const endpoints = [link.local_ip, link.peer_ip].map((ip) => endpoint(ip, replica.port));
  const options = netOptions(replica.params, replica.secret, link);
  // Which side is discarded can only be set before a connection attempt, and no longer matters after it.
  const can_stay = hasPeer(status) || (status.connection === 'connecting' && is_repeated);
  if (can_stay && String(await endpointsOf(replica)) === String(endpoints)) {
    await drbdsetup('net-options', ...endpoints, '--set-defaults', ...options);
    return;
  }
  await disconnect(replica, status);
  if (link.discard_peer) await markChanged(replica, status);
  await drbdsetup('connect', replica.resource, ...endpoints, ...options, ...discardOption(link));
}

function discardOption({ discard_local }: ReplicaLink): readonly string[] {
  return discard_local ? ['--discard-my-data=yes'] : [];
}

/**
 * Otherwise DRBD would copy from a former primary to a replica that has not been written since they parted.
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
  // DRBD refuses it while it waits for a connection or resyncs.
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
