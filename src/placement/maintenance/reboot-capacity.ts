/**
 * Forms groups of nodes that can reboot together, limited by the capacity that other nodes have for their
 * instances. The capacity is tested by simulating the moves.
 */
import {
  clearNonRedundant,
  clearSecondaries,
  migrateOff,
  openTrial,
  type Targets,
  type Trial,
  undo,
} from '../allocate/evacuation.ts';
import type { Table } from '../model/table.ts';
import type { PlacementRules } from '../rules/rules.ts';
import type { Graph } from './graph-colour.ts';

/** The options that say what must leave a node before it is rebooted. */
export interface ClearingOptions {
  /** Whether secondary replicas must leave too. */
  readonly full_evacuation: boolean;
  /**
   * What to do with instances that have no secondary: `move` them to other nodes, `skip` their nodes, or
   * `ignore` them.
   */
  readonly non_redundant: 'move' | 'skip' | 'ignore';
  /** Skein's placement rules, or null if there are none. */
  readonly rules: PlacementRules | null;
}

/**
 * The nodes that an instance uses while a group reboots. A mere swap of primary and secondary is not recorded
 * as a move.
 */
export interface EvacuationMove {
  readonly instance: number;
  readonly primary: number;
  /** The secondary node, or -1 if there is none. */
  readonly secondary: number;
}

export interface RebootGroup {
  /** The node indexes in ascending order, except that the master comes last. */
  readonly nodes: readonly number[];
  readonly moves: readonly EvacuationMove[];
}

export type RebootFailure =
  /** No node is selected. */
  | 'no-nodes'
  /** The other nodes lack the capacity for the instances without a secondary. */
  | 'non-redundant'
  /** Some instances do not fit on their secondary nodes. */
  | 'migrate'
  /** The other nodes lack the capacity for the secondary replicas. */
  | 'secondaries';

export type FoundGroups = { readonly groups: readonly RebootGroup[] } | { readonly failure: RebootFailure };

export interface Clearing {
  readonly trial: Trial;
  readonly options: ClearingOptions;
  /** The online nodes of each node group. */
  readonly targets: readonly (readonly number[])[];
}

export function openClearing(table: Table, options: ClearingOptions): Clearing {
  return { trial: openTrial(table, options.rules), options, targets: onlineByGroup(table) };
}

function onlineByGroup(table: Table): readonly (readonly number[])[] {
  const { groups, nodes } = table.cluster;
  const online: number[][] = groups.map(() => []);
  nodes.forEach(({ group }, at) => {
    if (table.offline[at] === 0) online[group]!.push(at);
  });
  return online;
}

type Clear = (trial: Trial, node: number, targets: Targets) => boolean;

/**
 * Empties as many of the nodes as can be empty at the same time, trying them in order.
 * @returns The emptied nodes. Their moves remain applied in the trial.
 */
function clearGreedily(
  { trial, targets }: Clearing,
  nodes: readonly number[],
  clear: Clear,
): readonly number[] {
  const away = new Uint8Array(trial.table.node_count);
  return nodes.filter((node) => {
    const group = trial.table.cluster.nodes[node]!.group;
    if (!clear(trial, node, { nodes: targets[group]!, away })) return false;
    away[node] = 1;
    return true;
  });
}

/**
 * Splits each colour class (a set of nodes that do not conflict with each other) into groups whose instances
 * fit on other nodes, as Ganeti's hroller does. It splits first for the instances without a secondary, and
 * then for the secondary replicas. If several kinds of failure occur, it reports the one that hroller would
 * find first.
 */
export function splitByRoom(clearing: Clearing, classes: readonly (readonly number[])[]): FoundGroups {
  const { trial, options } = clearing;
  const groups: RebootGroup[] = [];
  let failure: RebootFailure | null = null;
  const failed = (kind: RebootFailure): void => {
    if (failure === null || failure_order.indexOf(kind) < failure_order.indexOf(failure)) failure = kind;
  };
  const whole: Clear = () => true;
  for (const nodes of classes) {
    const redundant = options.non_redundant === 'move' ? clearNonRedundant : whole;
    split(clearing, nodes, redundant, 'non-redundant', failed, (part) => {
      if (!options.full_evacuation) {
        groups.push({ nodes: part, moves: movesOf(trial) });
      } else if (!part.every((node) => migrateOff(trial, node))) {
        failed('migrate');
      } else {
        split(clearing, part, clearSecondaries, 'secondaries', failed, (smaller) => {
          groups.push({ nodes: smaller, moves: movesOf(trial) });
        });
      }
    });
  }
  return failure === null ? { groups } : { failure };
}

const failure_order: readonly RebootFailure[] = ['no-nodes', 'non-redundant', 'migrate', 'secondaries'];

/**
 * Splits the nodes into parts that can be emptied together, and calls `each` for every part while it is
 * empty. The moves are undone after each call.
 */
function split(
  clearing: Clearing,
  nodes: readonly number[],
  clear: Clear,
  kind: RebootFailure,
  failed: (kind: RebootFailure) => void,
  each: (part: readonly number[]) => void,
): void {
  const before = clearing.trial.steps.length;
  let remaining = nodes;
  while (remaining.length > 0) {
    const part = clearGreedily(clearing, remaining, clear);
    if (part.length === 0) {
      failed(kind);
      return;
    }
    each(part);
    undo(clearing.trial, before);
    remaining = remaining.filter((node) => !part.includes(node));
  }
}

/** Builds one group after another, adding every node that still fits, in the given order. */
export function packGroups(clearing: Clearing, joined: Joined, order: readonly number[]): FoundGroups {
  const { trial, options } = clearing;
  const groups: RebootGroup[] = [];
  let remaining = order;
  while (remaining.length > 0) {
    let failure: RebootFailure = 'non-redundant';
    const members: number[] = [];
    clearGreedily(clearing, remaining, (_, node, targets) => {
      if (members.some((member) => joined(member, node))) return false;
      const before = trial.steps.length;
      const refused = clearWholly(trial, node, targets, options);
      if (refused === null) members.push(node);
      else {
        failure = refused;
        undo(trial, before);
      }
      return refused === null;
    });
    if (members.length === 0) return { failure };
    groups.push({ nodes: members.sort((a, b) => a - b), moves: movesOf(trial) });
    undo(trial, 0);
    remaining = remaining.filter((node) => !members.includes(node));
  }
  return { groups };
}

function clearWholly(
  trial: Trial,
  node: number,
  targets: Targets,
  options: ClearingOptions,
): RebootFailure | null {
  if (options.non_redundant === 'move' && !clearNonRedundant(trial, node, targets)) return 'non-redundant';
  if (!options.full_evacuation) return null;
  if (!migrateOff(trial, node)) return 'migrate';
  return clearSecondaries(trial, node, targets) ? null : 'secondaries';
}

/** Returns whether two nodes must not be down at the same time. */
export type Joined = (a: number, b: number) => boolean;

export function adjacency({ size, start, neighbours }: Graph, first: number): Joined {
  const joined = new Uint8Array(size * size);
  for (let v = 0; v < size; v++)
    for (let at = start[v]!; at < start[v + 1]!; at++) joined[v * size + neighbours[at]!] = 1;
  return (a, b) => joined[(a - first) * size + b - first] === 1;
}

/**
 * Returns the instances that the trial has moved, except those whose nodes only swapped roles. If a group was
 * split because its secondaries did not fit, this includes the moves off the other nodes of the original
 * group. They are needed because the capacity that they freed may now be in use.
 */
function movesOf({ table }: Trial): readonly EvacuationMove[] {
  const moves: EvacuationMove[] = [];
  table.cluster.instances.forEach((was, instance) => {
    const [primary, secondary] = [table.primary[instance]!, table.secondary[instance]!];
    if (primary === was.primary && secondary === was.secondary) return;
    if (primary === was.secondary && secondary === was.primary) return;
    moves.push({ instance, primary, secondary });
  });
  return moves;
}
