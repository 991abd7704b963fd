/** The input of an N+1 check: the nodes, their instances, and the failure that they must survive. */
import type { Table } from '../model/table.ts';
import type { Residents } from './residents.ts';

/**
 * `level`: one of the failure domains (docs/reference/placement.md); a node in none that is known is alone in
 * its own.
 */
export type Loss = { readonly nodes: number } | { readonly level: string };

export interface Redundancy {
  readonly table: Table;
  readonly residents: Residents;
  /** All that take part, by index, ascending. */
  readonly nodes: readonly number[];
  /** Those that may die. */
  readonly judged: readonly number[];
  /** Of each group: those of `nodes` that are in it. */
  readonly group_nodes: readonly (readonly number[])[];
  readonly any_exclusive: boolean;
  /** Nodes that are offline take nothing. */
  readonly only_online: boolean;
  readonly by_group: boolean;
  /** What is lost at once. */
  readonly loss: Loss;
  readonly known_safe: boolean;
}
