/**
 * Starts a member of a cluster. This file only wires the parts together, and fixes the order in which they start, wake
 * and stop. The rules of each part are in its own file.
 */

import type { Change } from '../../config/api.ts';
import { levelHas } from '../../config/levels.ts';
import { openReplica } from '../../consensus/index.ts';
import type { KeeperClient } from '../../keeper/keeper-client.ts';
import type { ClusterGeneration } from '../../mesh/mesh-types.ts';
import { opcodes } from '../../ops/opcodes/registry.ts';
import type { Env } from '../../runtime/env.ts';
import type { AgentOptions } from '../base/agent-options.ts';
import type { CrashPoint } from '../base/host/crash-point.ts';
import { stepDownWhenOverloaded } from '../base/host/event-loop-watch.ts';
import type { Host } from '../base/host/host.ts';
import type { Member } from '../base/member-types.ts';
import { openJournal } from '../base/steps/journal.ts';
import type { ActionWorld } from '../base/steps/types.ts';
import { feedArchive } from '../base/store/archived-jobs.ts';
import { isDestroyed } from '../base/store/destroyed.ts';
import { openStores } from '../base/store/storage-fault.ts';
import { lagsOf } from '../cluster/leader/lags.ts';
import { createLeaderClient } from '../cluster/leader/leader-client.ts';
import { createLeaderReads } from '../cluster/leader/leader-reads.ts';
import { serveLeaderMethods } from '../cluster/leader/methods.ts';
import { timeoutFactor } from '../cluster/lease/timeout-factor.ts';
import { countLifetimes } from '../cluster/lifetimes/count-lifetimes.ts';
import { watchAddresses } from '../cluster/membership/address-watch.ts';
import type { JoinHooksDeps } from '../cluster/membership/join-hooks.ts';
import type { MemberFile } from '../cluster/membership/member-file.ts';
import { serveMembership } from '../cluster/membership/methods.ts';
import { createPeerDirectory, type PeerDirectory } from '../cluster/membership/peer-directory.ts';
import { finishRejoin, type OwnNumber, watchOwnNumber } from '../cluster/membership/rejoin.ts';
import { meshCluster } from '../cluster/recovery/mesh-cluster.ts';
import { serveSurvey } from '../cluster/recovery/recover-survey.ts';
import { watchLog } from '../cluster/recovery/recover-watch.ts';
import { createHostShutdown } from '../cluster/shutdown/host-shutdown.ts';
import { serveShutdown } from '../cluster/shutdown/peer-methods.ts';
import { createLeftovers, type Leftovers } from '../local/disks/leftovers.ts';
import { createEventHooks, type EventHooksDeps } from '../local/hooks/event-hooks.ts';
import { checkStandbys } from '../local/sites/checks/check-standbys.ts';
import { serveInspections } from '../local/sites/checks/inspect.ts';
import { site_handlers } from '../local/sites/handlers.ts';
import { startSiteServer } from '../local/sites/link/server.ts';
import { createEventLog } from '../services/api/events.ts';
import { shareArchive } from '../services/api/shared-archive.ts';
import { type Leadership, startLeadership } from './leadership.ts';
import type { HostDrivers } from './make-drivers.ts';
import { type NodeServices, startNodeServices } from './node-services.ts';
import { serveNodeMethods } from './peer-methods.ts';

export interface MemberDeps {
  readonly options: AgentOptions;
  readonly env: Env;
  readonly host: Host;
  readonly keeper: KeeperClient;
  readonly drivers: HostDrivers;
  readonly file: MemberFile;
  readonly version: string;
  /** Tests only; null in a real agent. */
  readonly crash: CrashPoint | null;
  /** Moves a damaged state image out of the way, durably; absent: a member with one cannot start. */
  readonly setImageAside?: () => Promise<void>;
  /** Of its remote API; absent: it has none. */
  readonly certificate?: ActionWorld['certificate'];
  /** This host was removed from the cluster, or the cluster is no more. */
  left(reason: string): void;
  /** This life of the agent is to end and another to begin; the guests go on. */
  restart(reason: string): void;
  /** Absent: that a later generation of the cluster was heard of is only logged. Called each time. */
  superseded?(theirs: ClusterGeneration): void;
}

const hooks_catch_up_timeout_ms = 8_000;

type SharedParts = Pick<Member, 'env' | 'state' | 'drivers' | 'leader' | 'replica' | 'node_uuid'>;

function hookDeps(parts: SharedParts, onApplied: Member['onApplied']): EventHooksDeps & JoinHooksDeps {
  const { env, state, drivers, leader, replica, node_uuid } = parts;
  return {
    ...{ env, state, driver: drivers.hooks, leader, node_uuid },
    leaderName: () =>
      state.list('nodes').find(({ member }) => member === replica.status().leader)?.name ?? '',
    async catchUp() {
      const options = { timeout_ms: hooks_catch_up_timeout_ms, repeat: true };
      const { index } = await leader.call('lead.read', { with_live: false }, options);
      await replica.waitApplied(index, hooks_catch_up_timeout_ms);
    },
    onApplied,
  };
}

interface WokenParts extends Pick<Member, 'env' | 'events'> {
  readonly directory: PeerDirectory;
  readonly own_number: OwnNumber;
  readonly node: NodeServices;
  readonly leftovers: Leftovers;
  readonly leadership: Leadership;
}

/** Returns the function that tells the parts of the changes of one applied entry. */
function createWaker(
  parts: WokenParts,
  isClosing: () => boolean,
): (index: number, changes: readonly Change[]) => void {
  const { env, events, directory, own_number, node, leftovers, leadership } = parts;
  let wake_is_due = false;
  let nodes_changed = false;
  /** These parts look only at the present state, so one look serves all entries that were applied together. */
  function wakeParts(): void {
    wake_is_due = false;
    if (isClosing()) return;
    if (nodes_changed) {
      nodes_changed = false;
      directory.wake();
      node.secrets.wake();
      own_number.wake();
      node.updateKeeperPeers();
    }
    node.wake();
    leftovers.tidy();
  }

  return (index, changes) => {
    const now_s = env.wall_s();
    for (const change of changes) {
      events.add(index, now_s, change);
      if (change.table === 'nodes') nodes_changed = true;
      if (change.table !== 'cluster') continue;
      directory.clusterChanged();
      leadership.master.wake();
      node.warmUp();
    }
    if (!wake_is_due) queueMicrotask(wakeParts);
    wake_is_due = true;
    leadership.duties()?.wake();
  };
}

export async function startMember(deps: MemberDeps): Promise<Member> {
  const { options, env, host, drivers } = deps;
  const file = await finishRejoin(host, deps.file);
  const opened = await openStores({ host, env, setImageAside: deps.setImageAside });
  const { machine } = opened;
  const { log, last } = watchLog(opened.log);
  const { state } = machine;
  const journal = await openJournal(await host.openJournalRecords());
  const mesh = await host.openMesh(
    file.member,
    meshCluster({ env, state, file, superseded: deps.superseded }),
  );
  const mesh_since_ms = env.now_ms();
  const placement = host.openPlacement();
  // Before the replica: it hands its frames to the peers that the mesh knows.
  const directory = createPeerDirectory({
    env,
    mesh,
    state,
    remembered: file.peers,
    member: file.member,
    status: () => replica.status(),
    ownNumber: (member) => own_number.take(member),
  });
  const { peers } = directory;

  // Before the log is replayed: what the last agent had not written yet may leave the state once more.
  const archive = host.openJobArchive?.() ?? null;
  if (archive) machine.onChanges(feedArchive(state, archive));

  const replica = await openReplica(
    {
      id: file.member,
      timing: options.timing,
      limits: options.raft_limits ?? {},
      adaptive: () => levelHas(state.get('cluster', 'cluster')?.feature_level ?? 1, 'adaptive timing'),
      relayTimeoutFactor: () => timeoutFactor(state),
    },
    { log, machine, transport: mesh.raft, env, spool: opened.spool },
  );
  // The latest configuration counts, so that replaying the log does not dial every former voter.
  const followVoters = (): void => directory.setConfiguration(replica.status().configuration);
  followVoters();
  replica.on('configuration', followVoters);
  const surveyRecovery = serveSurvey({ env, mesh, replica, state, file, last });
  const addresses = watchAddresses({
    ...deps,
    state,
    node_uuid: file.node_uuid,
    hasLeader: () => replica.status().leader !== 0,
  });
  const own_number = watchOwnNumber({ ...deps, replica, state, file, peers, peersSaved: addresses.wake });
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
  const parts = { ...deps, file, machine, state, replica, mesh, leader, events, node_uuid: file.node_uuid };

  const node = startNodeServices({
    ...parts,
    journal,
    peers: () => peers().map((peer) => peer.member),
    masterIpProblem: () => master.check(),
    addressProblems: addresses.problems,
    disconnect: directory.disconnect,
    flush: () => machine.flush(),
  });
  const leftovers = createLeftovers({
    ...node.world,
    journal,
    isCurrent: () => node.lease.mayStart() === null,
  });
  const inspectStandbys = serveInspections({ ...node.world, mesh }, (index, timeout_ms) =>
    replica.waitApplied(index, timeout_ms),
  );
  const site_world = { ...node.world, ...reads, leader, placement, seal: node.secrets.seal, inspectStandbys };
  const site_server = startSiteServer(site_world, site_handlers);
  onApplied(site_server.wake);
  const hook_deps = hookDeps(parts, onApplied);
  const event_hooks = createEventHooks(hook_deps);
  const leadership: Leadership = startLeadership({
    ...parts,
    askSite: node.world.sites.ask,
    checkStandbys: (questions, max_age_ms) => checkStandbys(site_world, questions, max_age_ms),
    event_hooks,
    placement,
    mesh_since_ms,
  });
  const { master, duties, takingOver } = leadership;

  const lifetimes = countLifetimes({
    ...{ env, state },
    leads: () => replica.status().role === 'leader',
    propose: node.world.propose,
  });
  replica.on('role', lifetimes.wake);

  let closing = false;
  let ended = false;
  function endWithCluster(): void {
    if (ended || closing || !isDestroyed(state)) return;
    ended = true;
    env.after(0, () => deps.left(`cluster ${file.cluster_name} was destroyed`));
  }

  const wake = createWaker({ ...parts, directory, own_number, node, leftovers, leadership }, () => closing);
  machine.onChanges((index, changes) => {
    reads.applied();
    wake(index, changes);
    lifetimes.changed(changes);
    for (const handler of applied_handlers) handler();
    endWithCluster();
  });

  serveLeaderMethods({ ...parts, secrets: node.secrets, name: options.name, duties, takingOver });
  serveNodeMethods({
    ...node,
    mesh,
    host,
    remote_commands: options.remote_commands,
    catchUp: reads.catchUp,
    waitApplied: (index, timeout_ms) => replica.waitApplied(index, timeout_ms),
  });
  serveMembership({
    ...parts,
    hook_deps,
    event_hooks,
    directory,
    removed: () => deps.left(`removed from cluster ${file.cluster_name}`),
  });
  const liveNodes = () => duties()?.live() ?? reads.liveNodes();
  const shutdown = createHostShutdown({
    ...node,
    leader,
    replica,
    readBarrier: reads.readBarrier,
    liveNodes,
  });
  serveShutdown({ ...node, mesh }, shutdown);
  leadership.reconcile();
  // The previous agent may have died before it had left the destroyed cluster.
  endWithCluster();
  const unwatch = stepDownWhenOverloaded(env, replica);

  return {
    ...{ options, env, drivers, mesh, replica, leader, state, events, master, shutdown },
    flush: () => machine.flush(),
    sites: node.world.sites,
    inspectStandbys,
    lease: node.lease,
    releases: node.releases,
    get file() {
      // The names may have changed since this host joined.
      return {
        ...file,
        cluster_name: state.get('cluster', 'cluster')?.cluster_name ?? file.cluster_name,
        node_name: state.get('nodes', file.node_uuid)?.name ?? file.node_name,
      };
    },
    node_uuid: file.node_uuid,
    placement,
    archive: archive && shareArchive(archive, { state, mesh, env, member: file.member }),
    measures: host.measures,
    opcodeNames: [...opcodes.keys()],
    crash: deps.crash,
    storageWarnings: () => [
      ...node.storageProblems(),
      ...[...(duties()?.live() ?? [])].flatMap(([uuid, { storage_problems = [] }]) =>
        uuid === file.node_uuid ? [] : storage_problems.map((text) => `node ${nodeName(uuid)}: ${text}`),
      ),
    ],
    addressProblems: addresses.problems,
    probeNow: node.probeNow,
    liveNodes,
    repairHeld: () => duties()?.held() ?? reads.repairHeld(),
    lags: () => (duties() ? lagsOf(replica.status().commit, replica.progress()) : reads.lags()),
    readBarrier: reads.readBarrier,
    appliedAt: reads.appliedAt,
    onChanges: (handler) => machine.onChanges(handler),
    onApplied,
    seal: node.secrets.seal,
    stateEntries: () => state.entries(),
    unseal: node.secrets.unseal,
    deriveSecret: node.secrets.deriveSecret,
    surveyRecovery,
    stateHash: node.world.hash,
    async retire(reason) {
      directory.stop();
      addresses.stop();
      await own_number.stop();
      await node.retire(reason);
    },
    async close(hand_over) {
      if (
        hand_over &&
        replica.status().role === 'leader' &&
        replica.status().configuration.voters.length > 1
      ) {
        await replica
          .transferLeadership()
          .catch((error: Error) => env.log('info', 'cannot transfer leadership', { error: error.message }));
      }
      closing = true;
      leadership.resign();
      unwatch();
      directory.stop();
      addresses.stop();
      const written = own_number.stop();
      leftovers.stop();
      lifetimes.stop();
      site_server.stop();
      node.stopProposing();
      leadership.reconcile();
      await master.close();
      node.stop();
      await written;
      await placement.close();
      await replica.close();
      await mesh.close();
      await machine.close();
      if (archive) await archive.close();
    },
  };
}
