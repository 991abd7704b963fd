/**
 * The first half of the start of a member (the part of the agent that runs while its host is in a cluster).
 * It opens the stores and the mesh, which connects it to the other members, and starts Raft.
 */

import { levelHas } from '../../config/levels.ts';
import { openReplica } from '../../consensus/index.ts';
import type { KeeperClient } from '../../keeper/keeper-client.ts';
import type { ClusterGeneration } from '../../mesh/mesh-types.ts';
import type { Env } from '../../runtime/env.ts';
import type { AgentOptions } from '../base/agent-options.ts';
import { RequestScheduler } from '../base/api/request-scheduler.ts';
import type { CrashPoint } from '../base/host/crash-point.ts';
import type { Host } from '../base/host/host.ts';
import type { Member } from '../base/member-types.ts';
import { openJournal } from '../base/steps/journal.ts';
import type { ActionWorld } from '../base/steps/types.ts';
import { DataDirectory } from '../base/store/data-directory.ts';
import { openStores } from '../base/store/storage-fault.ts';
import { createLeaderClient } from '../cluster/leader/leader-client.ts';
import { createLeaderReads } from '../cluster/leader/leader-reads.ts';
import { timeoutFactor } from '../cluster/lease/timeout-factor.ts';
import { watchAddresses } from '../cluster/membership/address-watch.ts';
import { createHostAdmission } from '../cluster/membership/host-admission.ts';
import type { MemberFile } from '../cluster/membership/member-file.ts';
import type { PeerDirectory } from '../cluster/membership/peer-directory.ts';
import { finishRejoin, watchOwnNumber } from '../cluster/membership/rejoin.ts';
import { damageOf, readRestoreRecord } from '../cluster/membership/restore-record.ts';
import { RestoreWatch } from '../cluster/membership/restore-watch.ts';
import { readWitnessed, Witnesses } from '../cluster/membership/witnesses.ts';
import { meshCluster } from '../cluster/recovery/mesh-cluster.ts';
import { serveSurvey } from '../cluster/recovery/recover-survey.ts';
import { watchLog } from '../cluster/recovery/recover-watch.ts';
import { createEventLog } from '../services/api/events.ts';
import type { HostDrivers } from './make-drivers.ts';
import { type Services, unsupervised } from './supervision/services.ts';

export interface MemberDeps {
  readonly options: AgentOptions;
  readonly env: Env;
  /** The agent's request scheduler. Simulations omit it. */
  readonly requests?: RequestScheduler;
  readonly host: Host;
  readonly keeper: KeeperClient;
  readonly drivers: HostDrivers;
  readonly file: MemberFile;
  readonly version: string;
  /** The supervisor of services. If undefined, the failure of a service ends the agent. */
  readonly services?: Services;
  /** The crash injection for tests. Null in production. */
  readonly crash: CrashPoint | null;
  /**
   * Durably moves a damaged state image out of the way. If undefined, a member with a damaged image cannot
   * start.
   */
  readonly setImageAside?: () => Promise<void>;
  /** Returns the certificate of this node's remote API. Undefined if the node has no remote API. */
  readonly certificate?: ActionWorld['certificate'];
  /** Is called when this host has been removed from the cluster, or the cluster has been destroyed. */
  left(reason: string): void;
  /** Restarts the agent. The guests keep running. */
  restart(reason: string): void;
  /**
   * Is called each time that a peer makes contact which shows that the cluster was recovered without this
   * host. If undefined, the contact is only logged.
   */
  superseded?(theirs: ClusterGeneration): void;
}

export type OpenedMember = Awaited<ReturnType<typeof openMember>>;
export type MemberCore = ReturnType<typeof startCore>;

/** Opens the stores and the mesh. Nothing is applied or sent yet. */
export async function openMember(deps: MemberDeps) {
  const { env, host } = deps;
  const file = await finishRejoin(host, deps.file);
  const restored = await readRestoreRecord(host.membership);
  const witnessed = await readWitnessed(host.membership, file);
  const known_damage = damageOf(restored, file);
  const disk = await host.openLogDisk();
  const data_directory = new DataDirectory(deps, disk);
  const stores = {
    openLogDisk: async () => disk,
    openImage: async () => data_directory.wrapImage(await host.openImage()),
  };
  const opened = await openStores({
    host: stores,
    env: { ...env, beforeLargeEntry: host.beforeLargeEntry },
    setImageAside: deps.setImageAside,
    known_damage,
  });
  const { machine } = opened;
  const { log, last } = watchLog(opened.log);
  const { state } = machine;
  const journal = await openJournal(data_directory.wrapJournal(await host.openJournalRecords()));
  const own_machine = { id: host.machine_id, boot_id: deps.keeper.boot_id };
  const admission = createHostAdmission({
    env,
    state,
    node_uuid: file.node_uuid,
    host_name: deps.options.name,
    machine: own_machine,
  });
  const mesh = await host.openMesh(file.member, {
    ...meshCluster({ env, state, file, superseded: deps.superseded }),
    hosts: admission,
  });
  const mesh_since_ms = env.now_ms();
  const placement = host.openPlacement();
  const restore = new RestoreWatch({ ...deps, file, state }, restored);
  const witnesses = new Witnesses(
    {
      env,
      mesh,
      file,
      records: host.membership,
      life: `${deps.keeper.boot_id} ${mesh_since_ms}`,
      isPersisting: () => data_directory.fault === null,
      start_index: Math.max(last().index, machine.durable.index),
      onLoss: (proof) => restore.found(proof),
    },
    witnessed,
  );
  return {
    ...deps,
    requests: deps.requests ?? new RequestScheduler(env),
    services: deps.services ?? unsupervised,
    file,
    machine,
    state,
    data_directory,
    log: data_directory.wrapLog(log),
    last,
    spool: opened.spool,
    journal,
    mesh,
    mesh_since_ms,
    own_machine,
    admission,
    placement,
    restore,
    witnesses,
  };
}

/** Starts Raft, which begins to apply the entries of its log. */
export function openRaft({
  options,
  env,
  file,
  machine,
  state,
  log,
  spool,
  restore,
  witnesses,
}: OpenedMember): Member['replica'] {
  return openReplica(
    {
      id: file.member,
      timing: options.timing,
      limits: options.raft_limits ?? {},
      adaptive: () => levelHas(state.get('cluster', 'cluster')?.feature_level ?? 1, 'adaptive timing'),
      relayTimeoutFactor: () => timeoutFactor(state),
    },
    { log, machine, transport: witnesses.transport, env, spool, onLoss: (proof) => restore.found(proof) },
  );
}

/** Starts the parts that need only Raft and the mesh. */
export function startCore(opened: OpenedMember, directory: PeerDirectory, replica: Member['replica']) {
  const { env, file, state, mesh, last } = opened;
  const { peers } = directory;
  // Use the latest configuration and not the applied one, so that replaying the Raft log does not dial every
  // former voter.
  const followVoters = (): void => directory.setConfiguration(replica.status().configuration);
  followVoters();
  replica.on('configuration', followVoters);
  const surveyRecovery = serveSurvey({ env, mesh, replica, state, file, last });
  const addresses = watchAddresses({
    ...opened,
    state,
    node_uuid: file.node_uuid,
    hasLeader: () => replica.status().leader !== 0,
  });
  const own_number = watchOwnNumber({ ...opened, replica, state, file, peers, peersSaved: addresses.wake });
  const leader = createLeaderClient({
    mesh,
    replica,
    now_ms: env.now_ms,
    after: env.after,
    random: env.random,
  });
  const nodeName = (uuid: string) => state.get('nodes', uuid)?.name ?? uuid;
  const events = createEventLog(
    nodeName,
    {
      nodes: state.list('nodes'),
      instances: state.list('instances'),
      disks: state.list('disks'),
      jobs: state.list('jobs'),
    },
    (name) => state.get('projects', name)?.uuid,
  );
  const applied_handlers = new Set<() => void>();
  const onApplied: Member['onApplied'] = (handler) => {
    applied_handlers.add(handler);
    return () => applied_handlers.delete(handler);
  };
  const reads = createLeaderReads({ env, leader, replica });
  opened.restore.start({ replica, catchUp: reads.catchUp });
  opened.data_directory.start(replica);
  opened.witnesses.start(replica);
  return {
    ...opened,
    node_uuid: file.node_uuid,
    directory,
    replica,
    surveyRecovery,
    addresses,
    own_number,
    leader,
    events,
    reads,
    nodeName,
    onApplied,
    tellApplied(): void {
      for (const handler of applied_handlers) handler();
    },
  };
}
