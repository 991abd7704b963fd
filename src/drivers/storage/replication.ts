/**
 * Storage that replicates by itself, which is DRBD. The driver only carries out calls and reports what it
 * sees. The agent decides from the Raft log which replica may write and which one is overwritten. Every call
 * is idempotent and has a timeout.
 */

/** The part of a `DiskSpec` that is needed here. */
export interface ReplicatedDisk {
  readonly uuid: string;
  /** MiB */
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
   * This replica is out of sync in the Raft log, so it is overwritten if both have changed. Only for a
   * secondary.
   */
  readonly discard_local: boolean;
  /**
   * The peer is out of sync in the Raft log. This replica then counts as changed, even if it has not been
   * written. A side with this or `discard_local` does not connect to one that has neither.
   */
  readonly discard_peer?: boolean;
}

export type ReplicaRole = 'primary' | 'secondary';

/**
 * `consistent`: the data is whole, but DRBD does not know whether the peer has newer data. `detached`: DRBD's
 * Diskless.
 */
export type ReplicaData = 'up-to-date' | 'consistent' | 'outdated' | 'inconsistent' | 'detached';

export interface ReplicationStatus {
  readonly role: ReplicaRole;
  readonly data: ReplicaData;
  /** `standalone`: it does not try to connect. `connecting` includes all transient states. */
  readonly connection: 'standalone' | 'connecting' | 'connected' | 'sync-source' | 'sync-target';
  /** null: unknown, because there is no connection. */
  readonly peer_role: ReplicaRole | null;
  readonly peer_data: ReplicaData | null;
  /** Writes are frozen, because the peer was lost and has not been fenced. */
  readonly frozen: boolean;
  readonly out_of_sync_bytes: number;
}

export interface Replication {
  /** null: the device is down on this host. */
  status(disk: ReplicatedDisk): Promise<ReplicationStatus | null>;
  /**
   * Brings the device up as a secondary without a connection, with fencing on. A device that is up gets its
   * current parameters and size.
   */
  up(disk: ReplicatedDisk): Promise<void>;
  /** Starts to connect, or changes the options of an existing connection. It does not wait for the peer. */
  connect(disk: ReplicatedDisk, link: ReplicaLink): Promise<void>;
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
   * Never forced. Without a connection, DRBD asks the {@link onPeerLost} function, and this rejects unless
   * that allows it.
   */
  promote(disk: ReplicatedDisk): Promise<void>;
  /** Rejects while a process has the device open. */
  demote(disk: ReplicatedDisk): Promise<void>;
  /**
   * Lets frozen writes continue without the peer. Call it only after the entry that allows this is applied.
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
