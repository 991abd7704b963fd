/**
 * Chooses new nodes for instances that must leave their nodes, and the steps that move them. The moves are
 * applied to the table, which is the working model of the cluster.
 *
 * Instances are placed in order, and each placement takes the earlier ones into account. The node that gives
 * the target group the lowest score (the best balance) wins, and the last node wins a tie. An instance that
 * cannot move stays where it is, and is reported with the reason. The others still move.
 *
 * For a mirrored instance, `primary-only` swaps the roles of its nodes, and `secondary-only` creates the
 * secondary replica on another node. `all` creates a replica on the new primary, swaps the roles, and then
 * creates the other replica. An instance on shared storage simply starts on another node. Other instances
 * cannot move.
 */

import type { MoveStep } from '../formats/iallocator-answer.ts';
import type { EvacuationMode } from '../formats/iallocator-format.ts';
import { failureName, mirrorKind, type PlacementCluster, type PlacementFailure } from '../model/cluster.ts';
import { FAILOVER, FAILOVER_TO_ANY, nodesAfter, REPLACE_SECONDARY, tryMove } from '../model/moves.ts';
import { leastIndex } from '../model/near-ties.ts';
import { clusterScore, currentScore, enter, leave, openScore, type RunningScore } from '../model/score.ts';
import { FITS, failureOf, lift, mark, NO_RULE, type Table, undoTo } from '../model/table.ts';
import { boundTo } from '../rules/rules.ts';
import { reasonsOf } from '../rules/table-rules.ts';

export interface EvacuatedInstance {
  readonly instance: number;
  /** The index of the instance's group after the move. */
  readonly group: number;
  /** The indexes of the instance's nodes after the move, with the primary first. */
  readonly nodes: readonly number[];
  /** The steps of the move, which together form one job. */
  readonly steps: readonly MoveStep[];
}

export interface Evacuation {
  readonly moved: readonly EvacuatedInstance[];
  readonly failed: readonly { readonly instance: number; readonly reason: string }[];
}

/** Moves instances off their nodes within their groups; the table has them in their new places afterwards. */
export function evacuate(
  table: Table,
  instances: readonly number[],
  mode: EvacuationMode,
  force: boolean,
): Evacuation {
  const left = nodesToLeave(table, instances, mode);
  const leaveOne: Leave = (instance, allowed) => {
    const primary = table.primary[instance]!;
    const { group } = table.cluster.nodes[primary]!;
    const targets = onlineNodes(table, group).filter((node) => !left.has(node) && node !== primary);
    return evacuateOne(table, instance, mode, group, targets, force, allowed);
  };
  return inTurn(table, instances, leaveOne, mode);
}

/**
 * Moves an instance in the table. Returns the steps, or a message that says why the instance cannot move.
 * @param allowed Returns whether a node may become the primary.
 */
export type Leave = (instance: number, allowed: (primary: number) => boolean) => readonly MoveStep[] | string;

/**
 * Moves the instances in order. Instances that must stay together all move when the first of them is reached.
 */
export function inTurn(
  table: Table,
  instances: readonly number[],
  leaveOne: Leave,
  mode: EvacuationMode = 'all',
): Evacuation {
  const moved: EvacuatedInstance[] = [];
  const failed: { instance: number; reason: string }[] = [];
  const outcomes = new Map<number, readonly MoveStep[] | string>();
  for (const instance of instances) {
    if (!outcomes.has(instance)) {
      const company = mode === 'secondary-only' ? [instance] : companyOf(table, instance, instances);
      for (const [at, outcome] of leaveTogether(table, company, leaveOne)) outcomes.set(at, outcome);
    }
    const outcome = outcomes.get(instance)!;
    if (typeof outcome === 'string') {
      failed.push({ instance, reason: outcome });
      continue;
    }
    const primary = table.primary[instance]!;
    const secondary = table.secondary[instance]!;
    const mirrored = table.demands[instance]!.mirrored;
    moved.push({
      instance,
      group: table.cluster.nodes[primary]!.group,
      nodes: mirrored ? [primary, secondary] : [primary],
      steps: outcome,
    });
  }
  return { moved, failed };
}

/** Returns `instance`, followed by those of `instances` that a hard rule requires to be on the same node. */
function companyOf(table: Table, instance: number, instances: readonly number[]): readonly number[] {
  if (table.rules === null || table.rules.rules.asks[instance] === 0) return [instance];
  const asked = new Set(instances);
  const others = boundTo(table.rules.rules, instance).filter((at) => at !== instance && asked.has(at));
  return [instance, ...others];
}

/**
 * Moves instances that must stay together. The first one goes to its best node on which the others fit too.
 * If there is no such node, none of them moves, and all get the same failure reason.
 */
function leaveTogether(
  table: Table,
  company: readonly number[],
  leaveOne: Leave,
): ReadonlyMap<number, readonly MoveStep[] | string> {
  const [first = -1, ...others] = company;
  const { rules } = table;
  if (rules === null || others.length === 0) return new Map([[first, leaveOne(first, () => true)]]);
  for (const instance of company) rules.together.add(instance);
  const outcomes = whereAllFit(table, company, leaveOne);
  rules.together.clear();
  return outcomes;
}

function whereAllFit(
  table: Table,
  company: readonly number[],
  leaveOne: Leave,
): ReadonlyMap<number, readonly MoveStep[] | string> {
  const [first = -1] = company;
  const start = mark(table);
  const full = new Set<number>();
  let kept: string | null = null;
  for (;;) {
    for (const instance of company) lift(table, instance);
    const outcomes = new Map<number, readonly MoveStep[] | string>();
    let failure: string | null = null;
    for (const instance of company) {
      const outcome = leaveOne(instance, (node) => instance !== first || !full.has(node));
      outcomes.set(instance, outcome);
      if (typeof outcome === 'string') {
        failure = outcome;
        break;
      }
    }
    if (failure === null) return outcomes;
    const tried = table.primary[first]!;
    const stuck = outcomes.size === 1 || full.has(tried);
    undoTo(table, start);
    // If the first instance has run out of nodes to try, keep the earlier reason, which says why the others
    // did not fit.
    if (!stuck || kept === null) kept = failure;
    const shared_reason = kept;
    if (stuck) return new Map(company.map((instance) => [instance, shared_reason]));
    full.add(tried);
  }
}

export function onlineNodes(table: Table, group: number): readonly number[] {
  const online: number[] = [];
  for (let node = 0; node < table.node_count; node++) {
    if (table.offline[node] === 0 && table.cluster.nodes[node]!.group === group) online.push(node);
  }
  return online;
}

/** Returns the nodes that any of the instances must leave. No evacuated instance may move to one of them. */
function nodesToLeave(table: Table, instances: readonly number[], mode: EvacuationMode): ReadonlySet<number> {
  const nodes = new Set<number>();
  for (const instance of instances) {
    const secondary = table.secondary[instance]!;
    if (mode !== 'secondary-only') nodes.add(table.primary[instance]!);
    if (mode !== 'primary-only' && table.demands[instance]!.mirrored && secondary >= 0) nodes.add(secondary);
  }
  return nodes;
}

/**
 * Moves one instance to nodes from `targets`, which are all in `group`. A new primary must also pass
 * `allowed`. Returns the steps, or a message that says why the instance cannot move. In that case the table
 * is unchanged.
 */
export function evacuateOne(
  table: Table,
  instance: number,
  mode: EvacuationMode,
  group: number,
  targets: readonly number[],
  force: boolean,
  allowed: (primary: number) => boolean = () => true,
): readonly MoveStep[] | string {
  const { template } = table.cluster.instances[instance]!;
  switch (mirrorKind[template]) {
    case 'none':
      return `Instances of type ${template} cannot be relocated`;
    case 'external': {
      if (mode === 'secondary-only') {
        return `Instances with disk template '${template}' can't execute change secondary`;
      }
      const node = moveToBest(table, instance, FAILOVER_TO_ANY, group, targets.filter(allowed), force);
      return typeof node === 'string' ? node : [{ kind: 'take-over', node }];
    }
    case 'internal': {
      if (mode === 'primary-only') {
        const secondary = table.secondary[instance]!;
        const primary = table.primary[instance]!;
        const failure = allowed(secondary) ? tryMove(table, instance, FAILOVER, -1, force) : NO_RULE;
        if (failure === FITS) return [take_over];
        return failureText(table, instance, failureOf(failure), secondary, primary);
      }
      if (mode === 'all') return replaceBoth(table, instance, group, targets, force, allowed);
      const node = moveToBest(table, instance, REPLACE_SECONDARY, group, targets, force);
      return typeof node === 'string' ? node : [{ kind: 'replace-secondary', node }];
    }
  }
}

/**
 * Returns the name that Ganeti's placement tools use for the failure. If a placement rule caused it, the
 * rule's own message is appended.
 */
function failureText(
  { rules }: Table,
  instance: number,
  failure: PlacementFailure,
  primary: number,
  secondary: number,
): string {
  const [reason] =
    rules === null || failure !== 'rules' ? [] : reasonsOf(rules, instance, primary, secondary);
  return reason === undefined ? failureName[failure] : `${failureName[failure]} (${reason})`;
}

const take_over: MoveStep = { kind: 'take-over', node: null };

/** The score of one group's nodes, which is updated incrementally while an instance moves between them. */
interface Watch {
  readonly table: Table;
  readonly score: RunningScore;
  readonly watched: Uint8Array;
}

function watchGroup(table: Table, group: number): Watch {
  const nodes: number[] = [];
  const watched = new Uint8Array(table.node_count);
  for (const [node, { group: of }] of table.cluster.nodes.entries()) {
    if (of !== group) continue;
    nodes.push(node);
    watched[node] = 1;
  }
  return { table, score: openScore(table, nodes), watched };
}

/**
 * Applies `change` to the table and updates the score. If the change does not fit, both stay as they were.
 */
function follow({ table, score, watched }: Watch, involved: readonly number[], change: () => number): number {
  for (const node of involved) if (node >= 0 && watched[node] === 1) leave(score, table, node);
  const failure = change();
  for (const node of involved) if (node >= 0 && watched[node] === 1) enter(score, table, node);
  return failure;
}

function undoing(watch: Watch, involved: readonly number[], start: number): void {
  follow(watch, involved, () => {
    undoTo(watch.table, start);
    return FITS;
  });
}

/** Tries one move and undoes it. Returns the score after the move, or the reason why it does not fit. */
function probe(
  watch: Watch,
  instance: number,
  kind: typeof FAILOVER_TO_ANY | typeof REPLACE_SECONDARY,
  target: number,
  force: boolean,
): number | PlacementFailure {
  const { table } = watch;
  const involved = [table.primary[instance]!, table.secondary[instance]!, target];
  const start = mark(table);
  const failure = follow(watch, involved, () => tryMove(table, instance, kind, target, force));
  if (failure !== FITS) return failureOf(failure);
  const score = currentScore(watch.score);
  undoing(watch, involved, start);
  return score;
}

function moveToBest(
  table: Table,
  instance: number,
  kind: typeof FAILOVER_TO_ANY | typeof REPLACE_SECONDARY,
  group: number,
  targets: readonly number[],
  force: boolean,
): number | string {
  const watch = watchGroup(table, group);
  const fitting: number[] = [];
  const scores: number[] = [];
  let reasons = '';
  for (const target of targets) {
    const score = probe(watch, instance, kind, target, force);
    if (typeof score === 'number') {
      fitting.push(target);
      scores.push(score);
    } else {
      const to = nodesAfter(kind, target, table.primary[instance]!, table.secondary[instance]!);
      const why = failureText(table, instance, score, to.primary, to.secondary);
      reasons += ` Node ${table.cluster.nodes[target]!.name} failed: ${why};`;
    }
  }
  const best = leastIndex(scores, (index) =>
    exactScore(watch, () => tryMove(table, instance, kind, fitting[index]!, force)),
  );
  if (best === -1) return `Can't find any good node: ${reasons}`;
  tryMove(table, instance, kind, fitting[best]!, force);
  return fitting[best]!;
}

/** Applies a change, computes the group's score from scratch, and undoes the change. */
function exactScore({ table, score }: Watch, change: () => void): number {
  const start = mark(table);
  change();
  const value = clusterScore(table, score.nodes);
  undoTo(table, start);
  return value;
}

/**
 * Replaces both nodes of a mirrored instance: creates a replica on the new primary, swaps the roles, and
 * creates a replica on the new secondary.
 */
function replaceBoth(
  table: Table,
  instance: number,
  group: number,
  targets: readonly number[],
  force: boolean,
  allowed: (primary: number) => boolean,
): readonly MoveStep[] | string {
  const origin = mark(table);
  const steps: MoveStep[] = [];
  let reason = 'no nodes available';
  const pairs: { readonly primary: number; readonly secondary: number }[] = [];
  const scores: number[] = [];
  // If the primary is offline and cannot run the instance, fail over to the secondary first.
  const first_swap =
    table.offline[table.primary[instance]!] === 1 ? tryMove(table, instance, FAILOVER, -1, force) : null;
  if (first_swap === FITS) steps.push(take_over);
  const from = [table.primary[instance]!, table.secondary[instance]!];
  const start = mark(table);
  const watch = watchGroup(table, group);
  for (const primary of targets) {
    const others = targets.filter((node) => node !== primary);
    if (others.length === 0 || !allowed(primary)) continue;
    const swapped =
      first_swap !== null && first_swap !== FITS
        ? `Failing over to the secondary: ${failureName[failureOf(first_swap)]}`
        : becomePrimary(watch, instance, [...from, primary], primary, force);
    if (typeof swapped === 'string') {
      reason = `Allocation failed: ${swapped}`;
      continue;
    }
    for (const secondary of others) {
      const score = probe(watch, instance, REPLACE_SECONDARY, secondary, force);
      if (typeof score !== 'number') {
        reason = `Allocation failed: Changing secondary to final secondary: ${failureText(table, instance, score, primary, secondary)}`;
      } else {
        pairs.push({ primary, secondary });
        scores.push(score);
      }
    }
    undoing(watch, [...from, primary], start);
  }
  const move = ({ primary, secondary }: (typeof pairs)[number]): void => {
    tryMove(table, instance, REPLACE_SECONDARY, primary, force);
    tryMove(table, instance, FAILOVER, -1, force);
    tryMove(table, instance, REPLACE_SECONDARY, secondary, force);
  };
  const best = pairs[leastIndex(scores, (index) => exactScore(watch, () => move(pairs[index]!)))];
  if (best === undefined) {
    undoTo(table, origin);
    return `Can't find any good nodes for relocation: ${reason}`;
  }
  move(best);
  return [
    ...steps,
    { kind: 'replace-secondary', node: best.primary },
    take_over,
    { kind: 'replace-secondary', node: best.secondary },
  ];
}

/**
 * Moves the secondary replica to `node` and fails over to it. Returns null on success, or the reason for the
 * failure.
 */
function becomePrimary(
  watch: Watch,
  instance: number,
  involved: readonly number[],
  node: number,
  force: boolean,
): string | null {
  const { table } = watch;
  const start = mark(table);
  let reason: string | null = null;
  follow(watch, involved, () => {
    const copied = tryMove(table, instance, REPLACE_SECONDARY, node, force);
    const swapped = copied === FITS ? tryMove(table, instance, FAILOVER, -1, force) : FITS;
    if (copied !== FITS) {
      reason = `Changing secondary to new primary: ${failureName[failureOf(copied)]}`;
    } else if (swapped !== FITS) {
      reason = `Failing over to new primary: ${failureName[failureOf(swapped)]}`;
    }
    if (reason !== null) undoTo(table, start);
    return FITS;
  });
  return reason;
}

/** Returns the names of an evacuated instance, its group and its nodes, for an allocator answer. */
export function namesOf(
  cluster: PlacementCluster,
  { instance, group, nodes }: EvacuatedInstance,
): readonly [string, string, readonly string[]] {
  return [
    cluster.instances[instance]!.name,
    cluster.groups[group]!.name,
    nodes.map((node) => cluster.nodes[node]!.name),
  ];
}
