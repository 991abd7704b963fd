/**
 * Plans a rolling maintenance as a list of steps, one reboot group after another. The plan says what happens
 * to each instance while its node reboots, how long each step takes, and how the rest of the cluster is
 * affected. It is self-contained plain data, which can be printed or executed step by step.
 *
 * An instance with a secondary replica or on shared storage moves to another node: by live migration if
 * possible, and otherwise by a short restart. An instance whose disks are only on its node is stopped, or
 * copied on request. Stopped instances stay where they are. Each step that falls back to a worse option gives
 * the reason.
 */

import { troubledNodes } from '../can-run.ts';
import { type DiskTemplate, mirrorKind } from '../model/cluster.ts';
import { withOtherCpu } from '../model/same-cpu.ts';
import type { Table } from '../model/table.ts';
import { copyRules, type PlacementRules } from '../rules/rules.ts';
import {
  bestNode,
  bestSecondary,
  furtherLoss,
  type MaintenanceModel,
  maintenanceModel,
  moveRefusal,
  type PredictedLoad,
  predictedLoad,
  putBack,
  type Refusal,
  relocate,
  setAway,
  swapRefusal,
  takeOff,
} from './maintenance-model.ts';
import type { RebootGroup } from './reboot-groups.ts';

export interface MaintenanceOptions {
  /** Templates whose instances can be moved while they run, if their hypervisor can do it. */
  readonly live_migration: ReadonlySet<DiskTemplate>;
  /** Whether to stop or to copy a running instance whose disks are only on its node. */
  readonly local_disks: 'stop' | 'copy';
  /** If true, nothing is moved, and the instances of a node are stopped while it reboots. */
  readonly offline?: boolean;
  /** If true, secondary replicas move too, so that no instance is without one while a node is down. */
  readonly full_evacuation: boolean;
  /** The assumed bandwidth between any two nodes, for copying memory and disks. */
  readonly bandwidth_mib_s: number;
  readonly reboot_s: number;
  /** The time from a node's return until it is confirmed to be healthy. */
  readonly check_s: number;
  /** The time to stop one instance, and the time to start one. */
  readonly stop_s: number;
  readonly start_s: number;
  readonly rules: PlacementRules | null;
}

/** A reference to an object, with its name for display and its UUID for executing the plan. */
export interface Named {
  readonly name: string;
  readonly uuid: string;
}

export type MaintenanceAction =
  /** `drain` stops new instances from being placed on the node, and `undrain` allows them again. */
  | { readonly kind: 'drain' | 'undrain'; readonly node: Named }
  /** The node is the leader, and hands leadership over to another node. */
  | { readonly kind: 'hand-over'; readonly node: Named }
  /**
   * `migrate` moves the instance while it runs. `failover` stops it and starts it on the target. `copy` also
   * copies its disks in between.
   */
  | {
      readonly kind: 'migrate' | 'failover' | 'copy';
      readonly instance: Named;
      readonly from: Named;
      readonly to: Named;
    }
  /** Re-creates the instance's secondary replica on another node. */
  | { readonly kind: 'replace-secondary'; readonly instance: Named; readonly from: Named; readonly to: Named }
  | { readonly kind: 'stop' | 'start'; readonly instance: Named; readonly node: Named }
  /** `check` confirms that the node is back and healthy. */
  | { readonly kind: 'reboot' | 'check'; readonly node: Named };

export interface MaintenanceStep {
  readonly action: MaintenanceAction;
  /** The amount of data that the step sends over the network. */
  readonly mib: number;
  readonly seconds: number;
  /** The downtime that the step causes for its instance. */
  readonly down_s: number;
  /** Why no better action was possible, or a warning about the step. Null if there is nothing to report. */
  readonly why: string | null;
  /** The predicted load of the cluster after the step. */
  readonly load: PredictedLoad;
}

export interface MaintenanceGroup {
  readonly nodes: readonly Named[];
  readonly steps: readonly MaintenanceStep[];
  /** The estimated duration. Nodes work in parallel, but each node does one step at a time. */
  readonly seconds: number;
  /**
   * Why the cluster could not survive another node failure while these nodes are down, or null if it could.
   */
  readonly risk: string | null;
}

export interface MaintenancePlan {
  readonly groups: readonly MaintenanceGroup[];
  readonly before: PredictedLoad;
  readonly mib: number;
  readonly seconds: number;
  /** The total downtime of all instances. */
  readonly down_s: number;
}

/**
 * Returns the steps for all reboot groups.
 * @param groups The sets of nodes that reboot together, in order. After each group, all instances return to
 * their original nodes.
 */
export function maintenancePlan(
  table: Table,
  groups: readonly RebootGroup[],
  options: MaintenanceOptions,
): MaintenancePlan {
  const rules = options.rules === null ? null : copyRules(options.rules);
  const planned: MaintenanceGroup[] = groups.map((group) => {
    const best = planGroup(maintenanceModel(table, rules), group, options, null);
    if (best.stranded === 0 || group.moves.length === 0) return best.group;
    // Some instances did not fit when placed one at a time. Try the moves that were found when the group was
    // formed.
    const by_moves = planGroup(maintenanceModel(table, rules), group, options, group.moves);
    return by_moves.stranded < best.stranded ? by_moves.group : best.group;
  });
  const all = planned.flatMap(({ steps }) => steps);
  return {
    groups: planned,
    before: predictedLoad(maintenanceModel(table, rules)),
    mib: all.reduce((sum, { mib }) => sum + mib, 0),
    seconds: planned.reduce((sum, { seconds }) => sum + seconds, 0),
    down_s: all.reduce((sum, { down_s }) => sum + down_s, 0),
  };
}

/** The working state while the steps of one group are planned. */
interface GroupDraft {
  readonly model: MaintenanceModel;
  readonly options: MaintenanceOptions;
  readonly away: ReadonlySet<number>;
  readonly steps: MaintenanceStep[];
  /**
   * The seconds for which each node has been busy in the current phase of a group: the evacuation, the
   * reboot, or the moves back. A phase lasts as long as its busiest node.
   */
  busy_s: Float64Array;
  /** The total duration of the completed phases. */
  seconds: number;
  /** The functions that plan the way back after the reboot. They are called in reverse order. */
  readonly back: (() => void)[];
  /** The number of instances that must be stopped because no other node can take them. */
  stranded: number;
}

function planGroup(
  model: MaintenanceModel,
  { nodes }: RebootGroup,
  options: MaintenanceOptions,
  moves: RebootGroup['moves'] | null,
): { readonly group: MaintenanceGroup; readonly stranded: number } {
  const { table } = model;
  const draft: GroupDraft = {
    model,
    options,
    away: new Set(nodes),
    steps: [],
    busy_s: new Float64Array(table.node_count),
    seconds: 0,
    back: [],
    stranded: 0,
  };
  const targets = new Map(moves?.map(({ instance, primary }) => [instance, primary]));
  for (const node of nodes) add(draft, { kind: 'drain', node: nodeAt(table, node) }, {});
  for (const node of nodes) {
    if (!table.cluster.nodes[node]!.master) continue;
    add(draft, { kind: 'hand-over', node: nodeAt(table, node) }, { why: 'it is the leader' });
  }
  const running = instancesOn(table, table.primary, nodes).filter((i) => table.demands[i]!.uses_memory);
  takeOff(model, running);
  // Move instances with a secondary first, because they have only one possible target.
  const with_choice = (instance: number): number => (table.secondary[instance]! < 0 ? 1 : 0);
  for (const instance of running.toSorted((a, b) => with_choice(a) - with_choice(b)))
    leaveNode(draft, instance, targets.get(instance) ?? null);
  if (options.full_evacuation)
    for (const instance of instancesOn(table, table.secondary, nodes)) leaveSecondary(draft, instance);
  endPhase(draft);

  setAway(model, nodes, true);
  const risk = furtherLoss(model);
  for (const node of nodes) {
    const left = instancesOn(table, table.secondary, [node]).length;
    const notes = [
      ...(left === 0
        ? []
        : [
            `${left} ${left === 1 ? 'instance has' : 'instances have'} no secondary replica during the reboot`,
          ]),
      ...(risk === null || node !== nodes[0] ? [] : [`no redundancy during the reboot: ${risk}`]),
    ];
    const why = notes.length === 0 ? null : notes.join('; ');
    add(draft, { kind: 'reboot', node: nodeAt(table, node) }, { seconds: options.reboot_s, why, at: [node] });
  }
  setAway(model, nodes, false);
  for (const node of nodes)
    add(draft, { kind: 'check', node: nodeAt(table, node) }, { seconds: options.check_s, at: [node] });
  endPhase(draft);

  for (const undo of draft.back.reverse()) undo();
  for (const node of nodes) add(draft, { kind: 'undrain', node: nodeAt(table, node) }, {});
  endPhase(draft);
  return {
    group: {
      nodes: nodes.map((node) => nodeAt(table, node)),
      steps: draft.steps,
      seconds: draft.seconds,
      risk,
    },
    stranded: draft.stranded,
  };
}

/**
 * Plans what happens to a running instance while its node reboots.
 * @param wanted The preferred target node, or null to choose the best one.
 */
function leaveNode(draft: GroupDraft, instance: number, wanted: number | null): void {
  const { model, options, away } = draft;
  const { table } = model;
  const { template, migratable, devices } = table.cluster.instances[instance]!;
  if (options.offline) {
    stopMeanwhile(draft, instance, 'nothing is moved in an offline maintenance', false);
    return;
  }
  const live = migratable !== false && options.live_migration.has(template);
  const obstacle = devices ? 'a guest with a device' : 'its hypervisor';
  const what = migratable === false ? obstacle : `template ${template}`;
  const not_live = live ? null : `${what} has no live migration`;
  const primary = table.primary[instance]!;
  const secondary = table.secondary[instance]!;
  if (secondary >= 0) {
    const refusal = away.has(secondary)
      ? `its secondary ${nodeAt(table, secondary).name} is rebooted at the same time`
      : swapRefusal(model, instance, live);
    if (refusal !== null) stopMeanwhile(draft, instance, refusal);
    else hop(draft, instance, live ? 'migrate' : 'failover', secondary, primary, not_live);
    return;
  }
  const kind = mirrorKind[template] === 'external' ? (live ? 'migrate' : 'failover') : 'copy';
  if (kind === 'copy' && options.local_disks === 'stop') {
    const why = `the disks of template ${template} are on this node only`;
    stopMeanwhile(draft, instance, why, false);
    return;
  }
  const unlike = withOtherCpu(table.cluster, instance, primary).union(
    troubledNodes(table, instance).with_obstacle,
  );
  const choose = (avoided: ReadonlySet<number>): ReturnType<typeof bestNode> =>
    wanted !== null &&
    !avoided.has(wanted) &&
    moveRefusal(model, instance, wanted, kind === 'migrate') === null
      ? wanted
      : bestNode(model, instance, avoided, kind === 'migrate');
  const preferred = unlike.size === 0 ? null : choose(away.union(unlike));
  const found = typeof preferred === 'number' ? preferred : choose(away);
  const why = kind === 'copy' ? `the disks of template ${template} are on this node only` : not_live;
  if (typeof found === 'number') hop(draft, instance, kind, found, -1, why);
  else stopMeanwhile(draft, instance, found.refused);
}

/** Plans the move of an instance to another node, and its return after the reboot. */
function hop(
  draft: GroupDraft,
  instance: number,
  kind: 'migrate' | 'failover' | 'copy',
  to: number,
  secondary: number,
  why: string | null,
): void {
  const { model, options } = draft;
  const { table } = model;
  const { memory_mib, disk_mib } = table.cluster.instances[instance]!;
  const from = table.primary[instance]!;
  const old_secondary = table.secondary[instance]!;
  const mib = kind === 'migrate' ? memory_mib : kind === 'copy' ? disk_mib : 0;
  const copy_s = mib / options.bandwidth_mib_s;
  const seconds = kind === 'migrate' ? copy_s : options.stop_s + copy_s + options.start_s;
  const down_s = kind === 'migrate' ? 0 : seconds;
  const go = (a: number, b: number, b_secondary: number): void => {
    relocate(model, instance, b, b_secondary);
    const action = {
      kind,
      instance: instanceAt(table, instance),
      from: nodeAt(table, a),
      to: nodeAt(table, b),
    };
    add(draft, action, { mib, seconds, down_s, why, at: [a, b] });
  };
  go(from, to, secondary);
  draft.back.push(() => go(to, from, old_secondary));
}

/**
 * Plans to stop an instance during the reboot of its node.
 * @param stranded Whether it is stopped because no other node can take it.
 */
function stopMeanwhile(draft: GroupDraft, instance: number, why: Refusal, stranded = true): void {
  const { model, options } = draft;
  const { table } = model;
  if (stranded) draft.stranded += 1;
  putBack(model, instance);
  const node = table.primary[instance]!;
  const named = { instance: instanceAt(table, instance), node: nodeAt(table, node) };
  // The instance is down until its node has been confirmed healthy and the instance has started again.
  const down_s = options.stop_s + options.reboot_s + options.check_s + options.start_s;
  add(draft, { kind: 'stop', ...named }, { seconds: options.stop_s, down_s, why, at: [node] });
  draft.back.push(() => {
    add(draft, { kind: 'start', ...named }, { seconds: options.start_s, at: [node] });
  });
}

/** Plans the move of a secondary replica to another node, and its return after the reboot. */
function leaveSecondary(draft: GroupDraft, instance: number): void {
  const { model, options, away } = draft;
  const { table } = model;
  const found = bestSecondary(model, instance, away);
  const from = table.secondary[instance]!;
  // No node can take the replica. The reboot step reports how many instances are left without a secondary.
  if (typeof found !== 'number') return;
  const primary = table.primary[instance]!;
  const mib = table.cluster.instances[instance]!.disk_mib;
  const go = (a: number, b: number): void => {
    relocate(model, instance, primary, b);
    const named = { instance: instanceAt(table, instance), from: nodeAt(table, a), to: nodeAt(table, b) };
    const seconds = mib / options.bandwidth_mib_s;
    add(draft, { kind: 'replace-secondary', ...named }, { mib, seconds, at: [primary, b] });
  };
  go(from, found);
  draft.back.push(() => go(found, from));
}

interface Details {
  readonly mib?: number;
  readonly seconds?: number;
  readonly down_s?: number;
  readonly why?: string | null;
  /** The nodes that the step keeps busy. */
  readonly at?: readonly number[];
}

function add(draft: GroupDraft, action: MaintenanceAction, details: Details): void {
  const { mib = 0, seconds = 0, down_s = 0, why = null, at = [] } = details;
  draft.steps.push({ action, mib, seconds, down_s, why, load: predictedLoad(draft.model) });
  for (const node of at) draft.busy_s[node]! += seconds;
}

function endPhase(draft: GroupDraft): void {
  draft.seconds += draft.busy_s.reduce((most, busy_s) => Math.max(most, busy_s), 0);
  draft.busy_s.fill(0);
}

/**
 * Returns the instances that `where` puts on the given nodes, in the order of the nodes. Forthcoming
 * instances, which are only reservations, are left out.
 */
function instancesOn(table: Table, where: Int32Array, nodes: readonly number[]): readonly number[] {
  return nodes.flatMap((node) =>
    [...where.keys()].filter((i) => where[i] === node && !table.demands[i]!.forthcoming),
  );
}

function nodeAt(table: Table, node: number): Named {
  const { name, uuid } = table.cluster.nodes[node]!;
  return { name, uuid };
}

function instanceAt(table: Table, instance: number): Named {
  const { name, uuid } = table.cluster.instances[instance]!;
  return { name, uuid };
}
