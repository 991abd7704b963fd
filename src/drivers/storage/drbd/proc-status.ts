/**
 * Reads the status of DRBD devices from /proc/drbd. That needs no subprocess, and works even while a device's
 * I/O is frozen.
 */

import { readFile } from 'node:fs/promises';
import type { ReplicaData, ReplicaRole, ReplicationStatus } from '../replication.ts';

const roles: Readonly<Record<string, ReplicaRole>> = { Primary: 'primary', Secondary: 'secondary' };

const data_states: Readonly<Record<string, ReplicaData>> = {
  UpToDate: 'up-to-date',
  Consistent: 'consistent',
  Outdated: 'outdated',
  Inconsistent: 'inconsistent',
  Negotiating: 'inconsistent',
  Attaching: 'detached',
  Failed: 'detached',
  Diskless: 'detached',
};

/**
 * Maps DRBD's connection states to Skein's. Any state that is not listed is a transition to or from a
 * connection, and counts as `connecting`.
 */
const connections: Readonly<Record<string, ReplicationStatus['connection']>> = {
  StandAlone: 'standalone',
  Connected: 'connected',
  VerifyS: 'connected',
  VerifyT: 'connected',
  StartingSyncS: 'sync-source',
  WFBitMapS: 'sync-source',
  SyncSource: 'sync-source',
  PausedSyncS: 'sync-source',
  Ahead: 'sync-source',
  StartingSyncT: 'sync-target',
  WFBitMapT: 'sync-target',
  WFSyncUUID: 'sync-target',
  SyncTarget: 'sync-target',
  PausedSyncT: 'sync-target',
  Behind: 'sync-target',
};

/** A minor that has neither a disk nor a connection. */
const unconfigured: ReplicationStatus = {
  role: 'secondary',
  data: 'detached',
  connection: 'standalone',
  peer_role: null,
  peer_data: null,
  frozen: false,
  out_of_sync_bytes: 0,
};

export function hasPeer({ connection }: Pick<ReplicationStatus, 'connection'>): boolean {
  return connection !== 'standalone' && connection !== 'connecting';
}

/** Parses the status of one minor from the text of /proc/drbd. Returns null if the minor does not exist. */
export function parseStatus(text: string, minor: number): ReplicationStatus | null {
  const [, state, rest = ''] = new RegExp(`^ *${minor}: cs:(\\w+)(.*\\n?.*)`, 'm').exec(text) ?? [];
  if (state === undefined) return null;
  if (state === 'Unconfigured') return unconfigured;
  // The protocol's letter is a space while there is no connection.
  const fields = /^ ro:(\w+)\/(\w+) ds:(\w+)\/(\w+) . ([rs])[\s\S]* oos:(\d+)/.exec(rest);
  const [, own_role = '', peer_role = '', own_data = '', peer_data = '', io, out_of_sync_kib] = fields ?? [];
  const [role, data] = [roles[own_role], data_states[own_data]];
  if (role === undefined || data === undefined)
    throw new Error(`cannot understand the state of minor ${minor} in /proc/drbd: ${state}${rest}`);
  const connection = connections[state] ?? 'connecting';
  const connected = hasPeer({ connection });
  return {
    role,
    data,
    connection,
    peer_role: (connected && roles[peer_role]) || null,
    peer_data: (connected && data_states[peer_data]) || null,
    frozen: io === 's',
    out_of_sync_bytes: Number(out_of_sync_kib) * 1024,
  };
}

/** The text of a small file in /proc, /sys or /run; '' if it does not exist. */
export function readIfPresent(path: string): Promise<string> {
  return readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw error;
  });
}

export async function readStatus(minor: number): Promise<ReplicationStatus | null> {
  return parseStatus(await readIfPresent('/proc/drbd'), minor);
}
