/**
 * The cluster as placement sees it: the replicated configuration, what the nodes said of themselves in their last lease
 * renewals, and what was chosen and is not owned yet ({@link Choice}). Pure: the same inputs give the same view.
 *
 * Memory is reckoned as Ganeti does: what a node reports as free counts its running guests; of instances that are to run
 * there and do not yet, what they will take is taken off. Without that a burst of placements would all see the same free
 * memory and choose the same node.
 *
 * A viewer keeps the rows that it made: as long as what a row is made of has not changed, the next view has the same
 * object, so that whoever holds a copy need only be sent the others.
 */
import { ailingNodes } from '../config/ailing.ts';
import type { StateView } from '../config/api.ts';
import { cluster_key } from '../config/keys.ts';
import type { Cluster, Disk, Instance, Node, NodeGroup } from '../config/model.ts';
import { fillBeParams, fillNdParams } from '../config/params.ts';
import type {
  DiskTemplate,
  PlacementGroup,
  PlacementInstance,
  PlacementNode,
  RunStatus,
} from '../placement/cluster.ts';
import type { PlacementView, Refusal, WantedInstance } from '../placement/placement-ask.ts';
import { canMigrate } from './can-migrate.ts';
import type { Choice, ChosenInstance } from './choices.ts';
import { instancePolicy } from './placement-policy.ts';
import type { LiveNode } from './types.ts';

export interface PlacementViewer {
  /** @param only uuids: as if there were no other nodes, and without a look at the instances of others */
  view(
    live: (node_uuid: string) => LiveNode | undefined,
    choices: readonly Choice[],
    only?: ReadonlySet<string>,
  ): PlacementView;
}

/** Templates whose data is on the primary node, and of mirrored ones on the secondary as well. */
const local_templates: ReadonlySet<string> = new Set(['file', 'plain', 'mirror']);

type SizedDisks = readonly Pick<Disk, 'size' | 'mirror'>[];

interface InstanceEntry {
  readonly cluster: Cluster;
  readonly disks: SizedDisks;
  /** The table of disks when they were last looked up. */
  all_disks: readonly Disk[];
  readonly row: PlacementInstance;
}

export function createPlacementViewer(state: StateView): PlacementViewer {
  let groups = new Map<string, { readonly made_of: readonly unknown[]; readonly row: PlacementGroup }>();
  let nodes = new Map<string, PlacementNode>();
  const instances = new WeakMap<ChosenInstance, InstanceEntry>();

  return {
    view(live, choices, only) {
      const cluster = state.get('cluster', cluster_key);
      if (cluster === undefined) throw new Error('there is no cluster');
      const moves = new Map<string, string>();
      const making = new Map<string, { readonly starts: boolean; readonly disk_mib: number }>();
      const grown = new Map<string, ChosenInstance>();
      const fresh: Extract<Choice, { kind: 'new' }>[] = [];
      for (const choice of choices) {
        if (choice.kind === 'move') moves.set(choice.instance, choice.node);
        else if (choice.kind === 'making') making.set(choice.instance, choice);
        else if (choice.kind === 'grow') grown.set(choice.instance.uuid, choice.instance);
        else fresh.push(choice);
      }

      const group_list = state.list('groups');
      const group_at = new Map(group_list.map((group, at) => [group.uuid, at]));
      const next_groups: typeof groups = new Map();
      const group_rows = group_list.map((group) => {
        const before = groups.get(group.uuid);
        const made_of = [group, cluster];
        const entry =
          before && sameParts(before.made_of, made_of) ? before : { made_of, row: groupRow(cluster, group) };
        next_groups.set(group.uuid, entry);
        return entry.row;
      });

      const all_nodes = state.list('nodes').filter((node) => group_at.has(node.group));
      // Of nodes that are equally good the last wins: the first by name, then.
      const node_list = all_nodes
        .filter(({ uuid }) => only?.has(uuid) ?? true)
        .sort((a, b) => (a.name < b.name ? 1 : -1));
      const node_at = new Map(node_list.map((node, at) => [node.uuid, at]));
      const reports = node_list.map((node) => live(node.uuid));
      const guests = reports.map(
        (report) => new Map(report?.guests.map((guest) => [guest.uuid, guest.memory_mib])),
      );
      const promised_mib = node_list.map(() => 0);
      const promised_disk_mib = node_list.map(() => 0);

      const all_disks = state.list('disks');
      const instance_rows: PlacementInstance[] = [];
      const add = (
        instance: ChosenInstance,
        disks: SizedDisks,
        node: string,
        starts: boolean,
        unmade_mib: number,
        second: string | undefined,
      ): void => {
        const primary = node_at.get(node);
        if (primary === undefined) return;
        const secondary = (second === undefined ? undefined : node_at.get(second)) ?? -1;
        const used_mib = guests[primary]!.get(instance.uuid);
        const status = statusOf(instance, used_mib !== undefined, starts);
        let entry = instances.get(instance);
        if (
          entry?.cluster !== cluster ||
          entry.row.primary !== primary ||
          entry.row.secondary !== secondary ||
          entry.row.status !== status ||
          !sameParts(entry.disks, disks)
        ) {
          const row = { ...wantedInstance(cluster, instance, disks, status), primary, secondary };
          entry = { cluster, disks, all_disks, row };
          instances.set(instance, entry);
        }
        entry.all_disks = all_disks;
        instance_rows.push(entry.row);
        if (status === 'running')
          promised_mib[primary]! += Math.max(0, entry.row.memory_mib - (used_mib ?? 0));
        // Placement takes off what is reserved by itself.
        if (instance.forthcoming || !local_templates.has(instance.disk_template)) return;
        promised_disk_mib[primary]! += unmade_mib;
        if (secondary >= 0) promised_disk_mib[secondary]! += unmade_mib;
      };
      /** Until it is gone from there it may stay after all, or come to its end in both places. */
      const keepRoom = (instance: Instance): void => {
        const at = node_at.get(instance.owner.node);
        if (at === undefined || instance.admin_state !== 'up') return;
        const used_mib = guests[at]!.get(instance.uuid) ?? 0;
        promised_mib[at]! += Math.max(0, fillBeParams(cluster, instance).maxmem - used_mib);
      };
      for (const instance of only ? instancesOn(state, only, moves) : state.list('instances')) {
        const known = instances.get(instance);
        const disks: SizedDisks =
          known?.all_disks === all_disks
            ? known.disks
            : instance.disks.map((uuid) => state.get('disks', uuid)).filter((disk) => disk !== undefined);
        const made = making.get(instance.uuid);
        const node = moves.get(instance.uuid) ?? instance.owner.node;
        const copies = disks[0]?.mirror?.nodes;
        const there = node === instance.owner.node || copies?.includes(node) === true;
        const unmade_mib = there ? (made?.disk_mib ?? 0) : sizeOf(disks);
        const second = copies?.find((other) => other !== node);
        add(grown.get(instance.uuid) ?? instance, disks, node, made?.starts ?? false, unmade_mib, second);
        if (node !== instance.owner.node) keepRoom(instance);
      }
      for (const { instance, disks, node, second, starts } of fresh) {
        add(instance, disks, node, starts, sizeOf(disks), second);
      }

      const ailing = ailingNodes(all_nodes);
      const next_nodes: typeof nodes = new Map();
      const node_refusals: (Refusal | null)[] = [];
      const node_rows = node_list.map((node, at) => {
        const report = reports[at];
        const refusal = standingRefusal(node, ailing, report, cluster.ha.lease_ms);
        node_refusals.push(refusal);
        const at_group = group_at.get(node.group)!;
        const row = nodeRow(cluster, group_list[at_group]!, node, report, {
          group: at_group,
          offline: refusal !== null,
          promised_mib: promised_mib[at]!,
          promised_disk_mib: promised_disk_mib[at]!,
        });
        const kept = same(nodes.get(node.uuid), row);
        next_nodes.set(node.uuid, kept);
        return kept;
      });

      groups = next_groups;
      nodes = next_nodes;
      return {
        cluster: {
          groups: group_rows,
          nodes: node_rows,
          instances: instance_rows,
          tags: cluster.tags,
          policy: instancePolicy(cluster, null),
        },
        refusals: node_refusals,
      };
    },
  };
}

/** Those that the nodes own, and those on their way there. @param moves uuids of nodes, by those of instances */
function instancesOn(
  state: StateView,
  nodes: ReadonlySet<string>,
  moves: ReadonlyMap<string, string>,
): Iterable<Instance> {
  return new Set([
    ...[...nodes].flatMap((node) => state.find('instances', `owner ${node}`)),
    ...[...moves].flatMap(([uuid, node]) => (nodes.has(node) ? (state.get('instances', uuid) ?? []) : [])),
  ]);
}

function sizeOf(disks: readonly Pick<Disk, 'size'>[]): number {
  return disks.reduce((sum, { size }) => sum + size, 0);
}

function sameParts(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a === b || (a.length === b.length && a.every((part, at) => part === b[at]));
}

/** The first of the two if all their fields are the same. */
function same<T extends object>(before: T | undefined, now: T): T {
  const keys = Object.keys({ ...before, ...now }) as (keyof T)[];
  return before !== undefined && keys.every((key) => before[key] === now[key]) ? before : now;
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

/** Why nothing new may be put on a node, whatever its figures are. */
function standingRefusal(
  node: Node,
  ailing: ReadonlySet<string>,
  report: LiveNode | undefined,
  lease_ms: number,
): Refusal | null {
  if (!node.vm_capable) return { code: 'not-vm-capable', text: 'is not vm_capable' };
  if (node.offline) return { code: 'offline', text: 'is offline' };
  if (node.drained) return { code: 'drained', text: 'is drained' };
  if (node.returns !== undefined) return { code: 'drained', text: 'goes down' };
  if (node.health !== 'member') return { code: 'not-well', text: `is ${node.health}` };
  if (ailing.has(node.uuid)) return { code: 'ailing', text: `is ailing (${node.ailing?.text})` };
  if (report === undefined || report.total_memory_mib <= 0 || report.age_ms > lease_ms) {
    return { code: 'no-live-data', text: 'has not reported its resources lately' };
  }
  return null;
}

interface NodePlace {
  readonly group: number;
  readonly offline: boolean;
  /** Of instances that are to run there and do not yet. */
  readonly promised_mib: number;
  /** Of disks that are to be made there. */
  readonly promised_disk_mib: number;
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
  const total_memory_mib = report?.total_memory_mib ?? 0;
  const reported_mib = report?.free_memory_mib ?? 0;
  const guests_mib = report?.guests.reduce((sum, { memory_mib }) => sum + memory_mib, 0) ?? 0;
  return {
    name: node.name,
    uuid: node.uuid,
    group: place.group,
    total_memory_mib,
    // What is neither free nor a guest's.
    node_memory_mib: Math.max(0, total_memory_mib - reported_mib - guests_mib),
    free_memory_mib: reported_mib - place.promised_mib,
    total_disk_mib: report?.total_disk_mib ?? 0,
    free_disk_mib: (report?.free_disk_mib ?? 0) - place.promised_disk_mib,
    total_cpus: report?.cpus ?? 0,
    node_cpus: 0,
    ...(report?.threads_per_core === undefined ? {} : { threads_per_core: report.threads_per_core }),
    ...(report?.numa_nodes === undefined ? {} : { numa_nodes: report.numa_nodes }),
    cpu_speed: Number(nd['cpu_speed'] ?? 1),
    offline: place.offline,
    drained: node.drained,
    vm_capable: node.vm_capable,
    master: false,
    exclusive_storage: nd['exclusive_storage'] === true,
    spindles,
    free_spindles: spindles,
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

/** What an instance takes: its backend parameters filled, its disks, its tags. */
export function wantedInstance(
  cluster: Cluster,
  instance: ChosenInstance,
  disks: readonly Pick<Disk, 'size'>[],
  status: RunStatus,
): WantedInstance {
  const { maxmem, vcpus, auto_balance, spindle_use } = fillBeParams(cluster, instance);
  const { name, uuid, disk_template, tags, nics = [] } = instance;
  return {
    name,
    uuid,
    memory_mib: maxmem,
    disk_mib: sizeOf(disks),
    disks: disks.map(({ size }) => ({ size_mib: size, spindles: null })),
    vcpus,
    status,
    auto_balance,
    template: disk_template as DiskTemplate,
    tags,
    spindle_use,
    forthcoming: instance.forthcoming === true,
    nic_count: nics.length,
    networks: nics.flatMap(({ network }) => network ?? []),
    utilisation: one_each,
    local_disk: local_templates.has(disk_template),
    migratable: canMigrate(cluster, instance),
  };
}
