/** Alerts and targets for tests. */
import type { Alert, AlertTarget, NewAlert } from '../../../../config/alerts/alert-schemas.ts';

export const aNewAlert = (name: string): NewAlert => ({
  id: `node-down/${name}`,
  kind: 'node-lost',
  severity: 'critical',
  subject: { type: 'node', name },
  text: `Node ${name} is down. More.`,
  next: 'Look.',
  command: null,
  since: 0,
});

export const anAlert = (name: string, changes: Partial<Alert> = {}): Alert => ({
  ...aNewAlert(name),
  serial: 1,
  resolved_at: null,
  ...changes,
});

export const aTarget = (name: string, min_severity: AlertTarget['min_severity'] = 'warning') =>
  ({ name, uuid: `u-${name}`, kind: 'webhook', destination: '', min_severity, settings: '' }) as const;
