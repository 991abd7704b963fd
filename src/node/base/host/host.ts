/**
 * The interface between an agent and its machine, apart from the drivers and the keeper (the supervisor
 * process): persistent storage, the network, and measurements of the host. real-host.ts has the real
 * implementation, and simulations provide their own.
 */
import type { LogDisk } from '../../../consensus/types.ts';
import type { StorageProbe } from '../../../drivers/health/types.ts';
import type { HostAddress } from '../../../drivers/host/addresses.ts';
import type { Finding, HostCheckContext, HostCheckSettings } from '../../../drivers/host/host-check.ts';
import type { HostFacts } from '../../../drivers/host/host-facts.ts';
import type { HostNetwork } from '../../../drivers/host/host-network.ts';
import type { LogCursor, LogPage } from '../../../drivers/host/log-file.ts';
import type { FoundName } from '../../../drivers/network/types.ts';
import type { MeshCluster } from '../../../mesh/mesh-types.ts';
import type { PlacementService } from '../../cluster/leader/placement-service.ts';
import type { Image } from '../store/image.ts';
import type { JobArchive } from '../store/job-archive.ts';
import type { Mesh } from '../typed-mesh.ts';

/** A store of small JSON values by name. Each write is atomic, and is durable when its promise resolves. */
export interface Records {
  list(): Promise<readonly string[]>;
  /**
   * Resolves with null if the record does not exist. Rejects with an error that names the record if it is not
   * valid JSON.
   */
  read(name: string): Promise<unknown>;
  write(name: string, value: unknown): Promise<void>;
  /** Also succeeds if the record does not exist. */
  remove(name: string): Promise<void>;
  /** Returns the record's path, for use in messages. */
  pathOf(name: string): string;
}

/**
 * The record in `Host.membership` that lists the peers which this agent has reached over the secondary
 * network.
 */
export const secondary_network_file = 'secondary-network.json';

/** Storage space in MiB. `free` is the space that is available for allocation. */
export interface Space {
  readonly total: number;
  readonly free: number;
}

export interface Measures {
  /**
   * Checks whether storage directories hang or fail. Undefined if storage always works, as in simulations.
   */
  readonly storage?: StorageProbe;
  /**
   * How long a lease renewal waits for the measurements that need storage. Undefined if storage never hangs,
   * as in simulations.
   */
  readonly storage_patience_ms?: number;
  /** Absent in simulations. */
  readonly facts?: HostFacts;
  /**
   * Returns the space of a directory that is not a storage pool. A directory that does not exist has no free
   * space.
   */
  disk(directory: string): Promise<Space>;
  /** Returns the space in MiB that the directory's files occupy, without the holes of sparse files. */
  usedBy(directory: string): Promise<number>;
  /**
   * Resolves a host name, or returns null if it has no address. With `probe`, it also checks whether the
   * address is in use.
   */
  lookUpName(name: string, probe: boolean): Promise<FoundName | null>;
  isProgram(path: string): Promise<boolean>;
  /** Rejects with the package to install if the program is missing. Absent in simulations. */
  requireProgram?(name: string): Promise<string>;
  /**
   * Whether this IP address is configured on the host. If this method is undefined, every address counts as
   * configured.
   */
  hasAddress?(ip: string): Promise<boolean>;
}

/** Encrypts ("seals") text so that only the holder of one private key can read it. Keys are in base64url. */
export interface Sealer {
  makeKey(): { readonly public_key: string; readonly private_key: string };
  /** @param to The recipient: a public key, or the PeerId of a host. */
  seal(to: { readonly public_key: string } | { readonly peer_id: string }, text: string): string;
  /**
   * @param private_key If null, this host's own key is used.
   * @throws An error that does not reveal the input.
   */
  unseal(private_key: string | null, sealed: string): string;
}

export interface Host {
  readonly peer_id: string;
  /** The identity of the machine, which a copy of its disks does not share. Empty if the machine has none. */
  readonly machine_id: string;
  /** Undefined if this host cannot encrypt or decrypt secrets. */
  readonly sealer?: Sealer;
  readonly measures: Measures;
  /** These six methods are undefined in simulations. */
  network?(): Promise<HostNetwork>;
  isOnShare?(directory: string): Promise<boolean>;
  isOnRootFileSystem?(path: string): Promise<boolean>;
  addresses?(): readonly HostAddress[];
  check?(settings: HostCheckSettings, context: HostCheckContext): Promise<readonly Finding[]>;
  readLog?(cursor: LogCursor | null, count: number): Promise<LogPage>;
  /** The records about this host's membership, such as `member.json`. */
  readonly membership: Records;
  /** These three methods open the stores of a cluster member, and create them if they are missing. */
  openLogDisk(): Promise<LogDisk>;
  openImage(): Promise<Image>;
  openJournalRecords(): Promise<Records>;
  /** Undefined if the host keeps no job archive, as in simulations. */
  openJobArchive?(): JobArchive;
  /** Lets the process prepare for applying a large entry. Undefined in simulations. */
  readonly beforeLargeEntry?: () => void;
  /**
   * Durably deletes the Raft log, state, journal and job archive of an earlier membership, before a new
   * membership begins.
   */
  wipe(): Promise<void>;
  /** Deletes only the Raft log, before this host continues under a new member ID. */
  wipeLog(): Promise<void>;
  /**
   * Starts a service that chooses nodes for instances. It is used until this host's cluster member is closed.
   */
  openPlacement(): PlacementService;
  /**
   * Opens the mesh, which is the network between the agents.
   *
   * @param self_member This host's Raft member ID. It is 0 outside a cluster, and the mesh then does not
   * listen.
   */
  openMesh(self_member: number, cluster?: MeshCluster): Promise<Mesh>;
}
