/** The input of an N+1 check: the nodes, their instances, and the failure that they must survive. */
import type { Table } from '../model/table.ts';
import type { Residents } from './residents.ts';

/**
 * A failure to survive: of a number of nodes, or of one failure domain at `level`
 * (docs/reference/placement.md). A node whose domain is unknown counts as a domain of its own.
 */
export type Loss = { readonly nodes: number } | { readonly level: string };

export interface Redundancy {
  readonly table: Table;
  readonly residents: Residents;
  /** The indexes of all nodes that take part in the check, in ascending order. */
  readonly nodes: readonly number[];
  /** The nodes whose failure is checked. */
  readonly judged: readonly number[];
  /** For each group, the entries of `nodes` that belong to it. */
  readonly group_nodes: readonly (readonly number[])[];
  readonly any_exclusive: boolean;
  /** If true, offline nodes do not take over instances. */
  readonly only_online: boolean;
  readonly by_group: boolean;
  /** The kind of failure to check. */
  readonly loss: Loss;
  readonly known_safe: boolean;
}
