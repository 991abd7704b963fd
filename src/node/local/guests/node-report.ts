/**
 * Collects what this node reports to the leader with each heartbeat (lease renewal): resources, guests,
 * health and storage problems.
 */

import type { StateView } from '../../../config/api.ts';
import { storageDirsOf } from '../../../config/cluster/storage-dirs.ts';
import { haParams } from '../../../config/ha/ha-settings.ts';
import { known_levels } from '../../../config/levels.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import type { Inspection } from '../../../ops/host-inspection.ts';
import type { ProbeReport } from '../../../ops/host-problems.ts';
import type { LiveNode, NodeCopy } from '../../../ops/types.ts';
import type { Env } from '../../../runtime/env.ts';
import type { AgentOptions } from '../../base/agent-options.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { Measures, Space } from '../../base/host/host.ts';
import type { LeaseRenewal } from '../../cluster/ha/ha-types.ts';
import type { EventLog } from '../../services/api/events.ts';
import type { HostDevices } from '../devices/host-devices.ts';
import type { HostMemory } from '../memory/host-memory.ts';
import type { MirrorLoop } from '../mirror/loop.ts';
import type { ResyncPacer } from '../mirror/pace/pacer.ts';
import { createTimeLeft } from '../mirror/pace/time-left.ts';
import { createStallWatch } from '../mirror/stalls.ts';
import { watchWritePaths } from '../mirror/write-paths.ts';
import { watchNodePools } from '../pools/pool-watch.ts';
import type { EndedGuests } from './ended-guests.ts';
import { createFacts } from './facts.ts';
import { followState } from './follow-state.ts';
import { createFullDisks } from './full-disks.ts';
import { followGuestLimits } from './guest-limits.ts';
import { type HaltedGuestsDeps, watchHaltedGuests } from './halted-guests.ts';
import { createHealthWatch } from './health-watch.ts';
import { defaultHypervisor } from './host-resources.ts';
import { followSwitch } from './host-switch.ts';
import { spaceOfPool } from './pools.ts';
import { watchSharedStorage } from './shared-storage-watch.ts';
import { createStorageWatch, type StorageProblem } from './storage-watch.ts';

export interface NodeReportDeps extends Pick<HaltedGuestsDeps, 'isFenced' | 'resumeWhenSafe' | 'endProcess'> {
  readonly env: Env;
  readonly options: Pick<AgentOptions, 'data_dir' | 'reboot_program'>;
  readonly version: string;
  readonly state: StateView;
  readonly drivers: Drivers;
  readonly measures: Measures;
  readonly events: Pick<EventLog, 'note'>;
  readonly ended_guests: Pick<EndedGuests, 'look' | 'endings'>;
  readonly memory: Pick<HostMemory, 'report'>;
  readonly devices: Pick<HostDevices, 'report'>;
  readonly node_uuid: string;
  readonly boot: number;
  mayStart(): string | null;
  /** Returns why the data directory has failed, or null. */
  dataFault?(): string | null;
  isShuttingDown(): boolean;
  probes(): ProbeReport | undefined;
  inspection?(): Inspection | undefined;
  /** Is called when the faults in the report have changed, before `probes` is read for that report. */
  hostChanged(): void;
  copies(): readonly NodeCopy[];
  mirrorProgress(): ReturnType<MirrorLoop['progress']>;
  readonly pacer: Pick<ResyncPacer, 'dataLeft' | 'pauseMs'> | undefined;
}

export interface NodeReporter {
  /**
   * @param thorough If false, the host's resources and storage may be reported with the values from an
   * earlier call.
   */
  collect(thorough?: boolean): Promise<LeaseRenewal['live']>;
  storageProblems(): readonly StorageProblem[];
  stop(): void;
}

/**
 * Returns a text that changes with the faults that were found outside the probes. It omits the numbers in
 * messages, because a duration grows while its fault stays the same.
 */
function faultsIn(report: Partial<LiveNode>, { setup, storage }: Inspection = {}): string {
  const { ailing, storage_problems, shared_pools = {}, network_problems, broken_nics = [] } = report;
  const messages = JSON.stringify([
    ailing,
    storage_problems,
    Object.values(shared_pools).flatMap(({ problem }) => problem ?? []),
    network_problems,
    [...new Set(broken_nics.map(({ reason }) => reason))],
  ]);
  return JSON.stringify([
    messages.replace(/\d+/g, ''),
    setup?.lacks?.links ?? [],
    Object.entries(setup?.hypervisors ?? {}).flatMap(([name, { available }]) => (available ? [] : name)),
    Object.entries(storage?.storage ?? {}).flatMap(([place, { problem }]) => (problem ? place : [])),
    storage?.missing_disks.map(({ disk }) => disk) ?? [],
  ]);
}

export function startNodeReport(deps: NodeReportDeps): NodeReporter {
  const { env, options, state, drivers, measures, events, ended_guests, node_uuid, boot, mayStart } = deps;
  const name = () => state.get('nodes', node_uuid)?.name ?? node_uuid;
  const health = createHealthWatch({
    env,
    driver: drivers.health,
    name,
    directories() {
      // A degraded node is evacuated, which the failure of one pool among several must not cause.
      const has_others = nodePools(state, node_uuid).some(({ origin }) => origin === 'named');
      return [
        '/',
        options.data_dir,
        (!has_others && state.get('cluster', 'cluster')?.file_storage_dir) || '/',
      ];
    },
    leaseMs: () => haParams(state).lease_ms,
  });
  const noteStorage = (text: string): void =>
    void events.note(state.index, env.wall_s(), 'storage', name(), text);
  const shared = watchSharedStorage(deps);
  const storage = createStorageWatch({
    env,
    probe: measures.storage,
    directories: () => storageDirsOf(state, node_uuid),
    onChange: noteStorage,
    onShare: shared.note,
  });
  const pauseMs = (disk: string): number => deps.pacer?.pauseMs(disk) ?? 0;
  const markStalled = createStallWatch(env.now_ms, pauseMs);
  const addTimeLeft = createTimeLeft(env.now_ms, (disk) => deps.pacer?.dataLeft(disk), pauseMs);
  const writePaths = watchWritePaths(deps);
  let pool_problem: string | undefined;
  async function diskSpace(): Promise<Space> {
    const directory = state.get('cluster', 'cluster')?.file_storage_dir;
    // A node that has just joined does not know its pools yet.
    if (directory === undefined) return await measures.disk(options.data_dir);
    const { total_mib, free_mib, problem } = await spaceOfPool({ state, drivers }, directory);
    if (problem !== undefined && pool_problem === undefined)
      env.log('warn', 'cannot read the free space of a storage directory', { directory, error: problem });
    pool_problem = problem;
    return { total: total_mib, free: free_mib };
  }
  const facts = createFacts(
    env,
    measures,
    drivers.hypervisors,
    drivers.os,
    drivers.backup,
    () => deps.dataFault?.() ?? health.ailing(),
    ended_guests.look,
    diskSpace,
    (lingering) =>
      ended_guests.endings(lingering, ({ uuid, epoch }) => {
        const { owner, admin_state } = state.get('instances', uuid) ?? {};
        return admin_state === 'up' && owner?.node === node_uuid && owner.epoch === epoch;
      }),
  );

  const pools = watchNodePools({ ...deps, writeProblem: storage.problemOf, onChange: noteStorage });
  const storageProblems = (): readonly StorageProblem[] => [...storage.problems(), ...pools.problems()];
  const tryFullDisks = createFullDisks({ env, state, drivers, node_uuid, boot, mayStart });
  const tendHalted = watchHaltedGuests(deps);
  const limitGuests = followGuestLimits({ env, state, drivers, node_uuid, mayStart });
  const keepSwitch = followSwitch({ env, state, drivers, node_uuid, mayStart });
  const followConfiguration = followState({ state, mayStart }, (guests: Parameters<typeof limitGuests>[0]) =>
    Promise.all([limitGuests(guests), keepSwitch()]),
  );

  const { reboot_program } = options;
  let can_reboot = true;
  let reported_faults = faultsIn({});

  return {
    async collect(thorough = true) {
      const progress = addTimeLeft(markStalled(deps.mirrorProgress()));
      const write_paths = writePaths();
      const space = pools.report(thorough);
      const storage_problems = storageProblems();
      const shared_dir = state.get('cluster', 'cluster')?.shared_file_storage_dir;
      const shared_dir_problem = shared_dir && storage.problemOf(shared_dir);
      const network_problems = drivers.guest_networks?.problems.list() ?? [];
      const broken_nics = drivers.guest_networks?.problems.brokenNics() ?? [];
      if (thorough) can_reboot = await measures.isProgram(reboot_program);
      const found = {
        ...(await facts.collect(defaultHypervisor(state), thorough)),
        levels: env.levels ?? known_levels,
        version: deps.version,
        ...space,
        ...(!can_reboot && { no_reboot_program: reboot_program }),
        ...(storage_problems.length > 0 && {
          storage_problems: storage_problems.map(({ text }) => text),
          storage_reasons: storage_problems.map(({ text: _text, ...info }) => info),
        }),
        ...(shared_dir_problem && { shared_dir_problem }),
        ...(network_problems.length > 0 && { network_problems }),
        ...(broken_nics.length > 0 && { broken_nics }),
      };
      void tryFullDisks(found.guests);
      void tendHalted(found.guests);
      followConfiguration(thorough, found.guests);
      if (broken_nics.length > 0) void keepSwitch(true);
      const inspection = deps.inspection?.();
      // A report must not combine a new fault with start checks that passed before it was found.
      const faults = faultsIn(found, inspection);
      if (faults !== reported_faults) deps.hostChanged();
      reported_faults = faults;
      const probes = deps.probes();
      const copies = deps.copies();
      const shared_storage = shared.report(found.guests);
      return {
        ...found,
        ...(shared_storage && { shared_storage }),
        ...(probes && { probes }),
        ...(inspection && { inspection }),
        ...(copies.length > 0 && { copies }),
        ...deps.memory.report(found.guests),
        ...deps.devices.report(),
        ...(deps.dataFault?.() && { data_directory_failed: true }),
        ...(deps.isShuttingDown() && { shutting_down: true }),
        ...(progress.length > 0 && { mirrors: progress }),
        ...(Object.keys(write_paths).length > 0 && { write_paths }),
      };
    },
    storageProblems,
    stop() {
      health.stop();
      storage.stop();
    },
  };
}
