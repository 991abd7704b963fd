/**
 * Builds the view of the cluster that placement works on. It combines the replicated configuration, the
 * reports in the nodes' last lease renewals, and the pending choices of jobs ({@link Choice}). The same
 * inputs always give the same view.
 *
 * Memory is counted as in Ganeti. The free memory that a node reports already accounts for its running
 * guests. The memory of instances that should run there but do not yet is subtracted as well. Otherwise a
 * burst of placements would all see the same free memory and choose the same node.
 *
 * A viewer caches the instance rows of each node, and rebuilds them only when their inputs change. Unchanged
 * rows are the same object in the next view, so a holder of a copy only needs to be sent the changed ones.
 */

import type { StateView } from '../../config/api.ts';
import { usesNodeSpace } from '../../config/disk-templates.ts';
import { dataDisks } from '../../config/disks/state-disks.ts';
import { ailingNodes } from '../../config/ha/degraded.ts';
import { cpuKind, wantsHostCpu } from '../../config/hypervisors/common-cpu.ts';
import { cluster_key } from '../../config/keys.ts';
import { type Kept, keep } from '../../config/memoize.ts';
import type { Cluster, Instance, Node, NodeGroup } from '../../config/model.ts';
import { fillBeParams, fillHvParams, fillNdParams } from '../../config/params.ts';
import type {
  DeviceNeed,
  DiskTemplate,
  NodePool,
  PlacementGroup,
  PlacementInstance,
  PlacementNode,
  RunStatus,
} from '../../placement/model/cluster.ts';
import type { PlacementView, Refusal, WantedInstance } from '../../placement/placement-ask.ts';
import { joinView, type ViewInParts } from '../../placement/view-parts.ts';
import { clusterOf, isLost } from '../opcodes/common/lookup.ts';
import type { Choice, ChosenInstance, MakingChoice, NewChoice, SpaceChoice } from '../placement-types.ts';
import type { LiveNode } from '../types.ts';
import { countedMemory } from './ballooning.ts';
import { canMigrate } from './can-migrate.ts';
import { claimsField } from './claims-view.ts';
import { deviceNeeds, nodeDevices } from './device-view.ts';
import { impliedTags } from './exclusive.ts';
import { knownPools, workingPools } from './node-pools.ts';
import { cpuFields, heldCpus, memoryPath, numaRows } from './numa-view.ts';
import { currentProblems, type ObstacleFinder, obstacleFinder, unmetRequirements } from './obstacles.ts';
import { instancePolicy } from './placement-policy.ts';
import { claimsOfJobs } from './pool-claims.ts';
import { poolNeeds } from './pool-needs.ts';
import { mainLocalTemplate, type SizedDisk, spaceFor, spindlesOf } from './pool-space.ts';
import { poolRows } from './pool-view.ts';

type Live = (node_uuid: string) => LiveNode | undefined;

export interface PlacementViewer {
  /**
   * @param only Restricts the view to the nodes with these UUIDs. The instances of other nodes are not read.
   */
  view(live: Live, choices: readonly Choice[], only?: ReadonlySet<string>): PlacementView;
  /**
   * @param scope The UUIDs of the only nodes whose instances are read. If undefined, all instances are read.
   */
  parts(live: Live, choices: readonly Choice[], scope?: ReadonlySet<string>): ViewInParts;
}

/** The inputs that all rows depend on. */
interface Frame {
  readonly cluster: Cluster;
  /** Maps a node's UUID to its index in the view. */
  readonly node_at: ReadonlyMap<string, number>;
  readonly obstaclesOf: ObstacleFinder;
  /** The rows are kept one by one too, so that a change costs little on a node with many instances. */
  readonly rows: WeakMap<Instance, Kept<Placed>>;
}

/**
 * An instance's row, and the memory that it will need on its node in addition to what that reports as
 * used.
 */
interface Placed {
  readonly row: PlacementInstance;
  readonly promised_mib: number;
}

/** The instances of one node. */
interface Load {
  readonly rows: readonly PlacementInstance[];
  readonly guests_mib: number;
  readonly promised_mib: number;
}

/** A choice for an instance that already exists in the state. */
type OwnedChoice = Exclude<Choice, NewChoice | SpaceChoice>;

export function createPlacementViewer(state: StateView): PlacementViewer {
  let groups = new Map<string, Kept<PlacementGroup>>();
  let order: Kept<Frame['node_at']> | undefined;
  let finder: Kept<ObstacleFinder> | undefined;
  let nodes = new Map<string, PlacementNode>();
  const loads = new WeakMap<Node, Kept<Load>>();
  const rows: Frame['rows'] = new WeakMap();
  const ownedBy = (node_uuid: string) => state.find('instances', `owner ${node_uuid}`);

  function keptLoad(frame: Frame, node: Node, report: LiveNode | undefined, chosen: readonly Chosen[]): Load {
    const made_of = [
      frame.cluster,
      frame.node_at,
      report?.guests,
      ownedBy(node.uuid),
      state.get('groups', node.group),
      frame.obstaclesOf,
      // Choices are compared as JSON, because they are new objects each time. An instance that moves here may
      // change too, which shows in the instance list of its current owner.
      ...chosen.flatMap(({ choice, instance }) => [JSON.stringify(choice), ownedBy(instance.owner.node)]),
    ];
    const load = keep(loads.get(node), made_of, () =>
      loadOf(state, frame, node.uuid, report?.guests ?? [], chosen),
    );
    loads.set(node, load);
    return load.value;
  }

  function parts(
    live: Live,
    choices: readonly Choice[],
    scope?: ReadonlySet<string>,
    only?: ReadonlySet<string>,
  ): ViewInParts {
    const cluster = state.get('cluster', cluster_key);
    if (cluster === undefined) throw new Error('there is no cluster');
    const group_list = state.list('groups');
    const group_at = new Map(group_list.map((group, at) => [group.uuid, at]));
    groups = new Map(
      group_list.map((group) => [
        group.uuid,
        keep(groups.get(group.uuid), [group, cluster], () => groupRow(cluster, group)),
      ]),
    );

    const all_nodes = state.list('nodes').filter((node) => group_at.has(node.group));
    // Placement prefers the last of several equally good nodes. Sorting in descending order makes that the
    // first by name.
    const node_list = all_nodes
      .filter(({ uuid }) => only?.has(uuid) ?? true)
      .sort((a, b) => (a.name < b.name ? 1 : -1));
    const uuids = node_list.map(({ uuid }) => uuid);
    order = keep(order, uuids, () => new Map(uuids.map((uuid, at) => [uuid, at])));
    const unmet = only ? [] : unmetRequirements(state, live);
    finder = keep(finder, [JSON.stringify(unmet)], () => obstacleFinder(state, unmet));
    const frame = { cluster, node_at: order.value, obstaclesOf: finder.value, rows };
    const reports = uuids.map((uuid) => live(uuid));
    const chosen = choicesByNode(state, choices);
    const node_loads = node_list.map((node, at) =>
      scope?.has(node.uuid) === false
        ? null
        : keptLoad(frame, node, reports[at], chosen.get(node.uuid) ?? []),
    );
    const unowned = choices.flatMap((choice) => {
      if (choice.kind !== 'new' || !frame.node_at.has(choice.node)) return [];
      const { guests = [] } = reports[frame.node_at.get(choice.node)!] ?? {};
      const guest = guests.find(({ uuid }) => uuid === choice.instance.uuid);
      return placed(state, frame, choice, guest);
    });

    const promised_mib = node_loads.map((load) => load?.promised_mib ?? 0);
    for (const one of unowned) promised_mib[one.row.primary]! += one.promised_mib;
    const claimsByNode = (some: readonly Choice[]) =>
      Map.groupBy(claimsOfJobs(state, some), ({ node }) => node);
    const arriving = claimsByNode(choices.filter(({ kind }) => kind !== 'space'));
    const claimed = claimsByNode(choices.filter(({ kind }) => kind === 'space'));

    const worksAnywhere = (pool: string): boolean =>
      all_nodes.some((node) => !isLost(node) && workingPools(live(node.uuid)).includes(pool));

    const ailing = ailingNodes(all_nodes);
    const refusals = node_list.map((node, at) =>
      standingRefusal(node, ailing, reports[at], cluster.ha.lease_ms),
    );
    nodes = new Map(
      node_list.map((node, at) => {
        const group = group_at.get(node.group)!;
        const known = knownPools(cluster, group_list[group], node.uuid, reports[at]);
        const promised = arriving.get(node.uuid) ?? [];
        const pools = poolRows(known, node.uuid, promised, claimed.get(node.uuid) ?? [], worksAnywhere);
        const row = nodeRow(cluster, group_list[group]!, node, reports[at], {
          group,
          offline: refusals[at] !== null,
          has_problem: currentProblems(state, reports[at]).some(({ avoid }) => avoid),
          guests_mib: node_loads[at]?.guests_mib ?? 0,
          promised_mib: promised_mib[at]!,
          promised_disk_mib: promised.reduce(
            (sum, { pool, size_mib }) => sum + (known.get(pool)?.is_shared === false ? size_mib : 0),
            0,
          ),
          pools: sameRows(nodes.get(node.uuid)?.pools, pools),
          devices: sameRows(nodes.get(node.uuid)?.devices, nodeDevices(state, node.uuid, reports[at])),
        });
        return [node.uuid, same(nodes.get(node.uuid), row)];
      }),
    );
    return {
      cluster: {
        groups: [...groups.values()].map(({ value }) => value),
        nodes: [...nodes.values()],
        tags: cluster.tags,
        policy: instancePolicy(cluster, null),
      },
      refusals,
      on_nodes: node_loads.map((load) => load?.rows ?? null),
      unowned: unowned.map(({ row }) => row),
    };
  }

  return { parts, view: (live, choices, only) => joinView(parts(live, choices, undefined, only), true) };
}

interface Chosen {
  readonly choice: OwnedChoice;
  /** The instance as it is stored in the state. */
  readonly instance: Instance;
}

/**
 * Maps a node's UUID to all choices for the instances that it owns or that are moving to it. The choices of
 * an instance keep their order.
 */
function choicesByNode(state: StateView, choices: readonly Choice[]): ReadonlyMap<string, readonly Chosen[]> {
  const all = choices.flatMap((choice) => {
    if (choice.kind === 'new' || choice.kind === 'space') return [];
    const instance = state.get('instances', choice.kind === 'grow' ? choice.instance.uuid : choice.instance);
    return instance === undefined ? [] : [{ choice, instance }];
  });
  const by_node = new Map<string, readonly Chosen[]>();
  for (const [{ owner }, own] of Map.groupBy(all, ({ instance }) => instance)) {
    const targets = own.flatMap(({ choice }) => (choice.kind === 'move' ? [choice.node] : []));
    for (const node of new Set([owner.node, ...targets]))
      by_node.set(node, [...(by_node.get(node) ?? []), ...own]);
  }
  return by_node;
}

/**
 * Returns the load of a node: the instances that it owns and that stay, and those that are moving to it. If
 * an instance has several choices of one kind, the last one counts.
 */
function loadOf(
  state: StateView,
  frame: Frame,
  node: string,
  guests: LiveNode['guests'],
  chosen: readonly Chosen[],
): Load {
  const moves = new Map<string, string>();
  const making = new Map<string, MakingChoice>();
  const grown = new Map<string, ChosenInstance>();
  for (const { choice } of chosen) {
    if (choice.kind === 'move') moves.set(choice.instance, choice.node);
    else if (choice.kind === 'making') making.set(choice.instance, choice);
    else grown.set(choice.instance.uuid, choice.instance);
  }
  const running = new Map(guests.map((guest) => [guest.uuid, guest]));
  const here: Placed[] = [];
  let kept_mib = 0;
  const host = state.get('nodes', node)!;
  const common = [frame.cluster, frame.node_at, frame.obstaclesOf, host, state.get('groups', host.group)];
  const owned = state.find('instances', `owner ${node}`);
  for (const instance of new Set([...owned, ...chosen.map((one) => one.instance)])) {
    const { uuid, owner } = instance;
    if ((moves.get(uuid) ?? owner.node) !== node) {
      // An instance that is moving away keeps its memory here until it has left. The move may still fail, and
      // the guest may need its memory on both nodes until the move ends.
      if (owner.node === node && instance.admin_state === 'up')
        kept_mib += promisedTo(running.get(uuid), countedMemory(state, instance, node, running.get(uuid)));
      continue;
    }
    const disks = instance.disks.map((disk) => state.get('disks', disk)).filter((disk) => disk !== undefined);
    const made = making.get(uuid);
    const copies = disks[0]?.mirror?.nodes;
    const second = copies?.find((other) => other !== node);
    const where = {
      instance: grown.get(uuid) ?? instance,
      stored: instance,
      disks,
      node,
      second,
      starts: made?.starts ?? false,
    };
    const guest = running.get(uuid);
    const made_of = [...common, ...disks, where.instance, where.starts, guest];
    const row = keep(frame.rows.get(instance), made_of, () => placed(state, frame, where, guest));
    frame.rows.set(instance, row);
    here.push(row.value);
  }
  return {
    rows: here.map(({ row }) => row).sort((a, b) => (a.uuid < b.uuid ? -1 : 1)),
    guests_mib: guests.reduce((sum, { memory_mib }) => sum + memory_mib, 0),
    promised_mib: here.reduce((sum, { promised_mib }) => sum + promised_mib, kept_mib),
  };
}

interface Where extends Pick<NewChoice, 'instance' | 'disks' | 'node' | 'starts'> {
  readonly second?: string | undefined;
  /** Undefined if the instance is not in the state yet. */
  readonly stored?: Instance;
}

type Guest = LiveNode['guests'][number];

/**
 * Returns the memory that an instance needs in addition to what its guest has. It is negative if ballooning
 * can take memory from the guest.
 */
function promisedTo(guest: Guest | undefined, counted_mib: number): number {
  const more_mib = counted_mib - (guest?.memory_mib ?? 0);
  return guest?.balloon ? more_mib : Math.max(0, more_mib);
}

/** @param guest The instance's guest on that node, or undefined if it has none there. */
function placed(
  state: StateView,
  { cluster, node_at, obstaclesOf }: Frame,
  { instance, disks, node, second, starts, stored }: Where,
  guest: Guest | undefined,
): Placed {
  const status = statusOf(instance, guest !== undefined, starts);
  const obstacles = stored && obstaclesOf(stored);
  const wanted = wantedInstance(state, instance, disks, status, [
    state.get('groups', state.get('nodes', node)!.group)!,
  ]);
  const row = {
    ...wanted,
    ...claimsField(cluster, instance),
    ...heldCpus(guest),
    ...(guest?.devices && { migratable: false }),
    ...(guest && wanted.mem_path !== undefined && { has_memory: true as const }),
    ...(stored?.guarded && status === 'running' && { is_ha_managed: true as const }),
    ...(obstacles && { obstacles }),
    memory_mib: countedMemory(state, instance, node, guest),
    ...(usesHostCpu(state, cluster, instance, node) && { uses_host_cpu: true as const }),
    primary: node_at.get(node)!,
    secondary: node_at.get(second ?? '') ?? -1,
  };
  return {
    row,
    promised_mib: status === 'running' || guest?.balloon ? promisedTo(guest, row.memory_mib) : 0,
  };
}

function usesHostCpu(state: StateView, cluster: Cluster, { uuid }: ChosenInstance, node: string): boolean {
  if (state.get('nodes', node)?.cpu_support?.[0]?.accel !== 'kvm') return false;
  const instance = state.get('instances', uuid);
  return instance !== undefined && wantsHostCpu(fillHvParams(cluster, instance));
}

/**
 * Returns `before` if all its fields equal those of `now`, so that an unchanged row keeps its identity.
 * Otherwise returns `now`.
 */
function same<T extends object>(before: T | undefined, now: T): T {
  if (before === undefined) return now;
  for (const key in now) if (before[key] !== now[key]) return now;
  for (const key in before) if (before[key] !== now[key]) return now;
  return before;
}

function sameRows<T extends object>(before: readonly T[] | undefined, now: readonly T[]): readonly T[] {
  return before?.length === now.length && now.every((row, at) => same(before[at], row) !== row)
    ? before
    : now;
}

function groupRow(cluster: Cluster, group: NodeGroup): PlacementGroup {
  const { name, uuid, alloc_policy, tags, networks = {} } = group;
  return {
    name,
    uuid,
    alloc_policy,
    tags,
    networks: Object.keys(networks),
    policy: instancePolicy(cluster, group),
  };
}

/** Returns why a node may not take new instances, regardless of its free capacity. Returns null if it may. */
function standingRefusal(
  node: Node,
  ailing: ReadonlySet<string>,
  report: LiveNode | undefined,
  lease_ms: number,
): Refusal | null {
  if (!node.vm_capable) return { code: 'not-vm-capable', text: 'is not vm_capable' };
  if (node.offline) return { code: 'offline', text: 'is offline' };
  // A drained node that has failed gets the code `not-well` (unhealthy) like any other failed node, because
  // its guests then need every node that is left.
  const code = node.health === 'member' && report !== undefined ? 'drained' : 'not-well';
  if (node.drained) return { code, text: 'is drained' };
  if (node.returns !== undefined) return { code, text: 'is shutting down' };
  if (node.health !== 'member') return { code: 'not-well', text: `is ${node.health}` };
  if (ailing.has(node.uuid)) return { code: 'ailing', text: `is degraded (${node.ailing?.text})` };
  if (report === undefined || report.total_memory_mib <= 0 || report.age_ms > lease_ms) {
    return { code: 'no-live-data', text: 'has not reported its resources recently' };
  }
  return null;
}

interface NodePlace {
  readonly group: number;
  readonly offline: boolean;
  readonly has_problem: boolean;
  readonly guests_mib: number;
  /** The memory of instances that should run there but do not yet. */
  readonly promised_mib: number;
  /** The size of the disks that are still to be created there. */
  readonly promised_disk_mib: number;
  readonly pools: readonly NodePool[];
  readonly devices: readonly DeviceNeed[];
}

const no_domains: readonly string[] = [];

function nodeRow(
  cluster: Cluster,
  group: NodeGroup,
  node: Node,
  report: LiveNode | undefined,
  place: NodePlace,
): PlacementNode {
  const nd = fillNdParams(cluster, group, node);
  const spindles = Number(nd['spindle_count'] ?? 1);
  const disk = report && (spaceFor(report, mainLocalTemplate(cluster)) ?? report);
  const counted = report?.volume_group?.spindles;
  const total_memory_mib = report?.total_memory_mib ?? 0;
  // With ballooning, memory that guests have not touched yet is not free, and neither is the host's reserve.
  const reported_mib = report?.ballooning
    ? report.ballooning.capacity_mib - place.guests_mib
    : (report?.free_memory_mib ?? 0);
  return {
    name: node.name,
    uuid: node.uuid,
    group: place.group,
    total_memory_mib,
    // The memory that is neither free nor used by a guest.
    node_memory_mib: Math.max(0, total_memory_mib - reported_mib - place.guests_mib),
    free_memory_mib: reported_mib - place.promised_mib,
    total_disk_mib: disk?.total_disk_mib ?? 0,
    free_disk_mib: (disk?.free_disk_mib ?? 0) - place.promised_disk_mib,
    pools: place.pools,
    ...(place.devices.length > 0 && { devices: place.devices }),
    total_cpus: report?.cpus ?? 0,
    node_cpus: 0,
    ...(report?.threads_per_core === undefined ? {} : { threads_per_core: report.threads_per_core }),
    ...(report?.numa_nodes === undefined ? {} : { numa_nodes: report.numa_nodes }),
    ...(report?.numa && { numa: numaRows(report), hugetlbfs: report.hugetlbfs ?? [] }),
    ...(report?.huge_pages && { huge_pages: report.huge_pages }),
    cpu_speed: Number(nd['cpu_speed'] ?? 1),
    ...(node.cpu_support?.[0]?.accel === 'kvm' && { cpu_kind: cpuKind(node.cpu_support[0]) }),
    ...(place.has_problem && { has_problem: true }),
    offline: place.offline,
    drained: node.drained,
    vm_capable: node.vm_capable,
    master: false,
    exclusive_storage: nd['exclusive_storage'] === true,
    spindles: counted?.total ?? spindles,
    free_spindles: counted?.free ?? spindles,
    tags: node.tags,
    failure_domains: no_domains,
  };
}

function statusOf(instance: ChosenInstance, runs: boolean, starts: boolean): RunStatus {
  if (instance.admin_state === 'up' || starts) return 'running';
  if (runs) return 'ERROR_up';
  if (instance.admin_state === 'offline') return 'ADMIN_offline';
  return instance.admin_state_source === 'user' ? 'USER_down' : 'ADMIN_down';
}

const one_each = { cpu: 1, memory: 1, disk: 1, net: 1 };

/**
 * Returns the resources that an instance needs, from its effective backend parameters, its disks and its
 * tags.
 * @param groups The groups in which it may be placed.
 */
export function wantedInstance(
  state: StateView,
  instance: ChosenInstance,
  disks: readonly SizedDisk[],
  status: RunStatus,
  groups: readonly NodeGroup[] = state.list('groups'),
): WantedInstance {
  const cluster = clusterOf(state);
  const pools = poolNeeds(cluster, instance.disk_template, disks, groups);
  const { maxmem, vcpus, auto_balance, spindle_use } = fillBeParams(cluster, instance);
  const { name, uuid, disk_template, nics = [] } = instance;
  return {
    name,
    uuid,
    memory_mib: maxmem,
    disk_mib: disks.reduce((sum, { size }) => sum + size, 0),
    disks: dataDisks(disks).map((disk) => ({ size_mib: disk.size, spindles: spindlesOf(disk) })),
    ...(pools.length > 0 && { pools }),
    vcpus,
    status,
    auto_balance,
    template: disk_template as DiskTemplate,
    tags: impliedTags(instance),
    ...deviceNeeds(state, instance),
    spindle_use,
    forthcoming: instance.forthcoming === true,
    nic_count: nics.length,
    networks: nics.flatMap(({ network }) => network ?? []),
    utilisation: one_each,
    local_disk: usesNodeSpace(disk_template),
    migratable: canMigrate(cluster, instance),
    ...memoryPath(cluster, instance),
    ...cpuFields(cluster, instance),
  };
}
