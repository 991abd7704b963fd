/**
 * Balances a group of nodes greedily: it repeats the best single move for as long as that lowers the score,
 * which measures imbalance, by enough. The result is stable. If balancing is restarted partway through its
 * own plan, it produces the rest of that plan.
 */
import { hasDisks } from '../../config/disk-templates.ts';
import { type DiskTemplate, mirrorKind } from '../model/cluster.ts';
import { type MoveKind, tryMove } from '../model/moves.ts';
import { clusterScore, leastScore } from '../model/score.ts';
import { forget, type Table } from '../model/table.ts';
import { findMove, openSearch } from './move-search.ts';
import type { MoveRules, MoveSearch } from './search-state.ts';

export interface BalanceOptions extends MoveRules {
  /** The maximum number of moves. A negative value means no limit. */
  readonly max_moves: number;
  /** Balancing stops when the score is within this distance of the lowest possible score. */
  readonly min_score: number;
  /** The minimum by which a move must improve the score, once the score is at most `min_gain_limit`. */
  readonly min_gain: number;
  readonly min_gain_limit: number;
  /** Whether to move only the instances that are on offline nodes. */
  readonly evacuate: boolean;
  /** Instances that must stay, by index. */
  readonly fixed: ReadonlySet<number>;
}

export const default_balance: BalanceOptions = {
  disk_moves: true,
  instance_moves: true,
  restricted_migration: false,
  ignore_soft_errors: false,
  max_moves: -1,
  min_score: 1e-9,
  min_gain: 1e-2,
  min_gain_limit: 1e-1,
  evacuate: false,
  fixed: new Set(),
};

/** One move that was made. */
export interface Step {
  readonly instance: number;
  readonly kind: MoveKind;
  readonly target: number;
  readonly old_primary: number;
  /** The previous secondary node, or -1 if the instance had none. */
  readonly old_secondary: number;
  readonly primary: number;
  readonly secondary: number;
  /** The score after the move. */
  readonly score: number;
}

/**
 * Whether balancing may move an instance with this template. As in Ganeti's balancer `hbal`, instances
 * without disks are not moved.
 */
const isMovable = (template: DiskTemplate): boolean => mirrorKind[template] !== 'none' && hasDisks(template);

/** Nodes of a group, ascending. */
export function nodesOfGroup(table: Table, group: number): readonly number[] {
  return table.cluster.nodes.flatMap((node, at) => (node.group === group ? [at] : []));
}

/** Instances whose primary is on one of the nodes. */
export function instancesOn(table: Table, nodes: readonly number[]): readonly number[] {
  const wanted = new Set(nodes);
  return table.cluster.instances.flatMap((_, at) => (wanted.has(table.primary[at]!) ? [at] : []));
}

/** Returns the instances on the given nodes that balancing may move. */
export function movableOn(
  table: Table,
  nodes: readonly number[],
  options: Pick<BalanceOptions, 'fixed'>,
): readonly number[] {
  const { instances, nodes: all } = table.cluster;
  return instancesOn(table, nodes).filter((at) => {
    const instance = instances[at]!;
    const secondary = table.secondary[at]!;
    return (
      instance.auto_balance &&
      isMovable(instance.template) &&
      !options.fixed.has(at) &&
      (secondary < 0 || all[secondary]!.group === all[table.primary[at]!]!.group)
    );
  });
}

/**
 * Makes one move after another in the table, and yields each move after making it.
 * @param nodes The indexes of one group's nodes, in ascending order.
 */
export function* balance(
  table: Table,
  nodes: readonly number[],
  options: BalanceOptions,
): Generator<Step, void, undefined> {
  const wanted_score = leastScore(table, nodes) + options.min_score;
  const instances = movableOn(table, nodes, options);
  let score = clusterScore(table, nodes);
  let search: MoveSearch | null = null;
  for (let made = 0; options.max_moves < 0 || made < options.max_moves; made++) {
    if (!(score > wanted_score)) return;
    search ??= openSearch(table, nodes, instances, options);
    const candidates = options.evacuate ? instances.filter((at) => isOnOffline(table, at)) : instances;
    const found = findMove(search, candidates, score);
    if (found === null) return;
    if (score <= options.min_gain_limit && score - found.score < options.min_gain) return;
    const { instance, kind, target } = found;
    const old_primary = table.primary[instance]!;
    const old_secondary = table.secondary[instance]!;
    tryMove(table, instance, kind, target, options.ignore_soft_errors);
    forget(table);
    score = found.score;
    yield {
      instance,
      kind,
      target,
      old_primary,
      old_secondary,
      primary: table.primary[instance]!,
      secondary: table.secondary[instance]!,
      score,
    };
  }
}

function isOnOffline(table: Table, instance: number): boolean {
  const secondary = table.secondary[instance]!;
  if (table.offline[table.primary[instance]!] === 1) return true;
  return table.demands[instance]!.mirrored && secondary >= 0 && table.offline[secondary] === 1;
}
