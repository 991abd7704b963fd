/**
 * Wires together what every node runs, whether or not it is the leader: its lease (the permission to run
 * HA-managed guests), job steps, mirrored disks, and the guard that fences guests if the lease is late.
 */

import type { Command } from '../../config/commands.ts';
import { haParams, timeScale } from '../../config/ha/ha-settings.ts';
import type { Machine as NodeMachine } from '../../config/nodes/tables.ts';
import type { ReplicaApi } from '../../consensus/api.ts';
import type { KeeperClient } from '../../keeper/keeper-client.ts';
import type { Env } from '../../runtime/env.ts';
import type { AgentOptions } from '../base/agent-options.ts';
import type { Host } from '../base/host/host.ts';
import { guardVolumes } from '../base/host/volume-guard.ts';
import { type ClusterKey, createClusterKey } from '../base/secrets/cluster-key.ts';
import type { Journal } from '../base/steps/journal.ts';
import type { ActionWorld } from '../base/steps/types.ts';
import type { DataDirectory } from '../base/store/data-directory.ts';
import type { Machine } from '../base/store/machine.ts';
import type { Mesh } from '../base/typed-mesh.ts';
import { askThrough } from '../base/typed-mesh.ts';
import type { LeaderClient } from '../cluster/leader/leader-client.ts';
import { type NodeLease, startNodeLease } from '../cluster/lease/start.ts';
import type { HostAdmission } from '../cluster/membership/host-admission.ts';
import type { MemberFile } from '../cluster/membership/member-file.ts';
import type { RestoreWatch } from '../cluster/membership/restore-watch.ts';
import type { ShutdownActivity } from '../cluster/shutdown/deps.ts';
import type { ShutdownServerDeps } from '../cluster/shutdown/peer-methods.ts';
import { createReturnRecord } from '../cluster/shutdown/return-record.ts';
import { inspectSetup, inspectStorage } from '../local/admin/inspect-host.ts';
import { HostDevices } from '../local/devices/host-devices.ts';
import { withDirectReads } from '../local/disks/direct-reads.ts';
import { createOpenCaptures } from '../local/disks/open-captures.ts';
import { createDrbdLoop } from '../local/drbd/loop.ts';
import { createCpuRecord } from '../local/guests/cpu-record.ts';
import { createEndedGuests } from '../local/guests/ended-guests.ts';
import { MachineReports } from '../local/guests/machine-report.ts';
import { type NodeReporter, startNodeReport } from '../local/guests/node-report.ts';
import { createRemainsLoop } from '../local/guests/remains.ts';
import { createHookRecord } from '../local/hooks/hook-record.ts';
import { createWatcherHooks } from '../local/hooks/watcher-hooks.ts';
import { HostMemory } from '../local/memory/host-memory.ts';
import { ComparisonLoop } from '../local/mirror/comparison/loop.ts';
import { createFaultFinder } from '../local/mirror/find-fault.ts';
import { GenerationLoop } from '../local/mirror/generations/loop.ts';
import { createMirrorLoop, type MirrorLoop, relayedDisks } from '../local/mirror/loop.ts';
import { startPacer } from '../local/mirror/pace/host-pacer.ts';
import { PowerOffs } from '../local/mirror/power-offs.ts';
import { createStoppedLoop } from '../local/mirror/stopped-loop.ts';
import { recordNetworkEvents } from '../local/networks/network-events.ts';
import { type NetworkLoop, startNetworkLoop } from '../local/networks/network-loop.ts';
import { createDefaultMarking } from '../local/pools/default-markers.ts';
import { createInspector, type Inspector } from '../local/probes/inspection.ts';
import { type ProbeLoop, startProbeLoop } from '../local/probes/probe-loop.ts';
import { probe_factories } from '../local/probes/registry.ts';
import { createSiteClient } from '../local/sites/link/client.ts';
import { createStaleCopyRemover } from '../local/snapshots/stale-copies.ts';
import { createStepServer, type StepServer } from '../local/steps/step-server.ts';
import type { EventLog } from '../services/api/events.ts';
import { real_actions } from './actions.ts';
import type { HostDrivers } from './make-drivers.ts';
import type { Services } from './supervision/services.ts';

const propose_timeout_ms = 8_000;

export interface NodeServicesDeps {
  readonly env: Env;
  readonly options: AgentOptions;
  readonly host: Pick<Host, 'measures' | 'sealer' | 'membership'>;
  readonly keeper: KeeperClient;
  readonly drivers: HostDrivers;
  readonly file: Pick<MemberFile, 'node_uuid' | 'member'>;
  readonly version: string;
  readonly own_machine: NodeMachine;
  readonly admission: Pick<HostAdmission, 'copies'>;
  readonly certificate?: ActionWorld['certificate'];
  readonly machine: Pick<Machine, 'state' | 'onChanges'>;
  readonly state: Machine['state'];
  readonly replica: ReplicaApi;
  readonly mesh: Mesh;
  readonly leader: LeaderClient;
  readonly journal: Journal;
  readonly data_directory: Pick<DataDirectory, 'fault'>;
  readonly events: EventLog;
  readonly restore: RestoreWatch;
  readonly services: Pick<Services, 'problems'>;
  peers(): readonly number[];
  masterIpProblem(): Promise<string>;
  readonly addressProblems: NonNullable<ActionWorld['addressProblems']>;
  readonly disconnect: NonNullable<ActionWorld['disconnect']>;
  flush(): Promise<unknown>;
  prepareHash(): Promise<void>;
}

export interface NodeServices extends Pick<NodeLease, 'lease' | 'releases' | 'updateKeeperPeers'> {
  readonly world: ActionWorld;
  readonly steps: StepServer;
  readonly secrets: ClusterKey;
  readonly activity: ShutdownActivity;
  readonly probeNow: ProbeLoop['refresh'];
  isArmed(): boolean;
  replicatingDisks: ShutdownServerDeps['replicatingDisks'];
  changingGuests: ShutdownServerDeps['changingGuests'];
  readonly storageProblems: NodeReporter['storageProblems'];
  readonly enforcedNics: NetworkLoop['enforced'];
  warmUp(): void;
  /** Call it when Raft entries were applied. */
  wake(): void;
  /** Starts no more work, and ends the programs of running steps. */
  retire(reason: string): Promise<void>;
  /** The first half of a shutdown: stops everything that proposes to the Raft log. */
  stopProposing(): void;
  /** The second half of a shutdown: stops the lease and the guard. */
  stop(): void;
}

export function startNodeServices(deps: NodeServicesDeps): NodeServices {
  const { env, options, host, keeper, state, replica, mesh, leader, journal, events } = deps;
  const { node_uuid, member } = deps.file;
  const drbd = createDrbdLoop({
    env,
    state,
    drivers: deps.drivers,
    node_uuid,
    ask: askThrough(mesh, state),
    mayStart: () => leaseRefusal(),
    findFault: (disk) => findFault?.(disk),
    propose,
  });
  const volumes = guardVolumes(
    { ...deps.drivers, storage: drbd.storage },
    (disk) => state.get('disks', disk)?.mirror?.epoch,
    drbd.removalTurn,
  );
  const drivers = { ...deps.drivers, storage: volumes.storage };
  const node = { env, state, drivers, volumes, node_uuid, boot: keeper.boot };
  // These are assigned later. The lease starts first and uses them at once, so they need initial values.
  let mirrors: readonly MirrorLoop[] = [];
  let probes: ProbeLoop | undefined;
  let onLeaseChange: () => void = () => undefined;

  async function propose(command: Command): Promise<void> {
    const once = { timeout_ms: propose_timeout_ms, repeat: false };
    const { index } = await leader.call('lead.propose', { command }, once);
    await replica.waitApplied(index, propose_timeout_ms);
  }
  const ask = withDirectReads(node, askThrough(mesh, state));
  const leaseRefusal = (): string | null => lease.mayStart();
  const activity: ShutdownActivity = { running: 0, stopping: 0 };
  const mayStart = (): string | null => lease.mayStart() ?? watchdog.refusal();
  const isCatchingUp = (): boolean => lease.isCatchingUp();

  // Simulated hosts have no probes, and are inspected only by `cluster verify`.
  const inspector: Inspector | undefined =
    host.measures.facts &&
    createInspector({
      env,
      storage: () => inspectStorage(world, false),
      setup: () => inspectSetup(world),
      changed: () => lease.renewSoon(),
    });
  const ended_guests = createEndedGuests();
  const power_offs = new PowerOffs(ended_guests.poweredOff);
  const memory = new HostMemory({ ...node, propose });
  const devices = new HostDevices({
    ...node,
    driver: drivers.devices,
    hypervisors: drivers.hypervisors,
    keeper_fences_devices: keeper.fences_devices === true,
    isCurrent: () => leaseRefusal() === null,
    propose,
    changed: () => lease.renewSoon(),
  });
  const pacer = startPacer(node);
  const report = startNodeReport({
    ...node,
    options,
    events,
    version: deps.version,
    ended_guests,
    memory,
    devices,
    measures: host.measures,
    mayStart: leaseRefusal,
    isFenced: (name) => guard.isPausing(name),
    resumeWhenSafe: (name) => guard.adopt(name),
    endProcess: (driver, uuid) => power_offs.noticed(world, driver, uuid),
    dataFault: () => deps.data_directory.fault,
    isShuttingDown: () => activity.running > 0,
    probes: () => probes?.report(),
    inspection: () => inspector?.result(),
    copies: deps.admission.copies,
    hostChanged: () => probes?.hostChanged(),
    pacer,
    mirrorProgress: () => [...mirrors, drbd].flatMap((loop) => loop.progress()),
  });
  const { lease, watchdog, disarm, releases, updateKeeperPeers, startGuard } = startNodeLease({
    ...node,
    keeper,
    replica,
    mesh,
    propose,
    machine: deps.own_machine,
    self_member: member,
    restore: deps.restore,
    peers: deps.peers,
    facts: report.collect,
    onRelayed: leader.noteRelay,
    changed: () => onLeaseChange(),
  });
  const isCurrent = () => lease.mayStart() === null;
  const recordHooks = createHookRecord({ ...node, driver: drivers.hooks, isCurrent, propose });
  const recordReturn = createReturnRecord({ ...node, activity, isCurrent, propose });
  const recordCpus = createCpuRecord({ ...node, isCurrent, propose });
  const machines = new MachineReports({ ...node, isCurrent, propose });
  const markPools = createDefaultMarking({ ...node, measures: host.measures, isCurrent, propose });
  const remains = createRemainsLoop({ ...node, isCurrent });
  const stale_snapshots = createStaleCopyRemover({ ...node, ask, isCurrent, propose });
  if (drivers.guest_networks) recordNetworkEvents({ ...deps, node_uuid }, drivers.guest_networks.problems);
  const networks =
    drivers.guest_networks && startNetworkLoop({ ...deps, node_uuid, isCurrent }, drivers.guest_networks);
  const runWatcherHooks = createWatcherHooks(env, state, drivers.hooks);
  const secrets = createClusterKey({ ...node, sealer: host.sealer, propose });
  const sites = createSiteClient({ ...node, unseal: secrets.unseal });

  const mirror_deps = { ...node, mayStart: leaseRefusal, ask, propose };
  const generations = new GenerationLoop(mirror_deps);
  const failed_starts = new Map<string, number>();
  const world: ActionWorld = {
    ...node,
    generations,
    machines,
    captures: createOpenCaptures(env.after),
    state_dirs: [options.data_dir, options.run_dir, options.log_dir],
    log_dir: options.log_dir,
    version: deps.version,
    mayStart,
    isCatchingUp,
    outdated_keeper: keeper.is_outdated === true,
    copies: deps.admission.copies,
    fenceTest: () => keeper.fenceTest(),
    adopt: (pid) => keeper.adopt(pid),
    stopping: ended_guests.stopping,
    controlGuest: (uuid, step) => power_offs.leaveTo(uuid, step),
    watchEnd: ended_guests.watch,
    starting: ended_guests.starting,
    failed_starts,
    unseal: secrets.unseal,
    certificate: deps.certificate ?? (async () => null),
    measures: host.measures,
    memory,
    devices,
    ask,
    sites,
    propose,
    masterIpProblem: deps.masterIpProblem,
    addressProblems: deps.addressProblems,
    disconnect: deps.disconnect,
    probeNow: () => probes!.refresh(),
    noteInspection: (storage, setup) => inspector?.note(storage, setup),
    flush: deps.flush,
    prepareHash: deps.prepareHash,
    hash: () => ({ index: state.index, hash: state.hash() }),
  };
  mirrors = [
    createMirrorLoop({
      ...mirror_deps,
      findFault: (disk) => findFault?.(disk),
      onPowerOff: (driver, uuid) => power_offs.noticed(world, driver, uuid),
    }),
    createStoppedLoop(mirror_deps, ({ uuid, owner }) => failed_starts.get(uuid) === owner.epoch),
  ];
  // Simulated hosts need no background comparison of replicas, because they have no data that could be
  // corrupted.
  const comparisons = host.measures.facts && new ComparisonLoop(mirror_deps, mesh);
  drbd.wake();
  drivers.follow(
    state,
    node_uuid,
    (tag) => {
      if (activity.stopping > 0) return 'this host is shutting down';
      return isAssignedHere(node, tag)
        ? mayStart()
        : `${tag} is not assigned to this node in its current boot`;
    },
    isCatchingUp,
  );
  const warmUp = () => drivers.warmUp?.(state.get('cluster', 'cluster')?.enabled_hypervisors ?? []);
  warmUp();
  const steps: StepServer = createStepServer({
    world,
    actions: drivers.adaptActions?.(real_actions) ?? real_actions,
    journal,
    term: () => replica.status().term,
    waitApplied: (index, timeout_ms) => replica.waitApplied(index, timeout_ms),
    acted() {
      lease.renewSoon();
      guard.acted();
    },
  });

  const probe_world = { ...world, options, mesh, records: host.membership, runningSteps: steps.running };
  const findFault = createFaultFinder(probe_world);
  probes = startProbeLoop(
    [...probe_factories.map((create) => create(probe_world)), inspector].flatMap((probe) => probe ?? []),
    {
      env,
      scale: () => timeScale({ ha: haParams(state) }),
      mayRun: () =>
        lease.left_ms() > 0 && activity.running === 0 && state.get('nodes', node_uuid) !== undefined,
      known: () => [...deps.restore.problems(), ...deps.services.problems()],
      changed: lease.renewSoon,
    },
  );

  const guard = startGuard();
  onLeaseChange = () => {
    guard.wake();
    watchdog.wake();
    secrets.wake();
    recordHooks();
    recordCpus();
    machines.wake();
    devices.wake();
    markPools();
    recordReturn();
    networks?.leaseChanged();
    stale_snapshots.wake();
    remains.wake();
    runWatcherHooks();
    releases.wake();
    disarm.wake();
    if (lease.stage() === 'kill' && disarm.isArmed()) steps.leaseLost();
  };
  keeper.onExit((exit) => {
    ended_guests.exited(exit);
    remains.exited(exit.name);
    devices.exited();
    env.log('info', 'process exited', {
      name: exit.name,
      code: exit.code,
      signal: exit.signal,
      log: exit.log_tail,
    });
    lease.renewSoon();
  });

  return {
    lease,
    releases,
    updateKeeperPeers,
    world,
    steps,
    secrets,
    warmUp,
    activity,
    probeNow: probes.refresh,
    isArmed: disarm.isArmed,
    replicatingDisks: async () =>
      new Set([...(await relayedDisks(mirror_deps)), ...(await drbd.replicating())]),
    changingGuests: () => power_offs.changing,
    storageProblems: report.storageProblems,
    wake() {
      for (const part of [lease, guard, watchdog, releases, disarm, ...mirrors, drbd, steps, stale_snapshots])
        part.wake();
      generations.wake();
      devices.wake();
      sites.wake();
      probes.wake();
    },
    enforcedNics: async () => networks?.enforced() ?? [],
    retire(reason) {
      guard.stop();
      const closed = steps.close(reason);
      return networks ? closed.then(networks.retire) : closed;
    },
    stopProposing() {
      comparisons?.stop();
      pacer?.stop();
      generations.stop();
      devices.stop();
      for (const part of [watchdog, secrets, releases, disarm, ...mirrors, drbd, stale_snapshots])
        part.stop();
    },
    stop() {
      for (const part of [lease, report, guard, remains, networks, sites, probes]) part?.stop();
    },
  };
}

/**
 * Whether the guest `UUID:EPOCH` was assigned to this node since its last reboot, as the owner or as the
 * target of its migration. The epoch is the instance's ownership counter.
 */
function isAssignedHere(
  { state, node_uuid, boot }: Pick<ActionWorld, 'state' | 'node_uuid' | 'boot'>,
  tag: string,
): boolean {
  const [uuid = '', epoch] = tag.split(':');
  const { owner, migration } = state.get('instances', uuid) ?? {};
  return [owner, migration].some(
    (given) => given?.node === node_uuid && given.boot === boot && given.epoch === Number(epoch),
  );
}
