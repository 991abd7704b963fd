/**
 * Answers the placement requests of a live cluster: it finds nodes for a new instance, finds another node for
 * an instance that must move, or checks whether an instance may be on a given node. It works on a "table",
 * which is a model of the nodes' resources and instances.
 *
 * allocate.ts makes the choice. Among the nodes with enough capacity, it prefers those that keep the cluster
 * N+1 redundant, and then the lowest cluster score (the best balance). An instance that must move may exceed
 * a node's soft limits if it fits nowhere else.
 */

import {
  type AllocationOptions,
  openPlacing,
  type Placing,
  settle,
  type Wanted,
} from './allocate/allocate.ts';
import { byScore, chooseGroup } from './allocate/allocate-group.ts';
import { guestAt, type RunCheck, troubledNodes, whyCannotRun } from './can-run.ts';
import { disk_templates } from './formats/names.ts';
import type { InstancePolicy, PlacementCluster, PlacementInstance } from './model/cluster.ts';
import { withOtherCpu } from './model/same-cpu.ts';
import {
  buildTable,
  commonLocations,
  FITS,
  lift,
  mark,
  mayMigrate,
  primaryFailure,
  removePrimary,
  removeSecondary,
  type Table,
  undoTo,
} from './model/table.ts';
import type {
  AdmitAsk,
  AllocateAsk,
  NodeRefusal,
  PlacementAnswer,
  PlacementAsk,
  PlacementView,
  Refusal,
  RelocateAsk,
  WantedInstance,
} from './placement-ask.ts';
import { nodeRefusals, reservedRefusal, type Search, secondRefusal } from './placement-refusals.ts';
import { one_node } from './redundancy/loss.ts';
import { firstUnsurvivableLoss } from './redundancy/node-loss.ts';
import { isRedundant, openRedundancy, type RedundancyOptions } from './redundancy/redundancy.ts';
import type { Loss, Redundancy } from './redundancy/redundancy-model.ts';
import { moveOut } from './redundancy/residents.ts';
import type { PlacementRules } from './rules/rules.ts';
import { soundRules } from './rules/table-rules.ts';

/**
 * The options for redundancy checks in a live cluster. With them, a request about one group can be answered
 * without the instances of other groups.
 */
const live_cluster = { only_online: true, by_group: true };

export function answerAsk(view: PlacementView, ask: PlacementAsk): PlacementAnswer {
  switch (ask.type) {
    case 'allocate':
      return answerAllocate(view, ask);
    case 'relocate':
      return answerRelocate(view, ask);
    case 'admit':
      return answerAdmit(view, ask);
  }
}

function answerAllocate(given: PlacementView, ask: AllocateAsk): PlacementAnswer {
  const view = ask.check_policy ? given : { ...given, cluster: withoutPolicies(given.cluster) };
  const { cluster } = view;
  const instance = onNoNode(ask.instance);
  const table = buildTable(cluster, { waiting: [instance], rules: rulesWith(cluster, [instance]) });
  const index = cluster.instances.length;
  const wanted: Wanted = { index, instance, demand: table.demands[index]! };
  return search({
    view,
    placing: openPlacing(table),
    wanted,
    node_count: ask.node_count,
    group: ask.group,
    refusalOf: excluding(cluster, ask.exclude),
    admission: ask.admission,
    loss: ask.loss ?? one_node,
    may_force: false,
  });
}

function answerRelocate(given: PlacementView, ask: RelocateAsk): PlacementAnswer {
  // Instance policies are ignored, because the instance already exists and was checked against them earlier.
  const view = { ...given, cluster: withoutPolicies(given.cluster) };
  const { cluster } = view;
  const index = cluster.instances.findIndex(({ uuid }) => uuid === ask.instance);
  const instance = cluster.instances[index];
  if (instance === undefined) return refusedBy([]);
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  const source = table.primary[index]!;
  const to = cluster.nodes.findIndex(({ uuid }) => uuid === ask.to);
  const group = cluster.nodes[to === -1 ? source : to]!.group;
  const excluded = new Map(ask.exclude);
  const answer = placeElsewhere(view, table, index, group, (node) => {
    const text = excluded.get(cluster.nodes[node]!.uuid);
    if (text !== undefined) return { code: 'excluded', text };
    if (ask.to !== null && node !== to) return { code: 'excluded', text: 'is not the requested node' };
    return node !== source || ask.may_stay ? null : { code: 'excluded', text: 'is already its primary node' };
  });
  return ask.to === null
    ? answer
    : { ...answer, refused: answer.refused.filter(({ node }) => node === ask.to) };
}

/**
 * Finds a new node for an instance of the table that must leave its node. The instance is taken off its node
 * during the search, and put back afterwards.
 * @param view The cluster, with its instance policies removed.
 * @param group The index of the group to search.
 * @param unwanted Returns why a node is excluded regardless of its capacity, or null.
 */
export function placeElsewhere(
  view: PlacementView,
  table: Table,
  index: number,
  group: number,
  unwanted: (node: number) => Refusal | null,
): PlacementAnswer {
  const answer = placeOnUsable(view, table, index, group, unwanted);
  const source_code = view.refusals[table.primary[index]!]?.code;
  const is_down = source_code === 'not-well' || source_code === 'no-live-data' || source_code === 'offline';
  const degraded = view.refusals.flatMap((refusal, node) => (refusal?.code === 'ailing' ? node : []));
  if (answer.nodes !== null || !is_down || degraded.length === 0) return answer;
  // A guest whose host has failed is better off on a degraded node than nowhere.
  const refusals = view.refusals.map((refusal) => (refusal?.code === 'ailing' ? null : refusal));
  for (const node of degraded) table.offline[node] = 0;
  const last_resort = placeOnUsable({ ...view, refusals }, table, index, group, unwanted);
  for (const node of degraded) table.offline[node] = 1;
  return last_resort.nodes === null ? answer : last_resort;
}

function placeOnUsable(
  view: PlacementView,
  table: Table,
  index: number,
  group: number,
  unwanted: (node: number) => Refusal | null,
): PlacementAnswer {
  const { cluster } = view;
  const instance = cluster.instances[index]!;
  const start = mark(table);
  const placing = openPlacing(table);
  const wanted: Wanted = { index, instance, demand: table.demands[index]! };
  const source = table.primary[index]!;
  moveOut(placing.residents, source, instance);
  removePrimary(table, source, wanted.demand, commonLocations(table, source, -1));
  lift(table, index);
  const refusalOf = (node: number): Refusal | null => {
    const refusal = unwanted(node);
    if (node === source || refusal !== null) return refusal;
    if (wanted.demand.local) {
      const { template } = instance;
      return {
        code: 'disks-elsewhere',
        text: `cannot access the disks: template ${template} is local to one node`,
      };
    }
    if (mayMigrate(table, source, node)) return whyCannotRun(table, wanted, node, ['cores']);
    return {
      code: 'tags',
      text: `cannot receive instances from ${cluster.nodes[source]!.name} because of migration tags`,
    };
  };
  const searchWithout = (avoided: ReadonlySet<number>, may_force: boolean): PlacementAnswer =>
    search({
      view,
      placing,
      wanted,
      node_count: 1,
      group: cluster.groups[group]!.uuid,
      refusalOf: (node) =>
        avoided.has(node) ? { code: 'excluded', text: 'is not preferred' } : refusalOf(node),
      // The instance is already in the cluster, so a loss of redundancy only causes a warning.
      admission: 'warn',
      loss: one_node,
      may_force,
    });
  const unlike = withOtherCpu(cluster, index, source);
  const { with_problem, with_obstacle, unable } = troubledNodes(table, index);
  const preferring = (avoided: ReadonlySet<number>, may_force: boolean): PlacementAnswer | null => {
    const found = avoided.size === 0 ? null : searchWithout(avoided, may_force);
    return found?.nodes?.length ? found : null;
  };
  // The searches avoid fewer and fewer nodes. A health check may be wrong or outdated, so the last search
  // does not exclude any node because of one.
  const answer =
    (with_problem.size > with_obstacle.size
      ? (preferring(with_problem.union(unlike), false) ?? preferring(with_problem, true))
      : null) ??
    (unlike.size > 0 ? preferring(with_obstacle.union(unlike), false) : null) ??
    preferring(with_obstacle, true) ??
    (unable.size < with_obstacle.size ? preferring(unable, true) : null) ??
    searchWithout(new Set(), true);
  undoTo(table, start);
  return answer;
}

interface Found {
  readonly primary: number;
  readonly secondary: number;
  readonly score: number;
}

/**
 * Searches for nodes in order of preference. First come nodes that keep a redundant group redundant. Next
 * come nodes of groups that were not redundant anyway, which are not checked. Last comes any node on which
 * the instance fits.
 */
function search(asked: Search): PlacementAnswer {
  const { placing, wanted, admission, loss } = asked;
  const judges = admission !== 'off';
  const ignored_groups = judges ? unsafeGroups(placing, loss) : new Set<number>();
  const redundancy: RedundancyOptions = { ...live_cluster, loss, ignored_groups, known_safe: judges };
  const attempt = (capacity_checks: boolean, force: boolean, without: ReadonlySet<number> = new Set()) =>
    find(asked, { capacity_checks, force, redundancy }, without);
  let forced = false;
  let found = judges ? attempt(true, false, ignored_groups) : null;
  if (found === null && ignored_groups.size > 0) found = attempt(true, false);
  let unsafe: string | null = null;
  if (found === null) {
    found = attempt(false, false);
    if (found === null && asked.may_force) {
      found = attempt(false, true);
      forced = found !== null;
    }
    if (found !== null && judges) unsafe = firstLoss(placing, wanted, found, redundancy);
  }
  if (found === null) return refusedBy(nodeRefusals(asked));
  if (unsafe !== null && admission === 'refuse') return { ...refusedBy([]), unsafe };
  const { cluster } = asked.view;
  const nodes = [found.primary, found.secondary]
    .filter((node) => node >= 0)
    .map((node) => ({ node: cluster.nodes[node]!.uuid, name: cluster.nodes[node]!.name }));
  return { nodes, score: found.score, refused: [], unsafe, forced };
}

/**
 * Finds the best nodes in the requested group, scoring only that group's nodes. If no group was requested, it
 * uses the best allocable group.
 * @param without The indexes of the groups to exclude.
 */
function find(asked: Search, options: AllocationOptions, without: ReadonlySet<number>): Found | null {
  const { placing, wanted, node_count, view, refusalOf } = asked;
  const { cluster } = view;
  const names = new Set(
    cluster.nodes.flatMap((node, at) =>
      view.refusals[at] === null && refusalOf(at) === null && !without.has(node.group) ? [node.name] : [],
    ),
  );
  if (names.size === 0) return null;
  if (asked.group === null) {
    const method = byScore(placing, wanted, node_count, names, options);
    const { chosen } = chooseGroup(cluster, wanted.instance, null, method);
    return chosen?.allocation.solution ?? null;
  }
  const group = cluster.groups.findIndex(({ uuid }) => uuid === asked.group);
  const nodes = placing.nodes.filter((node) => cluster.nodes[node]!.group === group);
  const outcome = byScore({ ...placing, nodes }, wanted, node_count, names, options).tryGroup(group);
  return typeof outcome === 'string' ? null : outcome.solution;
}

/** Why an existing instance would lack a device if it moved to this node. Its own node is asked directly. */
function whyNoDeviceOn(cluster: PlacementCluster, index: number, node: number): Refusal | null {
  const { devices, primary } = cluster.instances[index]!;
  if (devices === undefined || primary === node) return null;
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  return whyCannotRun(table, guestAt(table, index), node, ['device_pools']);
}

function answerAdmit(view: PlacementView, ask: AdmitAsk): PlacementAnswer {
  const cluster = withoutPolicies(view.cluster);
  const node = cluster.nodes.findIndex(({ uuid }) => uuid === ask.node);
  if (node === -1) return refusedBy([]);
  const named = { node: ask.node, name: cluster.nodes[node]!.name };
  // The node has not reported its resources yet. It is asked directly before anything is created on it.
  if (view.refusals[node]?.code === 'no-live-data')
    return { nodes: [named], score: null, refused: [], unsafe: null, forced: false };
  const index = cluster.instances.findIndex(({ uuid }) => uuid === ask.instance.uuid);
  const obstacles = cluster.instances[index]?.obstacles;
  const instance = { ...onNoNode(ask.instance), ...(obstacles && { obstacles }) };
  const refusal = view.refusals[node];
  if (index === -1 && refusal?.code === 'ailing') return refusedBy([{ ...named, ...refusal }]);
  const no_device = index === -1 ? null : whyNoDeviceOn(cluster, index, node);
  if (no_device !== null) return refusedBy([{ ...named, ...no_device }]);
  // Placement rules are checked only for a new instance. An existing instance is not refused because of them
  // here.
  const rules = index === -1 ? rulesWith(cluster, [instance]) : null;
  const table = buildTable(cluster, { waiting: [instance], rules });
  const placing = openPlacing(table);
  // Check whether the group is redundant now, and only then remove the instance's current version from the
  // table.
  const loss = ask.loss ?? one_node;
  const redundancy = { ...live_cluster, loss, ignored_groups: allBut(cluster, cluster.nodes[node]!.group) };
  const safe = ask.admission !== 'off' && isRedundant(judged(placing, redundancy));
  const kept = index === -1 ? -1 : table.secondary[index]!;
  const primary = index === -1 ? -1 : table.primary[index]!;
  if (index !== -1) {
    moveOut(placing.residents, primary, cluster.instances[index]!);
    removePrimary(table, primary, table.demands[index]!, commonLocations(table, primary, kept));
    if (kept >= 0) removeSecondary(table, kept, table.demands[index]!, primary);
  }
  // If a replicated instance leaves its primary node, that node becomes its secondary.
  const other = kept >= 0 && node !== primary ? primary : kept;
  const second =
    ask.second === undefined ? other : cluster.nodes.findIndex(({ uuid }) => uuid === ask.second);
  const waiting = cluster.instances.length;
  const wanted: Wanted = { index: waiting, instance, demand: table.demands[waiting]! };
  const checks: RunCheck[] = ['rules'];
  // A start on the guest's own node stops nothing, so the host's own check of its CPUs is enough.
  if (index !== -1 && primary !== node && cluster.instances[index]!.status === 'running')
    checks.push('cores');
  if (primaryFailure(table, node, wanted.demand, true) !== FITS) checks.push('memory');
  const unable = whyCannotRun(table, wanted, node, checks, second);
  if (unable !== null) return refusedBy([{ ...named, ...unable }]);
  if (ask.second !== undefined && view.refusals[second]?.code !== 'no-live-data') {
    const refusal = secondRefusal(table, second, node, wanted);
    if (refusal !== null)
      return refusedBy([{ node: ask.second, name: cluster.nodes[second]!.name, ...refusal }]);
  }
  // Naming a node does not bypass the capacity that forthcoming instances have reserved on it. Existing
  // instances take precedence over reservations, so they skip this check.
  for (const at of index === -1 || ask.reserves ? [node, second] : []) {
    if (at === -1 || view.refusals[at]?.code === 'no-live-data') continue;
    const reserved =
      ask.reserves ||
      cluster.instances.some((one) => one.forthcoming && (one.primary === at || one.secondary === at));
    const short = reserved ? reservedRefusal(table, at, wanted, at !== node) : null;
    const { uuid, name } = cluster.nodes[at]!;
    if (short !== null) return refusedBy([{ node: uuid, name, ...short }]);
  }
  const solution = { primary: node, secondary: second, score: 0 };
  const unsafe = safe ? firstLoss(placing, wanted, solution, redundancy) : null;
  if (unsafe !== null && ask.admission === 'refuse') return { ...refusedBy([]), unsafe };
  return { nodes: [named], score: null, refused: [], unsafe, forced: false };
}

/** Returns the placement rules of the cluster, including those of the new instances in `waiting`. */
function rulesWith(cluster: PlacementCluster, waiting: readonly PlacementInstance[]): PlacementRules | null {
  return soundRules({ ...cluster, instances: [...cluster.instances, ...waiting] });
}

function refusedBy(refused: readonly NodeRefusal[]): PlacementAnswer {
  return { nodes: null, score: null, refused, unsafe: null, forced: false };
}

function onNoNode(instance: WantedInstance): PlacementInstance {
  return { ...instance, primary: -1, secondary: -1 };
}

function excluding(
  cluster: PlacementCluster,
  exclude: readonly (readonly [string, string])[],
): (node: number) => Refusal | null {
  const texts = new Map(exclude);
  return (node) => {
    const text = texts.get(cluster.nodes[node]!.uuid);
    return text === undefined ? null : { code: 'excluded', text: text === '' ? 'is excluded' : text };
  };
}

const none = { memory_mib: 0, cpus: 0, disk_mib: 0, disk_count: 0, nic_count: 0, spindle_use: 0 };
const endless = Number.POSITIVE_INFINITY;
const any = {
  memory_mib: endless,
  cpus: endless,
  disk_mib: endless,
  disk_count: endless,
  nic_count: endless,
  spindle_use: endless,
};
/**
 * Returns the cluster with instance policies that allow every size and disk template. The ratios in the
 * policies are kept.
 */
export function withoutPolicies(cluster: PlacementCluster): PlacementCluster {
  const open = (policy: InstancePolicy): InstancePolicy => ({
    ...policy,
    minmax: [{ min: none, max: any }],
    disk_templates,
  });
  return {
    ...cluster,
    policy: open(cluster.policy),
    groups: cluster.groups.map((group) => ({ ...group, policy: open(group.policy) })),
  };
}

/**
 * Starts an N+1 redundancy check. Unlike Ganeti's placement tools, a live cluster does not count offline or
 * drained nodes as failover targets.
 */
function judged({ table, residents, nodes }: Placing, options: RedundancyOptions): Redundancy {
  return openRedundancy(table, residents, nodes, options);
}

function allBut({ groups }: PlacementCluster, group: number): ReadonlySet<number> {
  return new Set([...groups.keys()].filter((other) => other !== group));
}

/** Returns the groups that already could not survive the given failure. */
function unsafeGroups(placing: Placing, loss: Loss): ReadonlySet<number> {
  const { cluster } = placing.table;
  return new Set(
    [...cluster.groups.keys()].filter(
      (group) =>
        !isRedundant(judged(placing, { ...live_cluster, loss, ignored_groups: allBut(cluster, group) })),
    ),
  );
}

/**
 * Places the instance, and describes the first failure (in order of name) that the cluster could then not
 * survive. Returns null if there is none.
 */
function firstLoss(
  placing: Placing,
  wanted: Wanted,
  found: Found,
  options: RedundancyOptions,
): string | null {
  settle(placing, wanted, found);
  return firstUnsurvivableLoss(judged(placing, options));
}
