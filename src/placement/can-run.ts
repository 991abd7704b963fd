/**
 * Decides whether a given node can run a given guest now. Starts, moves, evacuations, predictions and the
 * repair planner all ask here, and differ only in the checks that they insist on. The host checks again when
 * it acts.
 */

import type { Wanted } from './allocate/allocate.ts';
import { whyNoClaim } from './model/claims.ts';
import { obstacleOn, obstacleText } from './model/obstacles.ts';
import { whyNoCores } from './model/pinned-cpus.ts';
import { whyNoPool } from './model/pool-shortage.ts';
import type { Table } from './model/table.ts';
import type { Refusal, RefusedFor } from './placement-ask.ts';
import { memoryRefusal } from './placement-refusals.ts';
import { whyNoDevice } from './rules/rule-devices.ts';
import { ruleFailures } from './rules/rule-failures.ts';

/** `second` is the node of the guest's other replica, or -1. */
type Check = (table: Table, guest: Wanted, node: number, second: number) => Refusal | null;

const refusal = (code: RefusedFor, text: string | null | undefined): Refusal | null =>
  text ? { code, text } : null;

const probed =
  (prevents_start: boolean): Check =>
  ({ cluster }, { instance }, node) => {
    const obstacle = instance.obstacles?.[cluster.nodes[node]!.uuid];
    return obstacle?.prevents_start === prevents_start ? refusal('obstacle', obstacleText(obstacle)) : null;
  };

const checks = {
  probes: probed(true),
  networks: probed(false),
  devices: (table, { index }, node) => refusal('obstacle', whyNoClaim(table, index, node)),
  device_pools: ({ rules }, { index }, node) => refusal('obstacle', whyNoDevice(rules?.rules, index, node)),
  cores: (table, { instance }, node) => refusal('cpu', whyNoCores(table, instance, node)),
  storage: (table, { demand }, node) => refusal('disk', whyNoPool(table, node, demand)),
  rules: ({ rules }, { index }, node, second) =>
    refusal('rules', rules && ruleFailures(rules.rules, index, node, second)[0]?.text),
  memory: (table, guest, node) => memoryRefusal(table, node, guest),
} satisfies Record<string, Check>;

export type RunCheck = keyof typeof checks;

export const all_run_checks = Object.keys(checks) as readonly RunCheck[];
/** If one of these fails, the guest would not start, however much capacity the node has. */
export const start_run_checks: readonly RunCheck[] = ['probes', 'devices', 'device_pools', 'cores'];

export const guestAt = (table: Table, index: number): Wanted => ({
  index,
  instance: table.cluster.instances[index]!,
  demand: table.demands[index]!,
});

/** Returns the first refusal of the given checks, or null if the node passes them all. */
export function whyCannotRun(
  table: Table,
  guest: Wanted,
  node: number,
  wanted: readonly RunCheck[],
  second = -1,
): Refusal | null {
  for (const name of wanted) {
    const found = checks[name](table, guest, node, second);
    if (found !== null) return found;
  }
  return null;
}

/**
 * Returns the sets of nodes that a move avoids if it has an alternative. `with_problem` includes
 * `with_obstacle`, which includes `unable`. The smaller the set, the worse the problem.
 */
export function troubledNodes(
  table: Table,
  instance: number,
): Readonly<Record<'with_problem' | 'with_obstacle' | 'unable', ReadonlySet<number>>> {
  const { cluster } = table;
  const guest = guestAt(table, instance);
  const where = (test: (node: number) => unknown) => new Set([...cluster.nodes.keys()].filter(test));
  const unable = where((node) => whyCannotRun(table, guest, node, start_run_checks));
  const with_obstacle = where((node) => unable.has(node) || obstacleOn(cluster, instance, node));
  const with_problem = where((node) => with_obstacle.has(node) || cluster.nodes[node]!.has_problem);
  return { with_problem, with_obstacle, unable };
}
