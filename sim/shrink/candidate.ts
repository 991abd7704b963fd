/**
 * A candidate of the shrinker, which reduces a failing simulator run to a small one. A candidate is a run as
 * plain data, with the cluster's settings and the timed actions. This file also converts it to a scenario. It
 * has no side effects.
 */
import type { Act, TimedAct } from '../cluster/acts.ts';
import type { ClusterOptions } from '../cluster/cluster.ts';
import { parseScenario, type Scenario } from '../scenarios/scenario.ts';

export type ClusterShape = Omit<ClusterOptions, 'trace' | 'turn'>;

export interface Candidate {
  readonly cluster: ClusterShape;
  readonly acts: readonly TimedAct[];
  /** The end of the run, on the same time scale as the actions. */
  readonly end_ms: number;
  /**
   * Whether all faults are ended at `end_ms`, and the cluster must then converge. Otherwise the run simply
   * stops.
   */
  readonly heal: boolean;
}

/** Returns whether an action is a client's request. All other actions count as faults or their repair. */
export const isCommand = (act: Act): boolean => ['submit', 'cancel', 'registers', 'join'].includes(act.do);

export function toScenario({ cluster, acts, end_ms, heal }: Candidate): Scenario {
  const { seed, nodes, habits, delays, drift, lease, candidate_pool_size, postcopy } = cluster;
  const last_ms = acts.at(-1)?.at_ms ?? 0;
  const input = {
    cluster: { nodes, seed, lease, drift, candidate_pool_size, postcopy, delays, habits },
    // Omit cuts and heals without links, which come from a partition that has all hosts on one side.
    steps: acts
      .filter(({ act }) => !('ways' in act) || act.ways !== '')
      .map(({ at_ms, act }) => ({ at_s: at_ms / 1000, act })),
    rest_s: Math.max(0, end_ms - last_ms) / 1000,
    heal,
  };
  // Go through JSON and the parser, so that the result equals the scenario that will later be read from the
  // file.
  return parseScenario(JSON.stringify(input));
}

/**
 * Returns a signature of the violated rule, which is the same for failures that differ only in names, numbers
 * and times.
 */
export function signatureOf(failure: string): string {
  const [line = ''] = failure.split('\n');
  const text = line
    .replace(/\(at \d+ \w+\)/, '')
    .replace(/\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/g, 'UUID')
    .replace(/\d+/g, '#')
    .replace(/\b[in]#/g, 'NAME')
    .replace(/\[[^\]]*\]/g, '[]')
    .trim();
  const [oracle] = /^O#/.exec(text) ?? [];
  // A message starts with the number of the check (oracle) that failed. That number identifies the rule,
  // except for O8 (convergence), which covers many different problems.
  return oracle === undefined || /^O8/.test(line) ? text : (/^O\d+/.exec(line)?.[0] ?? text);
}
