/**
 * Answers what is asked of placement inside a cluster: a node for a new instance, another one for an instance
 * that has to go elsewhere, whether an instance may be where somebody wants it.
 *
 * The choice is the engine's (allocate.ts), whose rules hold: of the nodes that have the room, the one that
 * leaves the cluster with the least score, and one after which any node may still die before one after which
 * it may not. An instance that has to be somewhere else is better off on a node beyond its soft limits than
 * nowhere.
 */

import {
  type AllocationOptions,
  openPlacing,
  type Placing,
  settle,
  type Wanted,
} from './allocate/allocate.ts';
import { byScore, chooseGroup } from './allocate/allocate-group.ts';
import { disk_templates } from './formats/names.ts';
import { whyNoClaim } from './model/claims.ts';
import type { InstancePolicy, PlacementCluster, PlacementInstance } from './model/cluster.ts';
import { troubledNodes } from './model/obstacles.ts';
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
import {
  memoryRefusal,
  nodeRefusals,
  reservedRefusal,
  type Search,
  secondRefusal,
} from './placement-refusals.ts';
import { one_node } from './redundancy/loss.ts';
import { firstUnsurvivableLoss } from './redundancy/node-loss.ts';
import { isRedundant, openRedundancy, type RedundancyOptions } from './redundancy/redundancy.ts';
import type { Loss, Redundancy } from './redundancy/redundancy-model.ts';
import { moveOut } from './redundancy/residents.ts';
import { ruleFailures } from './rules/rule-failures.ts';
import type { PlacementRules } from './rules/rules.ts';
import { soundRules } from './rules/table-rules.ts';

/**
 * How a cluster that lives is judged; a question about one group may then be asked without the instances of
 * others.
 */
const living = { only_online: true, by_group: true };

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
  // It exists: whether a policy allows it was asked before.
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
 * Where an instance of the table goes that has to leave its node; it is nowhere for as long as that is looked
 * for, and where it was afterwards.
 * @param view without the policies
 * @param group index of the one that is looked at
 * @param unwanted why a node will not do, whatever it has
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
    if (mayMigrate(table, source, node)) return null;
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
      // It is in the cluster already.
      admission: 'warn',
      loss: one_node,
      may_force,
    });
  const unlike = withOtherCpu(cluster, index, source);
  const isTaken = (node: number): boolean => whyNoClaim(table, index, node) !== null;
  const { with_problem, with_obstacle, unable } = troubledNodes(cluster, index, isTaken);
  const preferring = (avoided: ReadonlySet<number>, may_force: boolean): PlacementAnswer | null => {
    const found = avoided.size === 0 ? null : searchWithout(avoided, may_force);
    return found?.nodes?.length ? found : null;
  };
  // A probe may be wrong or outdated, so the last search leaves no node out because of one.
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
 * A group that could not bear the loss before is not judged. Of the others a node is taken that keeps it so,
 * if there is one; then a node of a group where nothing is to be kept; then any.
 */
function search(asked: Search): PlacementAnswer {
  const { placing, wanted, admission, loss } = asked;
  const judges = admission !== 'off';
  const ignored_groups = judges ? unsafeGroups(placing, loss) : new Set<number>();
  const redundancy: RedundancyOptions = { ...living, loss, ignored_groups, known_safe: judges };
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
 * In the group asked for, of which only its own nodes count in the score then; or in the best of those
 * allocable.
 * @param without groups that will not do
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

function answerAdmit(view: PlacementView, ask: AdmitAsk): PlacementAnswer {
  const cluster = withoutPolicies(view.cluster);
  const node = cluster.nodes.findIndex(({ uuid }) => uuid === ask.node);
  if (node === -1) return refusedBy([]);
  const named = { node: ask.node, name: cluster.nodes[node]!.name };
  // Nothing is known of it yet: it is asked itself before anything is made there.
  if (view.refusals[node]?.code === 'no-live-data')
    return { nodes: [named], score: null, refused: [], unsafe: null, forced: false };
  const index = cluster.instances.findIndex(({ uuid }) => uuid === ask.instance.uuid);
  const obstacles = cluster.instances[index]?.obstacles;
  const instance = { ...onNoNode(ask.instance), ...(obstacles && { obstacles }) };
  const refusal = view.refusals[node];
  if (index === -1 && refusal?.code === 'ailing') return refusedBy([{ ...named, ...refusal }]);
  // Where it is already, its rules were kept or not.
  const rules = index === -1 ? rulesWith(cluster, [instance]) : null;
  const table = buildTable(cluster, { waiting: [instance], rules });
  const placing = openPlacing(table);
  // What it is now goes, and before that its group is judged.
  const loss = ask.loss ?? one_node;
  const redundancy = { ...living, loss, ignored_groups: allBut(cluster, cluster.nodes[node]!.group) };
  const safe = ask.admission !== 'off' && isRedundant(judged(placing, redundancy));
  const kept = index === -1 ? -1 : table.secondary[index]!;
  const primary = index === -1 ? -1 : table.primary[index]!;
  if (index !== -1) {
    moveOut(placing.residents, primary, cluster.instances[index]!);
    removePrimary(table, primary, table.demands[index]!, commonLocations(table, primary, kept));
    if (kept >= 0) removeSecondary(table, kept, table.demands[index]!, primary);
  }
  // On the node of its second copy the two change their roles.
  const other = kept === node ? primary : kept;
  const second =
    ask.second === undefined ? other : cluster.nodes.findIndex(({ uuid }) => uuid === ask.second);
  const waiting = cluster.instances.length;
  const wanted: Wanted = { index: waiting, instance, demand: table.demands[waiting]! };
  const broken = table.rules === null ? [] : ruleFailures(table.rules.rules, waiting, node, second);
  if (broken.length > 0) return refusedBy([{ ...named, code: 'rules', text: broken[0]!.text }]);
  if (primaryFailure(table, node, wanted.demand, true) !== FITS) {
    const refusal = memoryRefusal(table, node, wanted);
    if (refusal !== null) return refusedBy([{ ...named, ...refusal }]);
  }
  if (ask.second !== undefined && view.refusals[second]?.code !== 'no-live-data') {
    const refusal = secondRefusal(table, second, node, wanted);
    if (refusal !== null)
      return refusedBy([{ node: ask.second, name: cluster.nodes[second]!.name, ...refusal }]);
  }
  // To name a node is no way past its reservations; they give way to what is in the cluster already.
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

/** Of a cluster that has new instances, too. */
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
/** Every size and template is allowed; the ratios stay. */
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
 * Unlike with the htools, what is lost in a cluster that lives cannot go to a node that is off, or drained.
 */
function judged({ table, residents, nodes }: Placing, options: RedundancyOptions): Redundancy {
  return openRedundancy(table, residents, nodes, options);
}

function allBut({ groups }: PlacementCluster, group: number): ReadonlySet<number> {
  return new Set([...groups.keys()].filter((other) => other !== group));
}

/** Groups that could not bear a loss as they are. */
function unsafeGroups(placing: Placing, loss: Loss): ReadonlySet<number> {
  const { cluster } = placing.table;
  return new Set(
    [...cluster.groups.keys()].filter(
      (group) => !isRedundant(judged(placing, { ...living, loss, ignored_groups: allBut(cluster, group) })),
    ),
  );
}

/** With the instance in its place: the first loss, by name, that could not be made up for; null: none. */
function firstLoss(
  placing: Placing,
  wanted: Wanted,
  found: Found,
  options: RedundancyOptions,
): string | null {
  settle(placing, wanted, found);
  return firstUnsurvivableLoss(judged(placing, options));
}
