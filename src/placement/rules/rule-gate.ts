/**
 * Applies Skein's placement rules to the candidate nodes of a new instance, and calls this check a "gate". An
 * instance that has an index in the cluster model (`table`) is checked against its own tags too. A
 * hypothetical instance, which is only a size, is checked only against the rules of the cluster and the
 * groups, and against each node's capacity.
 */
import type { PlacementFailure, PlacementInstance } from '../model/cluster.ts';
import type { Table } from '../model/table.ts';
import {
  addedPenalty,
  isConcerned,
  lacks,
  reasonsOf,
  refuses,
  sizePenalty,
  spreadRefusesSize,
} from './table-rules.ts';

export interface RuleGate {
  /** Returns why a node cannot be the primary with any secondary, or null if it can be the primary. */
  readonly primaryRefusal: (node: number) => PlacementFailure | null;
  readonly refusesPair: (primary: number, secondary: number) => boolean;
  /**
   * Returns the total rule penalty of the cluster with the instance on these nodes.
   * @param secondary The secondary node, or -1 if there is none.
   */
  readonly penalty: (primary: number, secondary: number) => number;
  /** Returns the messages of the first few refusals that a rule has caused. */
  readonly reasons: () => readonly string[];
}

/** The maximum number of messages to collect. */
const max_reasons = 3;

/** Returns a gate that is valid for the table's current state, or null if there are no placement rules. */
export function openGate(
  table: Table,
  wanted: { readonly instance: PlacementInstance; readonly index: number },
): RuleGate | null {
  const { rules } = table;
  const { instance, index } = wanted;
  if (rules === null) return null;
  const reasons: string[] = [];
  if (index < 0) {
    return {
      primaryRefusal: (node) => lacks(rules, index, instance, node),
      refusesPair: (primary, secondary) => spreadRefusesSize(rules, primary, secondary),
      penalty: (primary, secondary) => rules.penalty + sizePenalty(rules, primary, secondary),
      reasons: () => reasons,
    };
  }
  const from = { primary: table.primary[index]!, secondary: table.secondary[index]! };
  const concerned = isConcerned(rules, index);
  const here =
    concerned && rules.rules.primary[index]! >= 0
      ? addedPenalty(rules, index, from.primary, from.secondary)
      : 0;
  const refusedAt = (primary: number, secondary: number): boolean => {
    if (!concerned || !refuses(rules, index, from, primary, secondary)) return false;
    for (const text of reasonsOf(rules, index, primary, secondary)) {
      if (reasons.length < max_reasons && !reasons.includes(text)) reasons.push(text);
    }
    return true;
  };
  return {
    primaryRefusal: (node) => {
      if (!refusedAt(node, -1)) return null;
      return lacks(rules, index, instance, node) ?? 'rules';
    },
    refusesPair: refusedAt,
    penalty: (primary, secondary) =>
      rules.penalty + (concerned ? addedPenalty(rules, index, primary, secondary) - here : 0),
    reasons: () => reasons,
  };
}
