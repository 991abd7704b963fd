/**
 * Counts the devices that the instances of each node take from device pools. A shortage concerns only the
 * instances that need that pool, so a node whose GPU has failed still takes other guests.
 */
import { counted } from '../../text/quantities.ts';
import type { DeviceNeed, PlacementCluster } from '../model/cluster.ts';

/** The part of the placement rules that this module needs. */
export interface DeviceRules {
  readonly model: { readonly cluster: PlacementCluster };
  readonly primary: Int32Array;
  /** For each pool that an instance needs, how many devices the instances of each node take. */
  readonly devices: ReadonlyMap<string, Int32Array>;
}

const none: readonly DeviceNeed[] = [];

function needsOf({ model }: DeviceRules, instance: number): readonly DeviceNeed[] {
  return model.cluster.instances[instance]?.devices ?? none;
}

const presentOn = ({ model }: DeviceRules, pool: string, node: number): number =>
  model.cluster.nodes[node]!.devices?.find((each) => each.pool === pool)?.count ?? 0;

export function deviceTable({ nodes, instances }: PlacementCluster): DeviceRules['devices'] {
  const needs = instances.flatMap(({ devices }) => devices ?? none);
  return new Map(needs.map(({ pool }) => [pool, new Int32Array(nodes.length)]));
}

export const copyDevices = (devices: DeviceRules['devices']): DeviceRules['devices'] =>
  new Map([...devices].map(([pool, taken]) => [pool, taken.slice()]));

export function takeDevices(rules: DeviceRules, instance: number, node: number, by: 1 | -1): void {
  for (const { pool, count } of needsOf(rules, instance)) rules.devices.get(pool)![node]! += by * count;
}

/** Returns how many devices of the pool the node's other instances leave. */
function freeFor(rules: DeviceRules, instance: number, { pool, count }: DeviceNeed, node: number): number {
  const taken = rules.devices.get(pool)![node]! - (rules.primary[instance] === node ? count : 0);
  return Math.max(0, presentOn(rules, pool, node) - taken);
}

const isTiedElsewhere = ({ model }: DeviceRules, { tied_to }: DeviceNeed, node: number): boolean =>
  tied_to !== undefined && tied_to !== model.cluster.nodes[node]!.uuid;

/** Returns how many devices the instance would lack on the node. */
export function lackedDevices(rules: DeviceRules, instance: number, node: number): number {
  let lacked = 0;
  for (const need of needsOf(rules, instance))
    lacked +=
      Math.max(0, need.count - freeFor(rules, instance, need, node)) +
      Number(isTiedElsewhere(rules, need, node));
  return lacked;
}

/** Returns how many devices all nodes together lack. */
export function allLackedDevices(rules: DeviceRules): number {
  let lacked = 0;
  for (const [pool, taken] of rules.devices)
    for (const [node, count] of taken.entries()) lacked += Math.max(0, count - presentOn(rules, pool, node));
  for (const [instance, node] of rules.devices.size > 0 ? rules.primary.entries() : [])
    for (const need of node < 0 ? none : needsOf(rules, instance))
      lacked += Number(isTiedElsewhere(rules, need, node));
  return lacked;
}

/** Whether the node could not run the instance even if all of its devices were free. */
export function lacksPool(rules: DeviceRules, instance: number, node: number): boolean {
  return needsOf(rules, instance).some(
    (need) => need.tied_to === undefined && presentOn(rules, need.pool, node) < need.count,
  );
}

/** Returns a message for each pool of which the instance would lack devices on the node. */
export function deviceFailures(
  rules: DeviceRules,
  instance: number,
  node: number,
): readonly { readonly rule: string; readonly why: string }[] {
  return needsOf(rules, instance).flatMap((need) => {
    const rule = `device pool ${need.pool}`;
    if (isTiedElsewhere(rules, need, node)) return { rule, why: 'it is tied to a device of its own node' };
    const [present, free] = [presentOn(rules, need.pool, node), freeFor(rules, instance, need, node)];
    if (free >= need.count) return [];
    const there = present === 0 ? 'none that works' : `${free} free of ${present}`;
    return { rule, why: `it needs ${counted(need.count, 'device')}, and the node has ${there}` };
  });
}

/** Returns why the instance would lack devices on the node, worded to follow the node's name, or null. */
export function whyNoDevice(rules: DeviceRules | undefined, instance: number, node: number): string | null {
  const [first] = rules ? deviceFailures(rules, instance, node) : [];
  return first === undefined ? null : `cannot give it a device from ${first.rule} (${first.why})`;
}
