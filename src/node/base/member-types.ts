/** What a running member of a cluster offers to the APIs. It is started in member.ts. */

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
  /** All work that users ask for goes through it. */
  readonly requests: RequestScheduler;
  readonly drivers: Drivers;
  readonly mesh: Mesh;
  readonly replica: ReplicaApi;
  readonly leader: LeaderClient;
  readonly sites: Pick<SiteClient, 'ask'>;
  /** Absent in simulations. */
  readonly inspectStandbys?: InspectNode | undefined;
  readonly state: StateView;
  /** Writes the state image, as a compaction of the log does. */
  flush(): Promise<unknown>;
  readonly events: EventLog;
  readonly lease: LeaseLoop;
  readonly master: MasterRole;
  readonly shutdown: HostShutdown;
  readonly releases: Pick<ReleaseRecord, 'take'>;
  readonly node_uuid: string;
  readonly file: MemberFile;
  readonly placement: PlacementService;
  /** null: this host keeps none. */
  readonly archive: SharedArchive | null;
  readonly measures: Pick<Host['measures'], 'lookUpName'>;
  readonly opcodeNames: readonly string[];
  /** Tests only; null in a real agent. */
  readonly crash: CrashPoint | null;
  liveNodes(): ReadonlyMap<string, LiveNode>;
  /** Storage directories that hang or fail on this node; on the leader, also those of the other nodes. */
  storageWarnings(): readonly Remark[];
  /** Repeats this host's probes, and ends within seconds. */
  probeNow(): Promise<ProbeReport>;
  /** Whether an instance of this node would start once its disks are here. */
  checkArrival(instance: Instance): Promise<DryStart>;
  addressProblems(): Promise<readonly AddressProblem[]>;
  /** The copies of nodes that this host has refused, and this host itself if it is one. */
  copies(): readonly NodeCopy[];
  /** Whether other nodes are connected to another host with this host's key. */
  hasRival(): boolean;
  /**
   * What holds repair back in the whole cluster, as the leader said with a read just now; '': nothing, or not
   * known.
   */
  repairHeld(): string;
  /** How many committed entries each member lacked when the leader last heard of it; by member number. */
  lags(): ReadonlyMap<number, number>;
  /**
   * Resolves when this replica has applied an index that the leader confirmed after the call. `with_live`:
   * brings what the nodes reported last, too.
   */
  readBarrier(timeout_ms: number, with_live: boolean): Promise<void>;
  /** When something was last applied or confirmed (own clock). */
  appliedAt(): number;
  onApplied(handler: () => void): () => void;
  onChanges(handler: ChangesHandler): () => void;
  /** Encrypts a secret so that it can be put into the state. */
  seal(text: string): Promise<string>;
  /** @throws Error while this host lacks the key of the cluster's secrets */
  unseal(sealed: string): string;
  /** Computes a secret from the cluster's key. Rejects while this host lacks that key. */
  deriveSecret(purpose: string): Promise<Uint8Array>;
  stateEntries(): Iterable<Change>;
  /** Await it before `stateHash`, which would otherwise block for long after many changes. */
  prepareHash(): Promise<void>;
  stateHash(): { readonly index: number; readonly hash: string };
  /**
   * Whether the cluster may be recovered from this host, and what would be lost
   * (docs/internals/consensus.md).
   */
  surveyRecovery(): Promise<RecoverLook>;
  /** Before leaving the cluster for good: nothing is begun here any more, and no step's program runs. */
  retire(reason: string): Promise<void>;
  close(hand_over: boolean): Promise<void>;
}
