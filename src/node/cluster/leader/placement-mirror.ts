/**
 * Pure functions that keep a placement worker thread's copy of the cluster up to date by sending it only the
 * differences. placement-view.ts returns the same object for a row, or for the list of a node's instances, as
 * long as it is unchanged. Only objects that are not identical to those sent last are therefore sent. The
 * name "mirror" refers to this copy, and not to mirrored disks.
 *
 * If the worker loses its copy, start again with a new {@link createMirrorSender}.
 */

import type { PlacementCluster, PlacementInstance } from '../../../placement/model/cluster.ts';
import type {
  PlacementAnswer,
  PlacementAsk,
  PlacementView,
  Refusal,
} from '../../../placement/placement-ask.ts';
import type { Report, ReportResults } from '../../../placement/reports.ts';
import type { ViewInParts } from '../../../placement/view-parts.ts';

type Rows = readonly PlacementInstance[];

/** A list, encoded as its difference from the previous list. */
export interface ListDiff<T> {
  /** The new rows, in order. */
  readonly rows: readonly T[];
  /** For each row of the list, its index in the previous list, or -1 if it is new. */
  readonly from: Int32Array;
}

export interface ViewDiff {
  readonly groups: ListDiff<PlacementCluster['groups'][number]>;
  readonly nodes: ListDiff<PlacementCluster['nodes'][number]>;
  /**
   * The instances of each node. `same` means the rows that were last sent for that position, even if requests
   * about other nodes came in between.
   */
  readonly on_nodes: readonly (ListDiff<PlacementInstance> | 'same' | null)[];
  readonly unowned: Rows;
  readonly refusals: readonly (Refusal | null)[];
  readonly tags: readonly string[];
  readonly policy: PlacementCluster['policy'];
}

/**
 * A request to a worker. A report includes the whole view, because it runs on a new thread that has no copy
 * yet.
 */
export type WorkerQuestion =
  | { readonly diff: ViewDiff; readonly ask: PlacementAsk }
  | { readonly view: PlacementView; readonly report: Report };

export type WorkerRequest = WorkerQuestion & { readonly id: number };

export type WorkerAnswer = PlacementAnswer | ReportResults[keyof ReportResults];

export type WorkerResponse =
  { readonly id: number; readonly answer: WorkerAnswer } | { readonly id: number; readonly error: string };

export interface MirrorSender {
  diff(view: ViewInParts): ViewDiff;
}

export function createMirrorSender(): MirrorSender {
  const groups = createListSender<PlacementCluster['groups'][number]>();
  const nodes = createListSender<PlacementCluster['nodes'][number]>();
  let sent: readonly (Rows | undefined)[] = [];
  const lists: ((rows: Rows) => ListDiff<PlacementInstance>)[] = [];
  function diffAt(rows: Rows, at: number): ListDiff<PlacementInstance> {
    lists[at] ??= createListSender();
    return lists[at](rows);
  }
  return {
    diff({ cluster, refusals, on_nodes, unowned }) {
      const before = sent;
      sent = on_nodes.map((rows, at) => rows ?? before[at]);
      return {
        groups: groups(cluster.groups),
        nodes: nodes(cluster.nodes),
        on_nodes: on_nodes.map((rows, at) => (rows === before[at] ? 'same' : rows && diffAt(rows, at))),
        unowned,
        refusals,
        tags: cluster.tags,
        policy: cluster.policy,
      };
    },
  };
}

function createListSender<T>(): (list: readonly T[]) => ListDiff<T> {
  let sent: readonly T[] = [];
  return (list) => {
    // Rows normally keep their order, so the search continues after the previous match. A row that is out of
    // order is sent again.
    let next = 0;
    const from = list.map((row) => {
      const at = sent.indexOf(row, next);
      if (at !== -1) next = at + 1;
      return at;
    });
    sent = list;
    return { rows: list.filter((_, at) => from[at] === -1), from: new Int32Array(from) };
  };
}

export interface Mirror {
  take(diff: ViewDiff): ViewInParts;
}

export function createMirror(): Mirror {
  const groups = createListCopy<PlacementCluster['groups'][number]>();
  const nodes = createListCopy<PlacementCluster['nodes'][number]>();
  const kept: (Rows | undefined)[] = [];
  return {
    take(diff) {
      const { tags, policy, refusals, unowned } = diff;
      const on_nodes = diff.on_nodes.map((rows, at) =>
        rows === 'same' ? kept[at]! : rows && patched(kept[at] ?? [], rows),
      );
      for (const [at, rows] of on_nodes.entries()) if (rows !== null) kept[at] = rows;
      const cluster = { groups: groups(diff.groups), nodes: nodes(diff.nodes), tags, policy };
      return { cluster, refusals, on_nodes, unowned };
    },
  };
}

function patched<T>(list: readonly T[], { rows, from }: ListDiff<T>): readonly T[] {
  let next = 0;
  return Array.from(from, (at) => (at === -1 ? rows[next++]! : list[at]!));
}

function createListCopy<T>(): (diff: ListDiff<T>) => readonly T[] {
  let list: readonly T[] = [];
  return (diff) => {
    list = patched(list, diff);
    return list;
  };
}
