/**
 * The interface that a running cluster member (this node's agent, while it belongs to a cluster) offers to
 * the APIs. member.ts creates it.
 */

import type { Change, StateView } from '../../config/api.ts';
import type { Instance } from '../../config/model.ts';
import type { ReplicaApi } from '../../consensus/api.ts';
import type { Remark } from '../../errors/error-info.ts';
import type { ProbeReport } from '../../ops/host-problems.ts';
import type { LiveNode, NodeCopy } from '../../ops/types.ts';
import type { AddressProblem } from '../../ops/verbs/host-verbs.ts';
import type { Env } from '../../runtime/env.ts';
import type { LeaderClient } from '../cluster/leader/leader-client.ts';
import type { MasterRole } from '../cluster/leader/master-role.ts';
import type { PlacementService } from '../cluster/leader/placement-service.ts';
import type { LeaseLoop } from '../cluster/lease/lease-loop.ts';
import type { ReleaseRecord } from '../cluster/lease/release-record.ts';
import type { MemberFile } from '../cluster/membership/member-file.ts';
import type { HostShutdown } from '../cluster/shutdown/host-shutdown.ts';
import type { InspectNode } from '../local/sites/checks/types.ts';
import type { SiteClient } from '../local/sites/link/client.ts';
import type { EventLog } from '../services/api/events.ts';
import type { SharedArchive } from '../services/api/shared-archive.ts';
import type { AgentOptions } from './agent-options.ts';
import type { RecoverLook } from './api/api-data.ts';
import type { RequestScheduler } from './api/request-scheduler.ts';
import type { CrashPoint } from './host/crash-point.ts';
import type { Drivers } from './host/drivers.ts';
import type { Host } from './host/host.ts';
import type { DryStart } from './peer-calls.ts';
import type { ChangesHandler } from './store/machine.ts';
import type { Mesh } from './typed-mesh.ts';

export interface Member {
  readonly options: AgentOptions;
  readonly env: Env;
  /** The scheduler through which all work that users request must go. */
  readonly requests: RequestScheduler;
  readonly drivers: Drivers;
  readonly mesh: Mesh;
  readonly replica: ReplicaApi;
  readonly leader: LeaderClient;
  readonly sites: Pick<SiteClient, 'ask'>;
  /**
   * Inspects the standbys on a node, which are stopped copies of another cluster's instances. Absent in
   * simulations.
   */
  readonly inspectStandbys?: InspectNode | undefined;
  readonly state: StateView;
  /** Writes the state to its image on disk, as a compaction of the Raft log does. */
  flush(): Promise<unknown>;
  readonly events: EventLog;
  readonly lease: LeaseLoop;
  readonly master: MasterRole;
  readonly shutdown: HostShutdown;
  readonly releases: Pick<ReleaseRecord, 'take'>;
  readonly node_uuid: string;
  readonly file: MemberFile;
  readonly placement: PlacementService;
  /** Null if this host keeps no job archive. */
  readonly archive: SharedArchive | null;
  readonly measures: Pick<Host['measures'], 'lookUpName'>;
  readonly opcodeNames: readonly string[];
  /** The crash injection for tests. Null in production. */
  readonly crash: CrashPoint | null;
  liveNodes(): ReadonlyMap<string, LiveNode>;
  /**
   * Returns warnings about storage directories that hang or fail on this node. The leader also includes those
   * of the other nodes.
   */
  storageWarnings(): readonly Remark[];
  /** Reruns this host's health checks. It finishes within seconds. */
  probeNow(): Promise<ProbeReport>;
  /** Checks whether an instance would start on this node once its disks are here. */
  checkArrival(instance: Instance): Promise<DryStart>;
  addressProblems(): Promise<readonly AddressProblem[]>;
  /**
   * Returns the cloned hosts (copies of a node, with its key) that this host has refused. It includes this
   * host if it is such a copy.
   */
  copies(): readonly NodeCopy[];
  /** Whether other nodes are connected to another host with this host's key. */
  hasRival(): boolean;
  /**
   * Returns why automatic repair is on hold in the whole cluster, as the leader reported in a recent read.
   * Empty if it is not on hold, or if that is unknown.
   */
  repairHeld(): string;
  /** Asks the leader's planner about an instance. A leader of release 0.3.0 or older says nothing. */
  pendingRepair(instance_uuid: string): Promise<readonly string[]>;
  /**
   * Returns, by member ID, how many committed entries each member lacked at its last contact with the leader.
   */
  lags(): ReadonlyMap<number, number>;
  /**
   * Resolves when this replica has applied an index that the leader confirmed after the call. With
   * `with_live`, it also fetches the nodes' latest reports.
   */
  readBarrier(timeout_ms: number, with_live: boolean): Promise<void>;
  /** Returns when an entry was last applied or a read was last confirmed, on this host's clock. */
  appliedAt(): number;
  onApplied(handler: () => void): () => void;
  onChanges(handler: ChangesHandler): () => void;
  /** Encrypts a secret so that it can be put into the state. */
  seal(text: string): Promise<string>;
  /**
   * Decrypts a secret.
   * @throws Error while this host lacks the cluster's encryption key.
   */
  unseal(sealed: string): string;
  /** Computes a secret from the cluster's key. Rejects while this host lacks that key. */
  deriveSecret(purpose: string): Promise<Uint8Array>;
  stateEntries(): Iterable<Change>;
  /**
   * Await this before `stateHash`, which would otherwise block the event loop for a long time after many
   * changes.
   */
  prepareHash(): Promise<void>;
  stateHash(): { readonly index: number; readonly hash: string };
  /**
   * Whether the cluster may be recovered from this host, and what would be lost
   * (docs/internals/consensus.md).
   */
  surveyRecovery(): Promise<RecoverLook>;
  /**
   * Prepares for leaving the cluster permanently. Afterwards, no new work starts on this node and no program
   * of a job step is running.
   */
  retire(reason: string): Promise<void>;
  close(hand_over: boolean): Promise<void>;
}
