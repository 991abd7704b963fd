/**
 * A model checker for the Raft core. It explores every order of events within the bounds, breadth first, so
 * the first violation that it finds has a shortest trace. The same options give the same states in the same
 * order. It stops at the first violation, when no new state is left (`complete`), or at the maximum number of
 * states.
 *
 * Two input histories of a member that lead to equal-looking states are "merged" into one. An "audit" tests
 * that a sample of merged histories really behave alike.
 */
import { configurationOf } from '../../src/consensus/arithmetic.ts';
import { seededRandom } from '../../src/consensus/testing/virtual-env.ts';
import { Audit } from './audit.ts';
import { type Bounds, onFrom } from './bounds.ts';
import { Clusters } from './cluster.ts';
import { Director, moveText } from './director.ts';
import type { CoreFactory, Lag } from './host.ts';
import { marksOf } from './marks.ts';
import { member_ids } from './names.ts';
import { StateTable } from './state-table.ts';

export interface ExploreOptions {
  readonly createCore: CoreFactory;
  readonly bounds: Bounds;
  readonly lag: Lag;
  /** Drives the cluster to the state in which the exploration begins. */
  readonly scene: (director: Director) => void;
  /** The maximum number of distinct states. */
  readonly states: number;
  /** The seed that selects the merges to audit. */
  readonly seed: number;
  /** How many merges are audited at most. */
  readonly audits: number;
}

export interface Breach {
  readonly what: string;
  /** All steps from the start, beginning with those of the scene. */
  readonly trace: readonly string[];
  /** How many steps of the trace belong to the scene. */
  readonly scene_steps: number;
}

export interface Explored {
  /** The number of distinct cluster states. States that differ only in the members' names count as one. */
  readonly states: number;
  /** Steps that changed something, those to known states included. */
  readonly steps: number;
  /** Distinct states of single members. */
  readonly member_states: number;
  readonly messages: number;
  /** The greatest number of steps after the scene. All states at smaller depths have been expanded. */
  readonly depth: number;
  readonly complete: boolean;
  readonly breach: Breach | null;
  /**
   * The number of merges that were audited. `unlike` describes those whose histories behaved differently
   * after a further input.
   */
  readonly audited: number;
  readonly unlike: readonly string[];
  /** How many states had each of the interesting properties of marks.ts. */
  readonly marks: Readonly<Record<string, number>>;
}

export function explore(options: ExploreOptions): Explored {
  const audit = new Audit(options.audits, seededRandom(options.seed));
  const host_options = { ...options.lag, createCore: options.createCore, apart: false };
  const clusters = new Clusters(host_options, (merge) => audit.note(merge));
  const director = startOf(clusters);
  options.scene(director);
  const scene = director.moves.map(moveText);
  const bounds = onFrom(director.cluster.chronicle.value.used, options.bounds);
  const table = new StateTable();
  const depths: number[] = [0];
  const marks = new Map<string, number>();
  let steps = 0;
  let complete = true;
  let found: { what: string; path: string[] } | null = null;

  const pathTo = (number: number): string[] => {
    const path: string[] = [];
    for (let row = table.row(number); row.parent !== -1; row = table.row(row.parent)) {
      path.push(moveText({ ...row, input: clusters.members.inputs.at(row.input) }));
    }
    return path.reverse();
  };

  table.add(director.cluster, -1, null);
  if (director.breach !== null) found = { what: director.breach, path: [] };
  let number = 0;
  for (; number < table.size && found === null; number++) {
    if (table.size >= options.states) {
      complete = false;
      break;
    }
    const row = table.row(number);
    const cluster = clusters.at(row.members, row.network, row.chronicle);
    for (const next of clusters.next(cluster, bounds)) {
      steps++;
      const added = table.add(next.cluster, number, next);
      if (added.fresh) {
        depths.push(depths[number]! + 1);
        for (const mark of marksOf(next.cluster)) marks.set(mark, (marks.get(mark) ?? 0) + 1);
      }
      const what = next.breach ?? (added.fresh ? clusters.breach(next.cluster) : null);
      if (what !== null) {
        found = { what, path: [...pathTo(number), moveText(next)] };
        break;
      }
    }
  }
  const breach =
    found === null ? null : { what: found.what, trace: [...scene, ...found.path], scene_steps: scene.length };
  if (breach !== null) confirm(options, breach);
  return {
    states: table.size,
    steps,
    member_states: clusters.members.size,
    messages: clusters.members.messages.size,
    depth: depths.at(-1)!,
    complete: complete && found === null,
    breach,
    ...audit.run(clusters.members),
    marks: Object.fromEntries([...marks].sort(([a], [b]) => (a < b ? -1 : 1))),
  };
}

/**
 * Plays a trace from the start without merging states. Returns the first violation, or null if there is none.
 * @throws RangeError if one of its steps is not possible.
 */
export function replay(
  options: Pick<ExploreOptions, 'createCore' | 'lag'>,
  trace: readonly string[],
): string | null {
  const host_options = { ...options.lag, createCore: options.createCore, apart: true };
  const director = startOf(new Clusters(host_options, () => undefined));
  for (const line of trace) {
    director.play(line);
    if (director.breach !== null) return director.breach;
  }
  return null;
}

/**
 * Replays a violation to confirm it. A wrong merge could show a violation that cannot really happen, which
 * would be a bug in this explorer.
 */
function confirm(options: ExploreOptions, { what, trace }: Breach): void {
  const again = replay(options, trace);
  if (again === what) return;
  throw new Error(
    `not a breach but a wrong merge: "${what}" found, "${again}" when replayed\n${trace.join('\n')}`,
  );
}

/** Three voters with empty logs. */
export function startOf(clusters: Clusters): Director {
  const configuration = configurationOf(member_ids);
  const blank = clusters.start(() => ({
    hard_state: { term: 0, vote: 0, commit: 0 },
    snapshot: { index: 0, term: 0, configuration },
    entries: [],
    applied: 0,
  }));
  return new Director(clusters, blank);
}
