/** The methods of the local API for alerts. */
import type { AlertTarget } from '../../config/alerts/alert-schemas.ts';
import type { NotifySettings } from '../../drivers/notify/types.ts';
import type { Health, Severity } from '../health/health-types.ts';

export interface DeliveryFailure {
  readonly error: string;
  /** Failed attempts in a row. */
  readonly attempts: number;
  readonly retry_in_s: number;
}

export interface TargetStatus
  extends Pick<AlertTarget, 'name' | 'kind' | 'destination' | 'min_severity' | 'sent_at'> {
  /** The number of alerts that it has not been told of yet. */
  readonly pending: number;
  /** Null if the leader's last attempt succeeded, or it has made none, or there is no leader. */
  readonly failure: DeliveryFailure | null;
}

export interface TestResult {
  readonly name: string;
  /** Null if the message was accepted for all recipients. */
  readonly error: string | null;
}

export interface AlertMethods {
  'alert.target-add': {
    params: { name: string; min_severity: Severity; settings: NotifySettings };
    result: null;
  };
  'alert.target-remove': { params: { name: string }; result: null };
  /** Needs no leader. `raised` has the ids of the problems that have become alerts. */
  'alert.list': {
    params: Record<string, never>;
    result: Pick<Health, 'problems' | 'problems_omitted' | 'stale_s'> & {
      raised: readonly string[];
      targets: readonly TargetStatus[];
    };
  };
  /** Sends a test message from this node to the named targets, or to all. */
  'alert.test': {
    params: { names: readonly string[] };
    result: { node: string; results: readonly TestResult[] };
  };
}
