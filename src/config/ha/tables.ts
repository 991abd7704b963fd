/** Declares the table of the replicated state that holds the history of node failures. */

import { table } from '../store/declare-table.ts';
import { type Failover, failover_history_level } from './failovers.ts';

export const ha_tables = {
  failovers: table<Failover>({ level: failover_history_level, disposable: true }),
};
