/**
 * What a placement worker is sent, and the copy of the cluster that it keeps. A viewer hands out the same row as long as
 * nothing of it has changed (placement-view.ts): only rows that are other objects than those sent last go over. Pure.
 *
 * Whoever lost the copy begins anew with {@link createMirrorSender}.
 */

import type { PlacementCluster } from '../placement/cluster.ts';
import type { PlacementAnswer, PlacementAsk, PlacementView, Refusal } from '../placement/placement-ask.ts';
import type { Report, ReportResults } from '../placement/reports.ts';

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
  readonly instances: ListDiff<PlacementCluster['instances'][number]>;
  readonly refusals: readonly (Refusal | null)[];
  readonly tags: readonly string[];
  readonly policy: PlacementCluster['policy'];
}

export interface WorkerRequest {
  readonly id: number;
  readonly view: ViewDiff;
  readonly ask: PlacementAsk | { readonly type: 'report'; readonly report: Report };
}

export type WorkerAnswer = PlacementAnswer | ReportResults[keyof ReportResults];

export type WorkerResponse =
  | { readonly id: number; readonly answer: WorkerAnswer }
  | { readonly id: number; readonly error: string };

export interface MirrorSender {
  diff(view: PlacementView): ViewDiff;
}

export function createMirrorSender(): MirrorSender {
  const groups = createListSender<PlacementCluster['groups'][number]>();
  const nodes = createListSender<PlacementCluster['nodes'][number]>();
  const instances = createListSender<PlacementCluster['instances'][number]>();
  return {
    diff: ({ cluster, refusals }) => ({
      groups: groups(cluster.groups),
      nodes: nodes(cluster.nodes),
      instances: instances(cluster.instances),
      refusals,
      tags: cluster.tags,
      policy: cluster.policy,
    }),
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
  take(diff: ViewDiff): PlacementView;
}

export function createMirror(): Mirror {
  const groups = createListCopy<PlacementCluster['groups'][number]>();
  const nodes = createListCopy<PlacementCluster['nodes'][number]>();
  const instances = createListCopy<PlacementCluster['instances'][number]>();
  return {
    take: (diff) => ({
      cluster: {
        groups: groups(diff.groups),
        nodes: nodes(diff.nodes),
        instances: instances(diff.instances),
        tags: diff.tags,
        policy: diff.policy,
      },
      refusals: diff.refusals,
    }),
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
