/**
 * Declares the tables of the replicated state that hold alerts and the webhooks and mail addresses that
 * receive them.
 */

import { table } from '../store/declare-table.ts';
import type { Alert, AlertTarget } from './alert-schemas.ts';

export const alert_tables = {
  alert_targets: table<AlertTarget>({ level: 3, what: 'alert targets', limit: 20, order: 13 }),
  alerts: table<Alert>({ level: 3, disposable: true }),
};
