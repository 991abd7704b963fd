/**
 * Checks whether every instance could be restarted at once if any one node failed. This is Ganeti's global
 * N+1 check (`FailN1`). It works on the table, a model of the cluster in which changes can be undone.
 *
 * Mirrored instances start on their secondary. Instances on shared storage start one after another, each
 * where it gives the group the lowest score (the best balance). All others are re-created on another node,
 * the largest first. Only hard limits apply. The failure of each node is checked separately against the
 * current cluster.
 *
 * {@link survives} simulates this. {@link staysRedundant} runs the simulation only if simple sums are
 * inconclusive: if there are at least as many free slots of the largest size as instances to restart, every
 * order of placement succeeds, whatever the scores are.
 */

import { currentScore, enter, leave, openScore, type RunningScore } from '../model/score.ts';
import {
  addPrimary,
  addSecondary,
  addSized,
  commonLocations,
  diskLeft,
  FITS,
  FREE_DISK,
  lift,
  mark,
  mayMigrate,
  place,
  primaryFailure,
  removePrimary,
  removeSecondary,
  STRIDE,
  secondaryFailure,
  type Table,
  unallocatedMemory,
  undoTo,
} from '../model/table.ts';
import { lackedDevices } from '../rules/rule-devices.ts';
import { lacks, mayRestart } from '../rules/table-rules.ts';
import { lossesOf, one_node } from './loss.ts';
import { certainlyFits, replicasHaveSpace, takersOf, takes } from './loss-capacity.ts';
import { addPoolLoad, leastOverSpaces, type PoolLoad } from './pool-loads.ts';
import type { Loss, Redundancy } from './redundancy-model.ts';
import {
  allowedOn,
  moveIn,
  moveOutNewest,
  RECREATED,
  type Resident,
  type Residents,
  STARTS_ANYWHERE,
  TAKES_OVER,
} from './residents.ts';

export interface RedundancyOptions {
  /** If true, the failure of nodes that are already offline is not checked. */
  readonly skip_offline?: boolean;
  /**
   * If true, offline or drained nodes do not take over instances. Ganeti's placement tools (the htools) allow
   * that.
   */
  readonly only_online?: boolean;
  /**
   * If true, a re-created instance is placed by the score of its own group, so that other groups have no
   * effect. The htools use the score of all nodes.
   */
  readonly by_group?: boolean;
  /** The indexes of the groups that are not checked. */
  readonly ignored_groups?: ReadonlySet<number>;
  /** The kind of failure to check. By default, it is the failure of one node. */
  readonly loss?: Loss;
  /** True if the caller has already verified that the checked nodes are redundant in their current state. */
  readonly known_safe?: boolean;
}

export function openRedundancy(
  table: Table,
  residents: Residents,
  nodes: readonly number[],
  options: RedundancyOptions = {},
): Redundancy {
  const group_nodes: number[][] = table.cluster.groups.map(() => []);
  for (const node of nodes) group_nodes[groupOf(table, node)]!.push(node);
  return {
    table,
    residents,
    nodes,
    judged: nodes.filter(
      (node) =>
        !(options.skip_offline === true && table.offline[node] === 1) &&
        !(options.ignored_groups?.has(groupOf(table, node)) ?? false),
    ),
    group_nodes,
    any_exclusive: nodes.some((node) => table.exclusive[node] === 1),
    only_online: options.only_online === true,
    by_group: options.by_group === true,
    loss: options.loss ?? one_node,
    known_safe: options.known_safe === true,
  };
}

function groupOf(table: Table, node: number): number {
  return table.cluster.nodes[node]!.group;
}

export const isOneNode = (loss: Loss): boolean => 'nodes' in loss && loss.nodes === 1;

export function isRedundant(redundancy: Redundancy): boolean {
  return isOneNode(redundancy.loss)
    ? redundancy.judged.every((node) => bears(redundancy, [node]))
    : lossesOf(redundancy).every(({ nodes }) => bears(redundancy, nodes));
}

/**
 * A callback for each instance that fits nowhere. It gets the nodes that were tried, while the table is in
 * the state of that moment. It returns whether to continue with the other instances.
 */
export type FoundHomeless = (resident: Resident, targets: readonly number[]) => boolean;

/**
 * Returns whether all primary instances of a node could be restarted on other nodes. The table is left
 * unchanged.
 */
export function survives(redundancy: Redundancy, node: number): boolean {
  return playLoss(redundancy, [node], () => false);
}

/**
 * Like {@link survives}, for nodes that fail together. It runs the simulation only if the sums are
 * inconclusive.
 */
export function bears(redundancy: Redundancy, gone: readonly number[]): boolean {
  const [node = -1] = gone;
  return (
    // With placement rules, the quick check `certainlySurvives` is skipped, because only the sums of
    // `certainlyFits` take the rules into account.
    (gone.length === 1 && redundancy.table.rules === null && certainlySurvives(redundancy, node)) ||
    certainlyFits(redundancy, gone) ||
    playLoss(redundancy, gone, () => false)
  );
}

/**
 * Simulates restarting the primary instances of the failed nodes elsewhere, and returns whether all of them
 * fit. It stops early if `homeless` returns false. The table is left unchanged.
 *
 * An instance that loses both replicas counts only in the failure of a whole domain. Among arbitrary sets of
 * nodes, there is always one that holds both replicas of some instance.
 */
export function playLoss(redundancy: Redundancy, gone: readonly number[], homeless: FoundHomeless): boolean {
  const start = mark(redundancy.table);
  let all = true;
  const onHomeless: FoundHomeless = (resident, targets) => {
    all = false;
    return homeless(resident, targets);
  };
  const { on } = redundancy.residents;
  for (const node of gone) liftHomeless(redundancy, on[node]!);
  const played =
    gone.every((node) => takeOvers(redundancy, node, gone, on[node]!, onHomeless)) &&
    gone.every((node) => restarts(redundancy, node, gone, on[node]!, onHomeless)) &&
    gone.every((node) => recreations(redundancy, node, gone, on[node]!, onHomeless));
  undoTo(redundancy.table, start);
  return played && all;
}

/** Fails the node's mirrored instances over to their secondaries. */
function takeOvers(
  { table, loss }: Redundancy,
  node: number,
  gone: readonly number[],
  here: readonly Resident[],
  homeless: FoundHomeless,
): boolean {
  for (const resident of here) {
    const { demand, rescue, secondary, index } = resident;
    if (rescue !== TAKES_OVER) continue;
    const refused = (): boolean => !homeless(resident, [secondary]);
    if (gone.includes(secondary)) {
      if ('level' in loss && !homeless(resident, [])) return false;
      continue;
    }
    const lacks_devices = table.rules !== null && lackedDevices(table.rules.rules, index, secondary) > 0;
    if (lacks_devices || !mayMigrate(table, node, secondary)) {
      if (refused()) return false;
      continue;
    }
    const common = commonLocations(table, node, secondary);
    removePrimary(table, node, demand, common);
    removeSecondary(table, secondary, demand, node);
    if (primaryFailure(table, secondary, demand, true) !== FITS) {
      if (refused()) return false;
      continue;
    }
    addPrimary(table, secondary, demand, common);
    const offline = table.offline[node] === 1;
    if (secondaryFailure(table, node, demand, secondary, true, offline) === FITS) {
      addSecondary(table, node, demand, secondary);
      if (table.rules !== null && index >= 0) place(table, index, secondary, node);
    } else if (refused()) {
      return false;
    }
  }
  return true;
}

/**
 * Removes the instances that need a new node from the placement rules, so that their old positions do not
 * block other instances.
 */
export function liftHomeless({ table }: Redundancy, here: readonly Resident[]): void {
  if (table.rules === null) return;
  for (const { rescue, index } of here) if (rescue !== TAKES_OVER && index >= 0) lift(table, index);
}

/**
 * Returns the targets that the instance's rules allow, and on which no health check has found an obstacle to
 * running it. If there is none, the problem is not a lack of capacity.
 */
export function allowedTargets(
  { rules, cluster }: Table,
  targets: readonly number[],
  node: number,
  { index, instance: { obstacles } }: Resident,
): readonly number[] {
  const able = obstacles ? targets.filter((target) => !obstacles[cluster.nodes[target]!.uuid]) : targets;
  if (rules === null || index < 0) return able;
  return able.filter((target) => mayRestart(rules, index, node, target));
}

/**
 * Restarts the node's instances that can start on any node, the newest first. Each goes where it gives the
 * group the lowest score.
 */
function restarts(
  redundancy: Redundancy,
  node: number,
  gone: readonly number[],
  here: readonly Resident[],
  homeless: FoundHomeless,
): boolean {
  if (!here.some(({ rescue }) => rescue === STARTS_ANYWHERE)) return true;
  const { table, group_nodes } = redundancy;
  const group = group_nodes[groupOf(table, node)]!;
  const score = openScore(table, group);
  const targets = takersOf(redundancy, node, gone).filter((other) => mayMigrate(table, node, other));
  for (let at = here.length - 1; at >= 0; at--) {
    const resident = here[at]!;
    const { demand, rescue } = resident;
    if (rescue !== STARTS_ANYWHERE) continue;
    leave(score, table, node);
    removePrimary(table, node, demand, 0);
    enter(score, table, node);
    const allowed = allowedTargets(table, targets, node, resident);
    if (allowed.length === 0 && targets.length > 0) continue;
    if (!startOnBest(table, score, allowed, resident) && !homeless(resident, allowed)) return false;
  }
  return true;
}

/**
 * Re-creates the node's instances whose disks are lost with it, the largest first. The originals stay counted
 * on the failed node.
 */
function recreations(
  redundancy: Redundancy,
  node: number,
  gone: readonly number[],
  here: readonly Resident[],
  homeless: FoundHomeless,
): boolean {
  const recreated = here
    .filter(({ rescue }) => rescue === RECREATED)
    .reverse()
    .sort((a, b) => b.demand.memory - a.demand.memory);
  if (recreated.length === 0) return true;
  const { table, nodes, group_nodes, by_group } = redundancy;
  const score = openScore(table, by_group ? group_nodes[groupOf(table, node)]! : nodes);
  const others = takersOf(redundancy, node, gone);
  for (const resident of recreated) {
    const targets = others.filter((other) => allowedOn(table, other, resident.instance));
    const allowed = allowedTargets(table, targets, node, resident);
    if (allowed.length === 0 && targets.length > 0) continue;
    if (!startOnBest(table, score, allowed, resident) && !homeless(resident, allowed)) return false;
  }
  return true;
}

/**
 * Starts the instance on the target that gives the lowest score, and on the last one in a tie. Returns false
 * if it fits on none.
 */
function startOnBest(
  table: Table,
  score: RunningScore,
  targets: readonly number[],
  { demand, index, instance }: Resident,
): boolean {
  let best = -1;
  let least = Number.POSITIVE_INFINITY;
  for (const target of targets) {
    if (primaryFailure(table, target, demand, true) !== FITS) continue;
    if (table.rules !== null && lacks(table.rules, index, instance, target) !== null) continue;
    const start = mark(table);
    leave(score, table, target);
    addPrimary(table, target, demand, 0);
    enter(score, table, target);
    const value = currentScore(score);
    leave(score, table, target);
    undoTo(table, start);
    enter(score, table, target);
    // The score is NaN if a node has none of some resource. In that case, the first target is used.
    if (best === -1 || value <= least) {
      best = target;
      least = value;
    }
  }
  if (best === -1) return false;
  leave(score, table, best);
  addPrimary(table, best, demand, 0);
  enter(score, table, best);
  updateRules(table, index, instance, best, -1);
  return true;
}

function updateRules(
  table: Table,
  index: number,
  instance: Resident['instance'],
  primary: number,
  secondary: number,
): void {
  if (table.rules === null) return;
  if (index >= 0) place(table, index, primary, secondary);
  else addSized(table, primary, instance);
}

/**
 * A summary of the instances of a node that need a new node if it fails, because they cannot fail over to a
 * secondary.
 */
interface Homeless {
  readonly count: number;
  readonly memory: number;
  /** The largest disk space that one without pools needs on its new node, or -1 if none needs any. */
  readonly disk: number;
  readonly pools: readonly PoolLoad[];
  /** True if the group's instance policy forbids re-creating one of them. */
  readonly refused: boolean;
  /** True if migration tags restrict the targets of the instances that can start on any node. */
  readonly bound: boolean;
  /**
   * True if Skein's placement rules or obstacles apply, so that counting free slots cannot prove that all
   * instances fit.
   */
  readonly ruled: boolean;
}

function homelessOf(redundancy: Redundancy, node: number, extra: Resident | null): Homeless {
  const { table, residents, group_nodes } = redundancy;
  let count = 0;
  let memory = 0;
  let disk = -1;
  const pools: PoolLoad[] = [];
  let refused = false;
  let bound = false;
  let ruled = false;
  const add = (resident: Resident): void => {
    const { rescue, demand } = resident;
    if (rescue === TAKES_OVER) return;
    count += 1;
    ruled ||= isRuled(table, resident);
    if (demand.uses_memory) memory = Math.max(memory, demand.memory);
    if (demand.pools !== null) addPoolLoad(pools, table.pools, demand.pools);
    if (rescue === STARTS_ANYWHERE) {
      bound ||= table.tags.migration !== null;
      return;
    }
    if (demand.local && demand.pools === null) disk = Math.max(disk, demand.disk);
    const other = group_nodes[groupOf(table, node)]!.find((one) => one !== node);
    refused ||= other === undefined || !allowedOn(table, other, resident.instance);
  };
  for (const resident of residents.on[node]!) add(resident);
  if (extra !== null) add(extra);
  return { count, memory, disk, pools, refused, bound, ruled };
}

function isRuled({ rules }: Table, { index, instance }: Resident): boolean {
  if (instance.obstacles !== undefined) return true;
  if (rules === null) return false;
  return rules.rules.capacity.any || (index >= 0 && rules.rules.asks[index] === 1);
}

/**
 * Returns how many instances of the largest size fit on `node`, after it has taken over the instances for
 * which it is the secondary.
 */
function placesOn(
  table: Table,
  homeless: Homeless,
  dead: number,
  node: number,
  unallocated: number,
  taken_disk: number,
): number {
  if (homeless.bound && !mayMigrate(table, dead, node)) return 0;
  const by_pools = leastOverSpaces(table.pools, homeless.pools, node, taken_disk, places);
  const most = Math.min(places(unallocated, homeless.memory), by_pools);
  if (homeless.disk < 0) return most;
  return Math.min(most, places(table.state[node * STRIDE + FREE_DISK]! - taken_disk, homeless.disk));
}

/**
 * Returns how many instances of a size fit while leaving some capacity free. For a size of 0, it returns a
 * very large number.
 */
function places(free: number, size: number): number {
  if (free <= 0) return 0;
  return size === 0 ? 1e9 : Math.ceil(free / size) - 1;
}

/**
 * Returns true if the sums prove that the cluster survives the node's failure. False is inconclusive, and
 * {@link survives} must decide.
 */
function certainlySurvives(redundancy: Redundancy, node: number): boolean {
  const { table, residents, any_exclusive } = redundancy;
  if (any_exclusive) return false;
  if (!copiesSurvive(table, residents, node)) return false;
  const homeless = homelessOf(redundancy, node, null);
  if (homeless.count === 0) return true;
  if (homeless.refused || homeless.ruled) return false;
  let count = 0;
  for (const other of redundancy.group_nodes[groupOf(table, node)]!) {
    if (!takes(redundancy, other, [node])) continue;
    count += placesNow(table, residents, homeless, node, other);
    if (count >= homeless.count) return true;
  }
  return false;
}

function placesNow(
  table: Table,
  residents: Residents,
  homeless: Homeless,
  dead: number,
  node: number,
): number {
  const needed = residents.take_over_memory[dead * table.node_count + node]!;
  const unallocated = unallocatedMemory(table, node) - needed;
  return placesOn(table, homeless, dead, node, unallocated, 0);
}

/**
 * Returns whether all mirrored instances of the node can start on their secondaries. It is valid only without
 * exclusive storage.
 */
function copiesSurvive(table: Table, residents: Residents, node: number): boolean {
  const row = node * table.node_count;
  for (const resident of residents.on[node]!) {
    const { rescue, secondary } = resident;
    if (rescue !== TAKES_OVER) continue;
    if (unallocatedMemory(table, secondary) - residents.take_over_memory[row + secondary]! <= 0) return false;
    if (!replicasHaveSpace(table, node, resident) || !mayMigrate(table, node, secondary)) return false;
  }
  return true;
}

/** The precomputed N+1 figures of the checked nodes, before a new instance is added. */
export interface Outlook {
  readonly redundancy: Redundancy;
  /** True if the cluster is already not redundant, so that it cannot be with one more instance either. */
  readonly hopeless: boolean;
  /**
   * For each node, the most memory that it must take over if one checked node fails. It is -1 if the node
   * holds no secondary replicas for them.
   */
  readonly most_taken_over: Float64Array;
  /**
   * The checked nodes with instances that would need a new node, and a number of free slots that the other
   * nodes have at least for them.
   */
  readonly homeless: readonly (Homeless & { readonly node: number; readonly places: number })[];
}

export function openOutlook(redundancy: Redundancy): Outlook {
  const { table, residents, judged } = redundancy;
  const { node_count } = table;
  const most_taken_over = new Float64Array(node_count).fill(-1);
  for (const node of judged) {
    for (let other = 0; other < node_count; other++) {
      const at = node * node_count + other;
      if (residents.take_overs[at]! === 0) continue;
      most_taken_over[other] = Math.max(most_taken_over[other]!, residents.take_over_memory[at]!);
    }
  }
  const homeless = judged.flatMap((node) => {
    const own = homelessOf(redundancy, node, null);
    if (own.count === 0) return [];
    let sum = 0;
    let most = 0;
    for (const other of redundancy.group_nodes[groupOf(table, node)]!) {
      if (!takes(redundancy, other, [node])) continue;
      const slots = placesNow(table, residents, own, node, other);
      sum += slots;
      most = Math.max(most, slots);
      // A new instance takes slots from only two nodes, so counting further would rarely prove more.
      if (sum >= 2 * (own.count + most)) break;
    }
    return [{ ...own, node, places: sum }];
  });
  return {
    redundancy,
    hopeless: !redundancy.known_safe && !isRedundant(redundancy),
    most_taken_over,
    homeless,
  };
}

/**
 * Returns whether the cluster is still redundant with `added` on `primary`, and its replica on its secondary.
 * The table is left unchanged.
 */
export function staysRedundant(outlook: Outlook, added: Resident, primary: number): boolean {
  const { redundancy, hopeless } = outlook;
  if (hopeless) return false;
  if (added.demand.forthcoming) return true;
  if (redundancy.any_exclusive || !isOneNode(redundancy.loss) || added.instance.devices !== undefined)
    return playedThrough(outlook, added, primary, redundancy.judged);
  if (!copiesStaySafe(outlook, added, primary)) return false;
  const doubtful = doubtfulNodes(outlook, added, primary);
  return doubtful.length === 0 || playedThrough(outlook, added, primary, doubtful);
}

function copiesStaySafe(outlook: Outlook, added: Resident, primary: number): boolean {
  const { table, residents, judged } = outlook.redundancy;
  const { demand, secondary } = added;
  const memory = demand.uses_memory ? demand.memory : 0;
  if (outlook.most_taken_over[primary]! >= 0) {
    if (unallocatedMemory(table, primary) - memory - outlook.most_taken_over[primary]! <= 0) return false;
    if (demand.local && diskLeft(table, primary, demand, false) <= 0) return false;
  }
  if (added.rescue !== TAKES_OVER || !judged.includes(primary)) return true;
  if (!mayMigrate(table, primary, secondary)) return false;
  const needed = residents.take_over_memory[primary * table.node_count + secondary]! + memory;
  return (
    unallocatedMemory(table, secondary) - needed > 0 &&
    diskLeft(table, secondary, demand, false) > 0 &&
    diskLeft(table, primary, demand, false) > 0
  );
}

/** Returns the nodes for which the sums cannot prove that the cluster still survives their failure. */
function doubtfulNodes(outlook: Outlook, added: Resident, primary: number): readonly number[] {
  const { table, residents, judged } = outlook.redundancy;
  const { demand, secondary } = added;
  const group = groupOf(table, primary);
  const memory = demand.uses_memory ? demand.memory : 0;
  const disk = demand.local ? demand.disk : 0;
  const doubtful: number[] = [];
  const placesAfter = (homeless: Homeless, dead: number, node: number): number => {
    const taken_over =
      residents.take_over_memory[dead * table.node_count + node]! +
      (dead === primary && node === secondary ? memory : 0);
    const unallocated = unallocatedMemory(table, node) - taken_over - (node === primary ? memory : 0);
    const taken_disk = node === primary || node === secondary ? disk : 0;
    return placesOn(table, homeless, dead, node, unallocated, taken_disk);
  };
  for (const homeless of outlook.homeless) {
    const { node } = homeless;
    if (node === primary || groupOf(table, node) !== group) continue;
    let left = homeless.places;
    left += placesAfter(homeless, node, primary) - placesNow(table, residents, homeless, node, primary);
    if (secondary >= 0 && secondary !== node && groupOf(table, secondary) === group) {
      left += placesAfter(homeless, node, secondary) - placesNow(table, residents, homeless, node, secondary);
    }
    if (homeless.refused || homeless.ruled || left < homeless.count) doubtful.push(node);
  }
  if (judged.includes(primary)) {
    const own = homelessOf(outlook.redundancy, primary, added);
    let sum = 0;
    if (own.count > 0) {
      for (const other of takersOf(outlook.redundancy, primary, [primary]))
        sum += placesAfter(own, primary, other);
    }
    if (own.refused || own.ruled || sum < own.count) doubtful.push(primary);
  }
  return doubtful;
}

function playedThrough(
  outlook: Outlook,
  added: Resident,
  primary: number,
  nodes: readonly number[],
): boolean {
  const { redundancy } = outlook;
  const { table, residents } = redundancy;
  const start = mark(table);
  addPrimary(table, primary, added.demand, commonLocations(table, primary, added.secondary));
  if (added.secondary >= 0) addSecondary(table, added.secondary, added.demand, primary);
  updateRules(table, added.index, added.instance, primary, added.secondary);
  moveIn(residents, primary, added);
  const survived = isOneNode(redundancy.loss)
    ? nodes.every((node) => bears(redundancy, [node]))
    : isRedundant(redundancy);
  moveOutNewest(residents, primary, added);
  undoTo(table, start);
  return survived;
}
