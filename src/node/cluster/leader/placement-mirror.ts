/**
 * What a placement worker is sent, and the copy of the cluster that it keeps. A viewer hands out the same
 * row, and the same list of a node's instances, as long as nothing of it has changed (placement-view.ts):
 * only what is another object than that sent last goes over. Pure.
 *
 * Whoever lost the copy begins anew with {@link createMirrorSender}.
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

/** A list, told by the one before it. */
export interface ListDiff<T> {
  /** The new ones, in order. */
  readonly rows: readonly T[];
  /** Of each row, where it was; -1: it is new. */
  readonly from: Int32Array;
}

export interface ViewDiff {
  readonly groups: ListDiff<PlacementCluster['groups'][number]>;
  readonly nodes: ListDiff<PlacementCluster['nodes'][number]>;
  /** `same`: as they were last sent for that place, however many questions about other nodes came since. */
  readonly on_nodes: readonly (Rows | 'same' | null)[];
  readonly unowned: Rows;
  readonly refusals: readonly (Refusal | null)[];
  readonly tags: readonly string[];
  readonly policy: PlacementCluster['policy'];
}

/** A report has a thread of its own, which has no copy yet. */
export type WorkerQuestion =
  | { readonly diff: ViewDiff; readonly ask: PlacementAsk }
  | { readonly view: PlacementView; readonly report: Report };

export type WorkerRequest = WorkerQuestion & { readonly id: number };

export type WorkerAnswer = PlacementAnswer | ReportResults[keyof ReportResults];

export type WorkerResponse =
  | { readonly id: number; readonly answer: WorkerAnswer }
  | { readonly id: number; readonly error: string };

export interface MirrorSender {
  diff(view: ViewInParts): ViewDiff;
}

export function createMirrorSender(): MirrorSender {
  const groups = createListSender<PlacementCluster['groups'][number]>();
  const nodes = createListSender<PlacementCluster['nodes'][number]>();
  let sent: readonly (Rows | undefined)[] = [];
  return {
    diff({ cluster, refusals, on_nodes, unowned }) {
      const before = sent;
      sent = on_nodes.map((rows, at) => rows ?? before[at]);
      return {
        groups: groups(cluster.groups),
        nodes: nodes(cluster.nodes),
        on_nodes: on_nodes.map((rows, at) => (rows === before[at] ? 'same' : rows)),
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
    // Rows keep their order, so each is found at once; one that does not is sent again.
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
  let kept: readonly (Rows | undefined)[] = [];
  return {
    take(diff) {
      const { tags, policy, refusals, unowned } = diff;
      const on_nodes = diff.on_nodes.map((rows, at) => (rows === 'same' ? kept[at]! : rows));
      kept = on_nodes.map((rows, at) => rows ?? kept[at]);
      const cluster = { groups: groups(diff.groups), nodes: nodes(diff.nodes), tags, policy };
      return { cluster, refusals, on_nodes, unowned };
    },
  };
}

function createListCopy<T>(): (diff: ListDiff<T>) => readonly T[] {
  let list: readonly T[] = [];
  return ({ rows, from }) => {
    let next = 0;
    list = Array.from(from, (at) => (at === -1 ? rows[next++]! : list[at]!));
    return list;
  };
}
