/**
 * Every call between agents, with its parameters, its result and the progress messages (`note`) that it sends
 * before the result. A member is a node as Raft knows it, identified by a number.
 *
 * The peer may run an older release, so names and payloads never change, and a field that was added later is
 * optional. These types describe what a member sends. They validate nothing: a handler that needs a check
 * makes it itself.
 */

import type { Command } from '../../config/commands.ts';
import type { CopyQuestion } from '../../config/copies/questions.ts';
import type { Answer } from '../../config/copies/rule.ts';
import type { NicParams } from '../../config/defaults.ts';
import type { SecureBootReport } from '../../config/hypervisors/secure-boot-report.ts';
import type { Job, OpInput } from '../../config/model.ts';
import type { RemoteDirectory } from '../../drivers/backup-store/types.ts';
import type { FilePart } from '../../drivers/commands/types.ts';
import type { LogCursor, LogPage } from '../../drivers/host/log-file.ts';
import type { GuestDetails, MigrationEndpoint, SpiceEndpoint } from '../../drivers/hypervisor/types.ts';
import type { MirrorPeer } from '../../drivers/mirror/types.ts';
import type { CounterReport, DropReport } from '../../drivers/network/filter/types.ts';
import type { NetworkEvent } from '../../drivers/network/problems.ts';
import type { Bridges, EnforcedNic } from '../../drivers/network/types.ts';
import type { OsDefinition } from '../../drivers/os/types.ts';
import type { MappedRange } from '../../drivers/storage/copy/data-map.ts';
import type { ProviderReport } from '../../drivers/storage/types.ts';
import type { ChannelAddress } from '../../drivers/transfer/types.ts';
import type { MeshPeer } from '../../mesh/mesh-types.ts';
import type { DryRunAnswer } from '../../ops/engine/dry-run-answer.ts';
import type { BridgeResult } from '../../ops/host-problems.ts';
import type { JobWait, LiveNode, Progress, StepKey } from '../../ops/types.ts';
import type { ListedDevice } from '../../ops/verbs/device-verbs.ts';
import type { CertificateReport, NodeVerifyReport } from '../../ops/verbs/host-verbs.ts';
import type { VerbName } from '../../ops/verbs/node-verbs.ts';
import type { LeaseGrant, SentRenewal } from '../cluster/ha/ha-types.ts';
import type { Relayed, RelayedAnswer } from '../local/power/requests.ts';
import type { Inspection, InspectionRequest } from '../local/sites/checks/types.ts';
import type { LoginEvent } from '../services/access/login-limits.ts';
import type { DeliveryFailure } from '../services/alerts/alert-types.ts';
import type { Spent } from '../services/audit/allowance.ts';
import type { AuditFilter, AuditRecord } from '../services/audit/record.ts';
import type { FileSummary } from '../services/audit/retention.ts';
import type { Grid } from '../services/monitor/history.ts';
import type { InstanceUsage, LoadPart, NodeUsage, Series } from '../services/monitor/usage-types.ts';
import type { QueryFilter } from '../services/query/types.ts';
import type { RaftStatus } from './api/api-data.ts';
import type { HostSetup } from './host/host-setup.ts';
import type { PemPair } from './secrets/make-certificate.ts';

type None = Record<string, never>;
/** `instance` is a UUID. */
type OfInstance = { instance: string };
type OfDraft = { name: string; attempt: string };

export interface MasterIpAnswer {
  /** Why the node could not serve the master IP. Empty if no problem is known. */
  readonly problem: string;
  /**
   * The members that the node reaches over the network of the master IP. Null if it has no node address in
   * that network.
   */
  readonly reached: readonly number[] | null;
  /** True if the node recently failed to serve the address when it was the leader. */
  readonly has_failed: boolean;
}

export interface PeerMethods {
  // Only the leader answers these; any other member rejects with the code `not-leader`.
  /**
   * Confirms a read index with a quorum. `lags` and `held` are missing if the leader runs an older release.
   */
  'lead.read': {
    /** `repair_of` is the UUID of an instance whose pending repair is to be described in `repair`. */
    params: { with_live: boolean; repair_of?: string };
    result: {
      index: number;
      live: [string, LiveNode][] | null;
      lags?: [number, number][];
      held?: string;
      repair?: readonly string[];
    };
  };
  'lead.propose': { params: { command: Command }; result: { index: number; value: unknown } };
  /** Submits jobs and returns their IDs. The request ID makes it safe to repeat. */
  'lead.submit': {
    params: Pick<Extract<Command, { type: 'job-submit' }>, 'request_id' | 'jobs'>;
    result: readonly number[];
  };
  /** Makes a dry run of each opcode, without a job. Releases up to 0.3.0 lack this method. */
  'lead.dry-run': {
    params: { requests: readonly { op: OpInput; project?: string | undefined }[] };
    result: readonly DryRunAnswer[];
  };
  'lead.renew': { params: { renewal: SentRenewal }; result: LeaseGrant };
  /**
   * Lifts the protection that holds back failovers when many nodes fail at once. Returns the nodes that are
   * now declared down, or null if the protection was not active.
   */
  'lead.lift-brake': { params: None; result: readonly string[] | null };
  /** Records that the caller is about to switch off. It needs feature level 5. */
  'lead.leave': { params: { uuid: string; boot: number }; result: { index: number } };
  /** Records an administrator's confirmation that a node is powered off (a manual fence confirmation). */
  'lead.vouch': { params: { uuid: string; boot: number; by: string; text: string }; result: null };
  /** Returns why a job is waiting. `doing` is missing if the leader runs an older release. */
  'lead.why': {
    params: { job: number };
    result: { why: string | null; doing?: string | null; wait?: JobWait };
  };
  /** Sends a job's progress messages until the caller cancels or the leader changes. */
  /**
   * With `until_end`, it returns when the job has ended, with the Raft index of that moment. Older leaders
   * ignore the flag.
   */
  'lead.progress': {
    params: { job: number; until_end?: true };
    note: Progress & { op: number; step: string };
    result: { index: number } | null;
  };
  'lead.standings': { params: None; result: RaftStatus };
  'lead.transfer': { params: { to: number | null }; result: null };

  // Membership.
  /**
   * Forwards a lease renewal for a node that cannot reach the leader. Release 0.2.0 does not name the
   * `leader`.
   */
  'relay.renew': { params: { renewal: SentRenewal }; result: LeaseGrant & { leader?: number } };
  /** Returns the list of peers. `peers` is null unless the answering member's state is newer than `index`. */
  'member.peers': { params: { index: number }; result: { index: number; peers: MeshPeer[] | null } };
  /**
   * Reports that `member` has applied the Raft log up to `index`. `life` identifies one run of its agent.
   * Returns the index that an earlier run has reported.
   */
  'member.witness': { params: { member: number; life: string; index: number }; result: { index: number } };
  /**
   * Makes the member dial these peers at new addresses. `ips` are the addresses that it should have itself,
   * and it returns those that it lacks.
   */
  'member.moved': {
    params: { peers: readonly Pick<MeshPeer, 'peer_id' | 'addresses'>[]; ips: readonly string[] };
    result: readonly string[];
  };
  'member.removed': { params: None; result: null };
  'recover.ask': { params: None; result: RecoverAnswer };

  /**
   * Asks whether the node could serve the master IP. `is_on_interface` is false if an operator's script does
   * not use the master netdev. Releases up to 0.2.0 lack this method.
   */
  'master-ip.can-serve': {
    params: { members: readonly number[]; is_on_interface: boolean };
    result: MasterIpAnswer;
  };

  // Planned shutdowns. Older releases lack these methods.
  'shutdown.status': { params: None; result: ShutdownStatus };
  /** The node shuts down its guests and switches its host off. It answers at once. */
  'shutdown.begin': { params: { timeout_s: number }; result: null };

  // Job steps, and what one node needs from another during a step.
  /** Runs one step of a job on the node. The result is that of the step's type (its verb) in `NodeVerbs`. */
  'node.call': { params: StepCall; note: Progress; result: unknown };
  /**
   * Agents at feature level 3 or higher first apply the Raft log up to `index`, and then report the same
   * details as the job step `node.verify`.
   */
  'node.verify': { params: { index?: number }; result: NodeVerifyReport };
  /** Runs a read-only verb without a step, for a preview. Releases up to 0.3.0 lack this method. */
  'node.ask': { params: Pick<StepCall, 'index' | 'verb' | 'args'>; result: { result: unknown } };
  /**
   * Looks at copies of a guest's data, before another one is given up. Releases up to 0.3.0 lack this method.
   */
  'copies.observe': { params: CopyQuestion; result: readonly Answer[] };
  'devices.list': { params: None; result: readonly ListedDevice[] };
  'storage.providers': { params: None; result: readonly ProviderReport[] };
  /** `pool` is a named pool. Without it, the cluster's shared directory is meant. */
  'storage.has-marker': { params: { name: string; pool?: string }; result: boolean };
  /**
   * These two methods read a range of a disk or a snapshot. They return null if the range matches the
   * caller's hash.
   */
  'disk.read': { params: ReadAsk; result: Uint8Array | null };
  'snapshot.read': { params: ReadAsk & { snapshot: string; index: number }; result: Uint8Array | null };
  'snapshot.holes': {
    params: MapAsk & { snapshot: string; index: number };
    result: MappedRange | Uint8Array;
  };
  /** These return where a disk or a replica has data. Releases up to 0.3.0 lack them. */
  'disk.map': { params: { disk: string; offset: number; end: number }; result: MappedRange };
  'mirror.map': { params: { disk: string; offset: number; end: number }; result: MappedRange };
  'backup.read': { params: BackupReadAsk; result: Uint8Array | null };
  'backup.directory': { params: DirectoryCall; result: unknown };
  /** These write an export on the node that stores it. `export.finish` makes one file durable. */
  'export.open': { params: OfDraft; result: null };
  'export.put': { params: OfDraft & { file: string; offset: number; chunk: PackedChunk }; result: null };
  'export.finish': { params: OfDraft & { file: string; size_bytes: number }; result: null };
  /** These methods read a disk dump on the node that stores the export, as a `ChunkReader` does. */
  'export.map': { params: { path: string; offset: number }; result: readonly number[] };
  'export.read': { params: { path: string; offset: number; compress: boolean }; result: PackedChunk | null };
  /** Reads a range of a cached image. `image` is its UUID. */
  'image.read': { params: { image: string; offset: number; length: number }; result: Uint8Array };
  /** These read the image file of an import. `disk` is the UUID of the new disk that it is meant for. */
  'image-file.map': { params: { disk: string; offset: number; end: number }; result: MappedRange };
  'image-file.read': { params: ReadAsk; result: Uint8Array | null };
  /**
   * Opens a port on which the caller may repeat its reads (direct-reads.ts). Releases up to 0.3.0 lack it.
   */
  'reads.offer': { params: Record<never, never>; result: ChannelAddress };
  'mirror.hash': { params: HashAsk; result: readonly string[] };
  /**
   * Claims or releases the node's slot for a background comparison of replicas. Returns false if another disk
   * holds the slot.
   */
  'mirror.compare-turn': { params: { disk: string; is_over: boolean }; result: boolean };
  /**
   * Asks the primary node to compare a disk's replicas, unless it has compared them since `compared_at`.
   * Releases up to 0.2.0 lack this method.
   */
  'mirror.compare-soon': { params: { disk: string; compared_at: number | null }; result: null };
  /**
   * Makes the secondary node advance the generations of its replicas after the guest has stopped. It needs
   * feature level 6.
   */
  'mirror.advance': { params: { instance: string }; result: null };
  /** Returns why the storage of this node's replica of the disk takes no writes, or null. */
  'mirror.test-write': { params: { disk: string }; result: string | null };
  'mirror.follow': { params: FollowAsk; result: MirrorPeer };
  /** Like `mirror.follow`, for the copy of a disk that is moving to another pool (feature level 6). */
  'mirror.follow-copy': { params: Pick<FollowAsk, 'disk' | 'fingerprint'>; result: MirrorPeer };
  /** These copy a disk of a stopped instance to its secondary (mirror/stopped-copy.ts). */
  'mirror.sync-begin': { params: SyncAsk; result: null };
  'mirror.sync-holes': { params: SyncAsk & MapAsk; result: MappedRange | Uint8Array };
  'mirror.sync-hash': { params: SyncAsk & { offset: number; length: number }; result: readonly string[] };
  'mirror.sync-write': { params: SyncAsk & { offset: number; bytes: Uint8Array }; result: null };
  /** Returns the migration endpoint on the target node. */
  'migration.door': { params: OfInstance; result: MigrationEndpoint };
  /**
   * Returns why the target node could not load the state that was sent, or null. Older releases lack this
   * method.
   */
  'migration.load-problem': { params: OfInstance; result: string | null };
  /** Gives the target node the blocks that changed since recent backups. Older releases lack this method. */
  'migration.changes': { params: OfInstance & { changes: Uint8Array }; result: null };
  /** Gives the target node some of a NIC's tracked connections. */
  'migration.connections': { params: OfInstance & { nic: string; entries: readonly string[] }; result: null };
  /** Returns the port on which an interrupted post-copy migration can resume. */
  'migration.listen': { params: OfInstance; result: number };

  // Requests that the local API forwards to another node.
  'firewall.counters': { params: { nics: readonly string[]; skip_zeros: boolean }; result: CounterReport };
  'firewall.drops': { params: { nics: readonly string[]; cursor: string }; result: DropReport };
  /**
   * Checks whether the called node can query the BMC of `node`, which it must do as the leader. Returns the
   * reason if it cannot, or null.
   */
  'bmc.check': { params: { node: string }; result: string | null };
  /** Asks a BMC that the caller cannot reach. Releases up to 0.3.0 do not have this method. */
  'power.relay': { params: Relayed; result: RelayedAnswer };
  'firewall.enforced': {
    params: { index: number };
    result: { nics: readonly EnforcedNic[]; problems: readonly string[] };
  };
  /**
   * Gives the node a copy of the caller's events about repairs to its guests' networking. Releases up to
   * 0.2.0 lack this method.
   */
  'network.events': { params: { events: readonly NetworkEvent[] }; result: null };
  /**
   * Returns whether the node sees the marker file `name` in a backup target, or null if it has no such
   * directory.
   */
  'probe.target-marker': { params: { target: string; name: string }; result: boolean | null };
  /** Returns the node's last check of its network bridges. With `fresh`, the node checks them again. */
  'probe.bridges': { params: { fresh?: boolean }; result: Bridges };
  /**
   * Broadcasts a frame on these bridges, and tests the agent's connections to these members. Returns the
   * bridges that have sent a frame. `keeps_source` says that no bond changes its source address, which
   * release 0.3.0 does not ensure. `is_deaf` says that the node cannot tell which frames arrive.
   */
  'probe.send-frames': {
    params: { bridges: readonly string[]; members: readonly number[] };
    result: Readonly<
      Record<string, { mac: string; mtu: number; is_unsteady?: boolean; keeps_source?: true; is_deaf?: true }>
    >;
  };
  /**
   * Returns the addresses from which each bridge has received frames, and the members that are reachable over
   * the primary network.
   */
  'probe.frames-heard': {
    params: {
      bridges: readonly string[];
      members: readonly number[];
      addresses: readonly string[];
      within_ms: number;
      /** As in the result of `probe.send-frames`, for the frames of the node that asks. */
      keeps_source?: true;
    };
    result: { heard: Readonly<Record<string, readonly string[]>>; on_primary: readonly number[] };
  };
  /** Checks the bridges of the node's guests and of these NICs now. Release 0.3.0 lacks this call. */
  'probe.check-bridges': { params: { nics: readonly NicParams[] }; result: readonly BridgeResult[] };
  'standby.inspect': { params: InspectionRequest; result: readonly Inspection[] };
  'instance.dry-start': { params: OfInstance; result: DryStart };
  /** Checks a guest's console. An older release returns null. */
  'console.check': { params: OfInstance; result: ConsoleCheck | null };
  /** Returns which consoles the guest has, or null if the guest is not running on that node. */
  'console.survey': { params: OfInstance; result: ConsoleSurvey | null };
  /** Returns the guest's console log in base64. */
  'console.log': { params: OfInstance; result: string };
  /**
   * Like `console.log`, but returns the output from before the guest last ended. Releases up to 0.2.0 lack
   * this method.
   */
  'console.last-words': { params: OfInstance; result: string };
  'guest.details': { params: None; result: readonly GuestDetails[] };
  /** The certificates of one guest, or of a hypervisor's new guests. Older releases lack this method. */
  'secure-boot.report': { params: OfInstance | { hypervisor: string }; result: SecureBootReport };
  /** Returns the alert deliveries that fail on this node as the leader, by the UUID of the alert target. */
  'alerts.failures': { params: None; result: readonly (readonly [string, DeliveryFailure])[] };
  /** Opens the port for the ACME order that is open at this index. Returns why it cannot, or null. */
  'acme.listen': { params: { index: number }; result: string | null };
  'os.list': { params: None; result: readonly OsDefinition[] };
  /** The results of the node's API methods `status` and `host.check`. */
  'agent.status': { params: None; result: unknown };
  'agent.host-check': { params: None; result: unknown };
  /** The result is null on a simulated host. */
  'agent.host-setup': { params: None; result: HostSetup | null };
  'log.read': { params: { lines: number; cursor?: LogCursor | undefined }; result: LogPage };
  'command.run': {
    params: { command: string; timeout_ms: number };
    result: { code: number; output: string };
  };
  'file.put': { params: FilePart; result: null };
  /** `more` lists the jobs that did not fit into this answer. */
  'archive.read': {
    params: { ids: readonly number[]; filter: QueryFilter | null };
    result: { jobs: readonly Job[]; more: readonly number[] };
  };

  // Health checks of the network paths between nodes. Older releases lack these methods.
  /** Whether a program listens on a TCP port of `node`. Any other node passes the question on. */
  'paths.listens': { params: { node: string; port: number; is_gate: boolean }; result: boolean };
  /** The node accepts one connection on each of the ports that it returns, for a few seconds. */
  'paths.hold': { params: { service: 'migration' | 'drbd-range' }; result: readonly HeldPort[] };
  /**
   * The node sends test packets to the caller's tunnel port, and says whether it knows its own tunnels to be
   * broken.
   */
  'paths.send-tunnel': { params: { mtu: number }; result: { is_at_fault: boolean } };

  // The audit trail.
  'audit.add': { params: { records: readonly AuditRecord[] }; result: Spent };
  'audit.files': { params: Record<string, never>; result: readonly FileSummary[] };
  'audit.read': {
    params: AuditFilter;
    result: { records: readonly AuditRecord[]; problems: readonly string[] };
  };

  // Monitoring.
  'usage.latest': {
    params: None;
    result: {
      node: Omit<NodeUsage, 'name' | 'uuid'>;
      instances: readonly Omit<InstanceUsage, 'name' | 'node'>[];
    };
  };
  /** Returns null if the node has no history of the node or instance with this UUID. */
  'usage.history': { params: { uuid: string; grid: Grid }; result: Series | null };
  'usage.load': { params: None; result: readonly LoadPart[] };
  /** The same load in consecutive periods, the oldest first. */
  'usage.load-periods': { params: None; result: readonly (readonly LoadPart[])[] };
  /** Counts a login on the leader. Returns the milliseconds that the client must wait, or 0. */
  'login.note': { params: LoginEvent; result: number };
  /**
   * Like `login.note`, for the events `right` and `wrong`. An older release's `login.note` would mistake them
   * for `undecided`.
   */
  'login.outcome': { params: LoginEvent; result: number };

  // The CA of the remote API.
  'rapi.authority': { params: None; result: PemPair | null };
  /** Asks the leader to create or renew the CA. */
  'rapi.tend': { params: None; result: null };
  /** The certificate that the node serves, or null. Only releases up to 0.3.0 ask for it. */
  'rapi.certificate': { params: None; result: CertificateReport | null };
}

export type PeerMethod = keyof PeerMethods;
export type PeerParams<M extends PeerMethod> = PeerMethods[M]['params'];
export type PeerResult<M extends PeerMethod> = PeerMethods[M]['result'];
export type PeerNote<M extends PeerMethod> = PeerMethods[M] extends { note: infer Note } ? Note : never;

/** Calls a method on the node with this UUID. The call always settles within a timeout. */
export type AskNode = <M extends PeerMethod>(
  node_uuid: string,
  method: M,
  params: PeerParams<M>,
  timeout_ms?: number,
) => Promise<PeerResult<M>>;

export interface HeldPort {
  readonly host: string;
  readonly port: number;
  /** The whole range of ports that the service needs. */
  readonly range: readonly [first: number, last: number];
}

export interface StepCall {
  readonly key: StepKey;
  readonly term: number;
  readonly index: number;
  readonly verb: VerbName;
  readonly args: unknown;
}

/** Asks where a volume has data. See disks/peer-map.ts. */
export interface MapAsk {
  readonly window: number;
  readonly range?: { readonly offset: number; readonly end: number };
}

export interface ReadAsk {
  readonly disk: string;
  readonly offset: number;
  readonly length: number;
  /** The hash of the data that the caller already has. If the range has the same hash, it is not sent. */
  readonly hash: string;
  /** Allows a gzipped answer. An answer is gzipped exactly if it is shorter than the range. */
  readonly compress?: true;
}

export interface BackupReadAsk extends ReadAsk {
  /** The name of the backup. */
  readonly name: string;
  /** The UUID of the disk image in the backup. */
  readonly image: string;
  readonly size_mib: number;
}

/** A call on the directory of a local backup target. */
export interface DirectoryCall {
  readonly target: string;
  readonly call: keyof RemoteDirectory;
  readonly args: readonly unknown[];
}

export interface PackedChunk {
  readonly bytes: Uint8Array;
  readonly gzip: boolean;
}

export interface HashAsk {
  readonly disk: string;
  readonly offset: number;
  readonly length: number;
  /** One hash is returned for each block of this size. */
  readonly block_bytes: number;
}

export interface SyncAsk {
  readonly disk: string;
  readonly epoch: number;
}

export interface FollowAsk extends SyncAsk {
  /**
   * The fingerprint of the primary node's disk gate, the process that replicates the writes to mirrored
   * disks.
   */
  readonly fingerprint: string;
  /** True if the secondary replica has failed writes before. */
  readonly failed?: true;
  /** The secondary's recorded generation. After a reboot, that node's own state may have an earlier one. */
  readonly generation?: { readonly id: string; readonly number: number };
}

/** A host's answer to another host that is about to switch off. */
export interface ShutdownStatus {
  readonly shutting_down: boolean;
  /** Whether its guests would be paused without a lease. */
  readonly armed: boolean;
  /**
   * The names of this host's guests whose writes could wait for secondary replicas, by the UUID of the
   * secondary node.
   */
  readonly replicating: Readonly<Record<string, readonly string[]>>;
  /** The UUIDs of the instances that it is starting or stopping. Releases up to 0.3.0 do not send them. */
  readonly changing?: readonly string[];
}

export interface DryStart {
  /** Why the instance would not start; null if nothing was found. */
  readonly problem: string | null;
  /** What could not be checked, as sentences. */
  readonly unchecked: readonly string[];
}

export interface ConsoleSurvey {
  /** Why the guest has no serial or no VNC console, and what to set. Null if it has that console. */
  readonly no_serial: string | null;
  readonly no_vnc: string | null;
  readonly spice: SpiceEndpoint | null;
}

export interface ConsoleCheck {
  readonly started_paused: boolean;
}

/** A host's report on its own Raft replica, for a cluster recovery. */
export interface RecoverAnswer {
  /** The member ID of the leader that the host knows, which may be the host itself. 0 if it knows none. */
  readonly leader: number;
  readonly term: number;
  readonly last_index: number;
  readonly last_term: number;
  /**
   * The Unix time in seconds of the host's last command. Null if that command is no longer in its Raft log.
   */
  readonly last_time: number | null;
  /**
   * True if the host's storage is damaged. The host then cannot vote, and its Raft log may lack any entry.
   */
  readonly faulty: boolean;
}
