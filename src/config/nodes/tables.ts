/** Declares the tables of the replicated state that hold nodes and node groups. */

import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './node-schemas.ts';

export const node_tables = {
  groups: table<NodeGroup>({ level: 1 }),
  nodes: table<Node>({ level: 1 }),
};

export interface NodeGroup extends Infer<typeof schemas.nodeGroup> {}

export interface Node extends Infer<typeof schemas.node> {
  /**
   * The times at which the node recently became unreachable for longer than the failover timeout. Only those
   * within an hour of the last one are kept, and undraining the node clears them.
   */
  readonly losses?: readonly number[];
}
export type NodeHealth = Node['health'];
export type PowerOff = NonNullable<Node['power_off']>;
export type Noted = NonNullable<Node['noted']>;
export type Ailing = NonNullable<Node['ailing']>;
export interface CpuSupport extends Infer<typeof schemas.cpuSupport> {}
export interface Bmc extends Infer<typeof schemas.bmc> {}
export interface Machine extends Infer<typeof schemas.machine> {}
export interface NodeNote extends Infer<typeof schemas.nodeNote> {}
export interface WatchdogTest extends Infer<typeof schemas.watchdogTest> {}
export interface Word extends Infer<typeof schemas.word> {}

export interface JoinSettings extends Infer<typeof schemas.joinSettings> {}
