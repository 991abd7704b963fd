/**
 * Converts a balancing plan to the form in which Ganeti runs it. Moves that have no node in common form a
 * jobset, and each jobset waits for the previous one. Each move is one job of one to three commands.
 */

import { isRunning, type RunStatus } from '../model/cluster.ts';
import {
  FAILOVER,
  FAILOVER_AND_REPLACE,
  FAILOVER_TO_ANY,
  REPLACE_AND_FAILOVER,
  REPLACE_PRIMARY,
  REPLACE_SECONDARY,
} from '../model/moves.ts';
import { hardPairRules, type PlacementRules } from '../rules/rules.ts';
import type { Step } from './balance.ts';

/**
 * Splits the steps into jobsets. A jobset holds consecutive steps that share neither a node nor a hard rule
 * between instances, because its jobs may run in any order. As in the htools, the steps are collected from
 * the last one backwards, which determines where the sets are cut.
 */
export function splitJobsets(
  steps: readonly Step[],
  rules: PlacementRules | null = null,
): readonly (readonly Step[])[] {
  const sets: Step[][] = [];
  let touched = new Set<number | string>();
  for (const step of steps.toReversed()) {
    const nodes: (number | string)[] = [
      ...[step.primary, step.secondary, step.old_primary, step.old_secondary].filter((at) => at >= 0),
      ...(rules === null ? [] : hardPairRules(rules, step.instance).map((rule) => `rule ${rule}`)),
    ];
    const current = sets[0];
    if (current === undefined || nodes.some((node) => touched.has(node))) {
      sets.unshift([step]);
      touched = new Set(nodes);
    } else {
      current.unshift(step);
      for (const node of nodes) touched.add(node);
    }
  }
  return sets;
}

/**
 * Returns a move in hbal's notation: `f` and `fa:node` move the primary, and `r:node` creates a new secondary
 * replica.
 */
export function moveText(step: Step, nodeName: (node: number) => string): string {
  const target = step.target < 0 ? '' : nodeName(step.target);
  switch (step.kind) {
    case FAILOVER:
      return 'f';
    case FAILOVER_TO_ANY:
      return `fa:${target}`;
    case REPLACE_PRIMARY:
      return `f r:${target} f`;
    case REPLACE_SECONDARY:
      return `r:${target}`;
    case REPLACE_AND_FAILOVER:
      return `r:${target} f`;
    case FAILOVER_AND_REPLACE:
      return `f r:${target}`;
  }
}

/** Returns the commands of one job, each as the arguments for `gnt-instance`. */
export function moveCommands(
  step: Step,
  status: RunStatus,
  instance: string,
  nodeName: (node: number) => string,
): readonly string[] {
  const target = step.target < 0 ? '' : nodeName(step.target);
  const verb = isRunning(status) ? 'migrate' : 'failover';
  const over = `${verb} -f ${instance}`;
  const replace = `replace-disks -n ${target} ${instance}`;
  switch (step.kind) {
    case FAILOVER:
      return [over];
    case FAILOVER_TO_ANY:
      return [`${verb} -f -n ${target} ${instance}`];
    case REPLACE_PRIMARY:
      return [over, replace, over];
    case REPLACE_SECONDARY:
      return [replace];
    case REPLACE_AND_FAILOVER:
      return [replace, over];
    case FAILOVER_AND_REPLACE:
      return [over, replace];
  }
}
