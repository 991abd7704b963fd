/**
 * The driver interface for disks that are replicated to a second host. QEMU sends the writes for the
 * secondary replica to its host's disk gate, a process that relays them to the gate of the other host. A
 * disk's epoch is a counter in the cluster's configuration that rises whenever a replica stops counting as in
 * sync. It lets a host refuse the writes of an outdated primary. A release lets the guest write without its
 * secondary replica.
 */

import type { Permit } from '../../config/copies/rule.ts';
import type { Capabilities } from '../types.ts';

/** A mirrored disk, as the gates of both hosts are configured with it (docs/internals/mirror.md). */
export interface MirrorSpec {
  /** The UUID of the cluster. */
  readonly cluster: string;
  /** The UUID of the instance. */
  readonly instance: string;
  /** The UUID of the disk. */
  readonly disk: string;
  /**
   * The epoch of the disk. It is not the epoch of its instance, which counts changes of the instance's owner.
   */
  readonly epoch: number;
  /** The UUID of the node that has the secondary replica, or `-` if there is none. */
  readonly replica: string;
  readonly size_bytes: number;
  /** The path of this host's replica. */
  readonly path: string;
}

/** The address of a host's gate, and the SHA-256 sum of the public key with which it authenticates itself. */
export interface MirrorPeer {
  readonly host: string;
  readonly port: number;
  readonly fingerprint: string;
}

/** What this host's gate does for a disk. */
export type MirrorStatus =
  | {
      readonly role: 'primary';
      readonly disk: string;
      readonly epoch: number;
      /**
       * In the mode `hold`, writes wait, because the gate does not know the secondary's address or must not
       * use it yet.
       */
      readonly mode: 'relay' | 'release' | 'hold';
      /**
       * How long QEMU's requests or its NBD handshake have waited without any progress. It is 0 if nothing is
       * waiting.
       */
      readonly waiting_ms: number;
      /** The setting of {@link MirrorDriver.compare}. It is undefined if the gate is too old to compare. */
      readonly compares?: boolean;
      /**
       * The bytes that the gate has sent, and those that it has left out because their checksums matched. A
       * gate of release 0.2.0 does not report them, and cannot replicate discards either.
       */
      readonly traffic?: { readonly sent_bytes: number; readonly matched_bytes: number };
      /**
       * True if the guest's writes take the fast path, on which the secondary syncs only when the guest
       * flushes, instead of after every write.
       */
      readonly fast_path?: boolean;
      /** True if the secondary has acknowledged writes that are not known to be on its stable storage. */
      readonly unsynced?: boolean;
      /**
       * True if the primary replica returned an I/O error when the gate read such unsynced writes to send
       * them again.
       */
      readonly read_failed?: boolean;
      /** Whether the secondary's gate has accepted the connection. */
      readonly connected: boolean;
      /**
       * Why a connection last failed or was dropped, or the last error of the socket for QEMU. It is empty at
       * first, and again once the secondary has answered the requests that were left waiting.
       */
      readonly reason: string;
    }
  | {
      readonly role: 'replica';
      readonly disk: string;
      readonly epoch: number;
      readonly connected: boolean;
      readonly reason: string;
    };

/**
 * This host's side of its mirrored disks: the gate, and the NBD exports of its secondary replicas. The epochs
 * that it has withdrawn or fenced are stored on disk, so they survive a restart of the agent or of the host.
 */
export interface MirrorDriver {
  capabilities(): Promise<Capabilities>;
  /** Returns the port and the key fingerprint of this host's gate. It starts the gate if necessary. */
  identity(): Promise<Omit<MirrorPeer, 'host'>>;
  /**
   * The Unix socket on which QEMU reaches a disk's secondary replica. The path is known before the socket
   * exists.
   */
  socketOf(disk: string): string;
  /**
   * Configures the disk on the primary's gate. If the epoch or the peer has changed, the gate drops its
   * connections, and waiting writes keep waiting. A disk that is new to the gate begins in the mode `hold`.
   * @param peer null if the address of the secondary is not known
   * @returns the socket for the guest's flushes, if the gate has one
   */
  lead(spec: MirrorSpec, peer: MirrorPeer | null): Promise<string | undefined>;
  /**
   * Lets the guest write without its secondary replica, and resolves when that is in effect. It rejects if
   * the release of this epoch was withdrawn.
   */
  release(disk: string, epoch: number): Promise<void>;
  /**
   * Permanently withdraws the release of this epoch and all lower ones. Writes are then relayed to the
   * secondary replica, and wait while it is unreachable.
   */
  relay(disk: string, epoch: number): Promise<void>;
  /**
   * Sets whether the primary's gate compares checksums before a large write, and sends only the blocks that
   * differ. That costs one more round trip.
   */
  compare(disk: string, on: boolean): Promise<void>;
  /** Withdraws the release like {@link relay}, for a disk that no guest has open. The gate is not told. */
  withdraw(disk: string, epoch: number): Promise<void>;
  /** Returns the highest epoch whose release was withdrawn on this host, or 0 if there is none. */
  withdrawn(disk: string): Promise<number>;
  /**
   * Lets the primary with this fingerprint, and no other, write this host's secondary replica in this epoch.
   * It rejects if the epoch is fenced.
   * @param copy with `failed`, an earlier write has failed, so the call rejects while the replica is
   * read-only or lacks free space. With `behind`, the replica is out of sync, and is prepared for a
   * comparison.
   * @param permit Only the type checker needs it, because a resync overwrites the replica.
   */
  follow(
    spec: MirrorSpec,
    peer_fingerprint: string,
    copy: { readonly failed?: boolean; readonly behind?: boolean },
    permit: Permit,
  ): Promise<void>;
  /**
   * Fences this host's replica against this epoch and all lower ones. It resolves when
   * no earlier write can reach the replica any more, and neither the gate nor an export has it open. For a
   * disk that the gate does not know, it only records the epoch.
   */
  close(disk: string, epoch: number): Promise<void>;
  /**
   * Fences a disk that is removed from this host, and then deletes it from the gate. Its earlier epochs
   * stay fenced for as long as `epochOf` knows the disk.
   */
  forget(disk: string, epochOf?: EpochOf): Promise<void>;
  status(): Promise<readonly MirrorStatus[]>;
  readonly switches: SwitchNotes;
  /** The process that has this host's secondary replica open, if there is one. Simulated hosts have none. */
  exportPid?(disk: string): Promise<number | undefined>;
  /** Rejects while this host's replica has direct writes in flight. Simulated hosts have none. */
  awaitDirectWrites?(path: string): Promise<void>;
  /**
   * Handles the replica exports that releases up to 0.2.0 started, which may skip syncs. The driver of a
   * simulated host lacks it.
   */
  readonly skipped_syncs?: SkippedSyncs;
}

/**
 * Says that a guest of this host has continued on its secondary replicas, because the primary ones failed.
 */
export interface SwitchNote {
  /** The UUID of the secondary node. */
  readonly node: string;
  readonly owner_epoch: number;
  /** The cluster's generation, which rises with each recovery. */
  readonly generation: number;
}

/** The durable notes of this host, by the UUID of the instance. */
export interface SwitchNotes {
  get(instance: string): Promise<SwitchNote | null>;
  set(instance: string, note: SwitchNote | null): Promise<void>;
}

/**
 * The disks whose replicas may have lost writes, by disk UUID. Each entry has two values from when the disk
 * became suspect: its `mirror.since`, which changes when the secondary replica is rebuilt or moved, and the
 * time when its replicas were last compared.
 */
export type Suspects = Readonly<
  Record<string, { readonly since: number; readonly compared_at: number | null }>
>;

/**
 * The operations that a host needs after an upgrade from a release whose exports skip syncs under QEMU 10 or
 * later.
 */
export interface SkippedSyncs {
  isQemuAffected(): Promise<boolean>;
  /** The disks whose running exports were started by such a release. */
  exports(): Promise<readonly string[]>;
  /** Ends such an export, and syncs the replica. The next {@link MirrorDriver.follow} starts a new one. */
  endExport(disk: string, replica_path: string): Promise<void>;
  /** The disks whose replicas may have lost writes, or null if an upgraded host has not stored them yet. */
  suspects(): Promise<Suspects | null>;
  storeSuspects(disks: Suspects): Promise<void>;
}

/** The state of the hypervisor's job that mirrors a disk to its secondary replica. */
export interface MirrorJob {
  readonly disk: string;
  /**
   * `none` means that the guest has no such job. `stopped` means that the job is paused, usually because the
   * secondary could not be written, and records the blocks that differ.
   */
  readonly state: 'none' | 'stopped' | 'copying' | 'in-sync';
  readonly left_bytes: number;
  /**
   * The size of the disk as the guest sees it. Undefined for a disk with UEFI variables or TPM state, because
   * only a fixed part of it is used.
   */
  readonly size_bytes?: number;
  /** The epoch of the disk in which the job began to record the blocks that differ, or 0 if there is none. */
  readonly since: number;
  /**
   * The primary replica has had an I/O error since the guest started on this host, so it may differ from the
   * secondary. If the flush before a stop fails, this is set for all disks, because QEMU does not say which
   * one failed.
   */
  readonly own_failed?: true;
  /** True if the guest was started with a socket through which its flushes reach the gate. */
  readonly forwards_flushes?: true;
  /** The space that the primary replica takes, if it is a file. */
  readonly allocated_bytes?: number;
  /**
   * The guest's requests that free space on both replicas. With `zeros`, only written zeros do. With
   * `discards`, discards do too.
   */
  readonly frees?: 'zeros' | 'discards';
  /** True if an error of the primary replica pauses the guest. */
  readonly pauses_on_error?: true;
}

/** Returns a disk's current epoch, or undefined if the cluster has no such mirrored disk. */
export type EpochOf = (disk: string) => number | undefined;
