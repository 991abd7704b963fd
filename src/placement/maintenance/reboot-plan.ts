/**
 * A rolling maintenance of a cluster that lives: which nodes go together, and what each group does, as far as
 * this version can carry it out. Pure; the input is not changed.
 */
import { isLocal, templatesWhere } from '../../config/disk-templates.ts';
import { mirrorKind, type PlacementCluster } from '../model/cluster.ts';
import { buildTable, type Table } from '../model/table.ts';
import type { PlacementView } from '../placement-ask.ts';
import { soundRules } from '../rules/table-rules.ts';
import { type MaintenanceOptions, type MaintenancePlan, maintenancePlan } from './maintenance-plan.ts';
import { type RebootGroup, rebootGroups } from './reboot-groups.ts';

export interface RebootPlanRequest {
  /** uuids of the nodes to be rebooted. */
  readonly nodes: readonly string[];
  /** They are one group as they are. Otherwise groups are found. */
  readonly together: boolean;
  /** At most so many nodes in a group; null: a tenth of the cluster, or one. */
  readonly at_once: number | null;
  /** What runs on them is stopped, and nothing is moved. */
  readonly offline: boolean;
}

export type RebootPlanAnswer = MaintenancePlan | { readonly problem: string };

/** What is assumed of a machine of our days; a plan's times are for the order of magnitude. */
const assumed: Omit<MaintenanceOptions, 'rules' | 'offline'> = {
  live_migration: new Set(templatesWhere((template) => !isLocal(template))),
  local_disks: 'stop',
  full_evacuation: false,
  // As the hypervisor's migration_bandwidth is if nobody sets it; no disk is copied.
  bandwidth_mib_s: 32,
  reboot_s: 300,
  check_s: 30,
  stop_s: 30,
  start_s: 10,
};

export function rebootPlan(view: PlacementView, request: RebootPlanRequest): RebootPlanAnswer {
  const wanted = new Set(request.nodes);
  const unwell = view.cluster.nodes.flatMap(({ uuid, name }, at) => {
    const refusal = view.refusals[at] ?? null;
    if (!wanted.has(uuid) || refusal === null || may_reboot.has(refusal.code)) return [];
    return [`node ${name} ${refusal.text}`];
  });
  if (unwell.length > 0) return { problem: unwell.join(', ') };
  const cluster = withNodesThere(view.cluster, wanted);
  const only = new Set(cluster.nodes.flatMap(({ uuid }, at) => (wanted.has(uuid) ? [at] : [])));
  if (only.size === 0) return { problem: 'there is no node to reboot' };
  const table = buildTable(cluster);
  const groups = request.together ? [{ nodes: [...only], moves: [] }] : groupsOf(cluster, only, request);
  if ('problem' in groups) return groups;
  const options = { ...assumed, offline: request.offline, rules: soundRules(cluster) };
  const may_split = !request.together && request.at_once === null;
  return may_split ? carefulPlan(table, groups, options) : maintenancePlan(table, groups, options);
}

/** Where no other node may be lost while a group is down, half of it goes at a time, and so on. */
function carefulPlan(
  table: Table,
  groups: readonly RebootGroup[],
  options: MaintenanceOptions,
): MaintenancePlan {
  const plan = maintenancePlan(table, groups, options);
  const smaller = groups.flatMap((group, at) =>
    plan.groups[at]!.risk === null ? [group] : inParts(group, Math.ceil(group.nodes.length / 2)),
  );
  return smaller.length === groups.length ? plan : carefulPlan(table, smaller, options);
}

/** What speaks against new instances and not against a reboot. */
const may_reboot: ReadonlySet<string> = new Set(['drained', 'not-vm-capable']);

/** A view has as offline what takes no instances; a node that is to be rebooted is there all the same. */
function withNodesThere(cluster: PlacementCluster, uuids: ReadonlySet<string>): PlacementCluster {
  return {
    ...cluster,
    nodes: cluster.nodes.map((node) => (uuids.has(node.uuid) ? { ...node, offline: false } : node)),
  };
}

function groupsOf(
  cluster: PlacementCluster,
  only: ReadonlySet<number>,
  { offline, at_once }: RebootPlanRequest,
): readonly RebootGroup[] | { readonly problem: string } {
  // What has its disks on its node is stopped with it, wherever there may be room.
  const movable = cluster.instances.filter(({ template }) => mirrorKind[template] !== 'none');
  const some = { ...cluster, instances: movable };
  const found = rebootGroups(buildTable(some), {
    only,
    group: null,
    node_tags: null,
    offline_maintenance: offline,
    full_evacuation: false,
    non_redundant: offline ? 'ignore' : 'move',
    rules: soundRules(some),
  });
  // What could go down together is not all to go at once: another host may be lost meanwhile.
  const most = at_once ?? Math.max(1, Math.floor(cluster.nodes.length / 10));
  if (!('failure' in found)) return found.groups.flatMap((group) => inParts(group, most));
  switch (found.failure) {
    case 'no-nodes':
      return { problem: 'none of the nodes exists and is online' };
    case 'non-redundant':
    case 'migrate':
    case 'secondaries':
      return {
        problem:
          'the other nodes lack the capacity for the running instances, even with one node rebooted at a time; stop some instances, or use an offline maintenance',
      };
    default:
      return found.failure satisfies never;
  }
}

function inParts({ nodes, moves }: RebootGroup, most: number): readonly RebootGroup[] {
  const parts = Math.ceil(nodes.length / most);
  return Array.from({ length: parts }, (_, part) => ({
    nodes: nodes.slice(part * most, (part + 1) * most),
    moves,
  }));
}
