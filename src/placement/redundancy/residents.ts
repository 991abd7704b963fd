/**
 * Tracks the primary instances ("residents") of each node, and how each is recovered if that node fails.
 * Callers keep it in step with a {@link Table}, the working model of the cluster. Forthcoming instances are
 * not included, because they are only reservations and have no guest to restart.
 */
import { type DiskTemplate, mirrorKind, type PlacementInstance, startsAnywhere } from '../model/cluster.ts';
import { instanceBreach, policyAt } from '../model/policy.ts';
import type { Demand, Table } from '../model/table.ts';

/** The instance fails over to its secondary replica. */
export const TAKES_OVER = 0;
/** The instance can be started on any node of its group. */
export const STARTS_ANYWHERE = 1;
/** The instance must be re-created on another node of its group. */
export const RECREATED = 2;

function rescueOf(template: DiskTemplate): 0 | 1 | 2 {
  if (mirrorKind[template] === 'internal') return TAKES_OVER;
  return startsAnywhere(template) ? STARTS_ANYWHERE : RECREATED;
}

export interface Resident {
  readonly demand: Demand;
  readonly rescue: 0 | 1 | 2;
  /** The index of the secondary node, or -1 if there is none. */
  readonly secondary: number;
  readonly instance: PlacementInstance;
  /** The instance's index in the placement rules, or -1 for a hypothetical instance that is only a size. */
  readonly index: number;
}

export interface Residents {
  /** The residents of each node, in the order in which they were added. */
  readonly on: readonly Resident[][];
  /**
   * At index `primary × nodes + secondary`: the number of instances that fail over to that secondary, and the
   * memory that they need.
   */
  readonly take_overs: Int32Array;
  readonly take_over_memory: Float64Array;
}

/**
 * Builds the residents from the cluster's existing instances, on the nodes that the table has for them now.
 */
export function readResidents(table: Table): Residents {
  const { node_count, cluster } = table;
  const residents: Residents = {
    on: Array.from({ length: node_count }, () => []),
    take_overs: new Int32Array(node_count * node_count),
    take_over_memory: new Float64Array(node_count * node_count),
  };
  for (const [at, instance] of cluster.instances.entries()) {
    const demand = table.demands[at]!;
    const primary = table.primary[at]!;
    moveIn(residents, primary, residentOf(instance, demand, table.secondary[at]!, at));
  }
  return residents;
}

/** A cache. In repeated requests about a live cluster, most instances are unchanged and on the same nodes. */
const known_residents = new WeakMap<PlacementInstance, Resident>();

export function residentOf(
  instance: PlacementInstance,
  demand: Demand,
  secondary: number,
  index: number,
): Resident {
  const known = known_residents.get(instance);
  if (known?.demand === demand && known.secondary === secondary && known.index === index) return known;
  const own = rescueOf(instance.template);
  const rescue = own === TAKES_OVER && secondary < 0 ? RECREATED : own;
  const resident: Resident = { demand, rescue, secondary, instance, index };
  known_residents.set(instance, resident);
  return resident;
}

/**
 * Spare devices are expensive, so none are kept for an instance that is stopped or has no `auto_balance`. One
 * that is tied to its devices runs nowhere else.
 */
function needsReserve({ demand, instance: { devices, auto_balance } }: Resident): boolean {
  if (demand.forthcoming || devices === undefined) return !demand.forthcoming;
  return demand.uses_memory && auto_balance && devices.every(({ tied_to }) => tied_to === undefined);
}

/** Adds a primary instance to a node, unless it needs no reserve. */
export function moveIn(residents: Residents, primary: number, resident: Resident): void {
  if (!needsReserve(resident)) return;
  residents.on[primary]!.push(resident);
  countTakeOver(residents, primary, resident, 1);
}

/** Removes the most recently added resident of a node, which must be `resident`. */
export function moveOutNewest(residents: Residents, primary: number, resident: Resident): void {
  if (!needsReserve(resident)) return;
  residents.on[primary]!.pop();
  countTakeOver(residents, primary, resident, -1);
}

/** Removes an instance from a node. The instance is compared by object identity. */
export function moveOut(residents: Residents, primary: number, instance: PlacementInstance): void {
  const here = residents.on[primary]!;
  const at = here.findIndex((resident) => resident.instance === instance);
  if (at === -1) return;
  const [resident] = here.splice(at, 1);
  countTakeOver(residents, primary, resident!, -1);
}

function countTakeOver(residents: Residents, primary: number, resident: Resident, by: number): void {
  if (resident.rescue !== TAKES_OVER) return;
  const at = primary * residents.on.length + resident.secondary;
  residents.take_overs[at]! += by;
  if (resident.demand.uses_memory) residents.take_over_memory[at]! += by * resident.demand.memory;
}

/** Returns whether the instance policy allows the instance to be re-created on a node. */
export function allowedOn(table: Table, node: number, instance: PlacementInstance): boolean {
  return instanceBreach(instance, policyAt(table.cluster, node), table.exclusive[node] === 1) === null;
}
