/**
 * The driver interface for storage that replicates by itself, which is DRBD. The driver only carries out
 * calls and reports the device's state. The agent decides from the Raft log which replica may write and which
 * is overwritten. Every call is idempotent and has a timeout.
 */

/** The part of a `DiskSpec` that is needed here. */
export interface ReplicatedDisk {
  readonly uuid: string;
  /** The size in MiB. */
  readonly size: number;
  readonly logical_id: readonly (string | number)[];
  readonly params?: { readonly [name: string]: string | number | boolean | null };
}

export interface ReplicaLink {
  readonly local_ip: string;
  readonly peer_ip: string;
  /** Whether both sides may be primary, for a live migration. This forces protocol C. */
  readonly two_primaries: boolean;
  /**
   * True if the Raft log records this replica as out of sync, so that it is overwritten if both replicas have
   * changed. It is valid only for a secondary.
   */
  readonly discard_local: boolean;
  /**
   * True if the Raft log records the peer as out of sync. This replica then counts as changed, even if it has
   * not been written. A side with this flag or `discard_local` does not connect to a side that has neither.
   */
  readonly discard_peer?: boolean;
}

export type ReplicaRole = 'primary' | 'secondary';

/**
 * The state of a replica's data. `consistent` means that the data is complete, but DRBD does not know whether
 * the peer has newer data. `detached` is DRBD's Diskless.
 */
export type ReplicaData = 'up-to-date' | 'consistent' | 'outdated' | 'inconsistent' | 'detached';

export interface ReplicationStatus {
  readonly role: ReplicaRole;
  readonly data: ReplicaData;
  /**
   * `standalone` means that the device does not try to connect. `connecting` includes all transient states.
   */
  readonly connection: 'standalone' | 'connecting' | 'connected' | 'sync-source' | 'sync-target';
  /** The peer's role. This and `peer_data` are null while there is no connection. */
  readonly peer_role: ReplicaRole | null;
  readonly peer_data: ReplicaData | null;
  /** True if writes are frozen, because the peer was lost and has not been fenced. */
  readonly frozen: boolean;
  readonly out_of_sync_bytes: number;
}

export interface Replication {
  /** Resolves with the device's status, or with null if the device is down on this host. */
  status(disk: ReplicatedDisk): Promise<ReplicationStatus | null>;
  /**
   * Like `status`, but it also finds a device whose minor number the disk no longer names, as `down` does.
   */
  anyStatus(disk: ReplicatedDisk): Promise<ReplicationStatus | null>;
  /**
   * Brings the device up as a secondary without a connection, with fencing on. A device that is up gets its
   * current parameters and size.
   */
  up(disk: ReplicatedDisk): Promise<void>;
  /**
   * Starts to connect, or changes the options of an existing connection. It does not wait for the peer.
   * Resolves to false, and changes nothing, if the device is connected through other addresses.
   */
  connect(disk: ReplicatedDisk, link: ReplicaLink): Promise<boolean>;
  /**
   * Declares two new, zeroed replicas equal and up to date, without a resync. Call it on one of them, for a
   * new disk only. Rejects until they are connected, and does nothing if either has ever had data.
   */
  initialize(disk: ReplicatedDisk): Promise<void>;
  /**
   * Drops the connection without the peer's consent. A primary freezes its writes, as when it loses its peer.
   */
  disconnect(disk: ReplicatedDisk): Promise<void>;
  /**
   * Turns fencing off until the next `up`, and drops the connection without freezing the writes. Prefer it
   * to `disconnect`, because DRBD never completes a flush that is in flight when it freezes. Call it only
   * after the Raft log entry that allows writing alone has been applied.
   */
  leave(disk: ReplicatedDisk): Promise<void>;
  /**
   * Makes this side primary, never with force. Without a connection, the {@link onPeerLost} function is
   * asked, and the call rejects unless that function allows it.
   */
  promote(disk: ReplicatedDisk): Promise<void>;
  /** Rejects while a process has the device open. */
  demote(disk: ReplicatedDisk): Promise<void>;
  /**
   * Lets frozen writes continue without the peer. Call it only after the Raft log entry that allows this has
   * been applied.
   */
  resume(disk: ReplicatedDisk): Promise<void>;
  /** Marks this secondary's data as worthless, so that all of it is copied from the peer. */
  invalidate(disk: ReplicatedDisk): Promise<void>;
  /** Takes the device down and keeps its volumes. Rejects while a process has it open. */
  down(disk: ReplicatedDisk): Promise<void>;
  /**
   * Registers the function that DRBD's fence-peer handler asks before this side writes alone. The handler
   * exits with 7 if it resolves to true. It exits with 1 if it resolves to false, rejects or takes too long,
   * or if none is registered.
   * @returns a function that unregisters it
   */
  onPeerLost(mayWriteAlone: (disk_uuid: string) => Promise<boolean>): () => void;
}
