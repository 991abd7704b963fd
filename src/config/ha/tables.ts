/** Declares the tables that hold the history of node failures and the attempts of repairs. */

import { table } from '../store/declare-table.ts';
import { type Failover, failover_history_level } from './failovers.ts';
import type { RepairAttempt } from './repair-attempts.ts';

export const ha_tables = {
  failovers: table<Failover>({ level: failover_history_level, disposable: true }),
  repair_attempts: table<RepairAttempt>({ level: 7, disposable: true }),
};
