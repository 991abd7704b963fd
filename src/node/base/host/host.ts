/**
 * What an agent has of its host besides drivers and keeper: where it keeps things, its network, and what the
 * machine measures of itself. The real one is in real-host.ts; a simulation brings its own.
 */
import type { LogDisk } from '../../../consensus/types.ts';
import type { StorageProbe } from '../../../drivers/health/types.ts';
import type { HostAddress } from '../../../drivers/host/addresses.ts';
import type { Finding, HostCheckContext, HostCheckSettings } from '../../../drivers/host/host-check.ts';
import type { HostFacts } from '../../../drivers/host/host-facts.ts';
import type { LogCursor, LogPage } from '../../../drivers/host/log-file.ts';
import type { FoundName } from '../../../drivers/network/types.ts';
import type { MeshCluster } from '../../../mesh/mesh-types.ts';
import type { PlacementService } from '../../cluster/leader/placement-service.ts';
import type { Image } from '../store/image.ts';
import type { JobArchive } from '../store/job-archive.ts';
import type { Mesh } from '../typed-mesh.ts';

/** Small JSON values by name, each written whole and durable when the promise resolves. */
export interface Records {
  list(): Promise<readonly string[]>;
  /** null: there is none of that name. Rejects, naming it, when it is not JSON. */
  read(name: string): Promise<unknown>;
  write(name: string, value: unknown): Promise<void>;
  /** Gone already: fine. */
  remove(name: string): Promise<void>;
  /** For messages. */
  pathOf(name: string): string;
}

/** Among the records of the membership: the peers to which the secondary network has carried the mesh. */
export const secondary_network_file = 'secondary-network.json';

/** In MiB. `free`: what could be given away. */
export interface Space {
  readonly total: number;
  readonly free: number;
}

export interface Measures {
  /** Absent: storage always works, as in simulations. */
  readonly storage?: StorageProbe;
  /**
   * How long the facts of a lease renewal wait for storage. Absent: storage never hangs, as in simulations.
   */
  readonly storage_patience_ms?: number;
  /** Absent in simulations. */
  readonly facts?: HostFacts;
  /** For directories that are not storage pools. Nothing is free in one that does not exist. */
  disk(directory: string): Promise<Space>;
  /** What its files take, in MiB, holes not counted. */
  usedBy(directory: string): Promise<number>;
  /** null: it has no address. `probe`: also whether that is in use. */
  lookUpName(name: string, probe: boolean): Promise<FoundName | null>;
  isProgram(path: string): Promise<boolean>;
  /** Rejects with the package to install if the program is missing. Absent in simulations. */
  requireProgram?(name: string): Promise<string>;
  /** Whether this IP address is configured on the host. If it is absent, every address counts as present. */
  hasAddress?(ip: string): Promise<boolean>;
}

/** Text that only the holder of one key can read. Keys are in base64url. */
export interface Sealer {
  makeKey(): { readonly public_key: string; readonly private_key: string };
  /** @param to a public key, or a host by its PeerId */
  seal(to: { readonly public_key: string } | { readonly peer_id: string }, text: string): string;
  /** @param private_key null: this host's own. @throws Error, which does not tell what was given */
  unseal(private_key: string | null, sealed: string): string;
}

export interface Host {
  readonly peer_id: string;
  /** The identity of the machine, which a copy of its disks does not carry; '' if it has none. */
  readonly machine_id: string;
  /** Absent: it keeps no secrets. */
  readonly sealer?: Sealer;
  readonly measures: Measures;
  /** These three are absent in simulations. */
  addresses?(): readonly HostAddress[];
  check?(settings: HostCheckSettings, context: HostCheckContext): Promise<readonly Finding[]>;
  readLog?(cursor: LogCursor | null, count: number): Promise<LogPage>;
  /** Holds `member.json` only. */
  readonly membership: Records;
  /** The three stores of a membership, made if missing. */
  openLogDisk(): Promise<LogDisk>;
  openImage(): Promise<Image>;
  openJournalRecords(): Promise<Records>;
  /** Absent: it keeps none, as in simulations. */
  openJobArchive?(): JobArchive;
  /** Log, state, journal and archive of an earlier membership: gone, durably, before another begins. */
  wipe(): Promise<void>;
  /** The log alone, before this host goes on under a new member number. */
  wipeLog(): Promise<void>;
  /** For the life of one member. */
  openPlacement(): PlacementService;
  /** @param self_member 0 while in no cluster; it then listens nowhere. */
  openMesh(self_member: number, cluster?: MeshCluster): Promise<Mesh>;
}
