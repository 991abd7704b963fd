/**
 * The words for each cause of protection.ts. They name no object but the instance and its primary node, so
 * everybody who may read the instance may read them.
 */
import type { ProtectionCause } from './protection.ts';

export interface ProtectionText {
  /** A few words for a column. */
  readonly label: string;
  /** One sentence, without its full stop. */
  readonly reason: string;
  readonly command: string;
}

type Row = readonly [label: string, reason: string, command: (instance: string, node: string) => string];

const protect = (instance: string): string => `skein ha protect ${instance}`;
const why = (instance: string): string => `skein instance why ${instance}`;
const whatIf = (_instance: string, node: string): string => `skein ha what-if ${node}`;

const rows: Readonly<Record<ProtectionCause, Row>> = {
  protected: ['yes', '', () => ''],
  unknown: ['unknown', 'It is not known yet whether another host could take it', whatIf],
  stopped: [
    'stopped',
    'It is stopped, and only running guests fail over',
    (name) => `skein instance start ${name}`,
  ],
  standby: ['standby', 'It is a copy of a guest at another site', () => 'skein site status'],
  'too-few-hosts': [
    'no: too few hosts',
    'Automatic failover needs three hosts that can vote',
    () => 'skein node add',
  ],
  'local-disks': ['no: local disks', 'Its disks exist on only one host', protect],
  'tied-device': [
    'no: tied device',
    'It is tied to a device of its host',
    (name) => `skein instance info ${name}`,
  ],
  'not-managed': [
    'no: started without HA',
    'It was started before automatic failover applied to it',
    protect,
  ],
  'no-replica': ['no: one replica', 'Its disks have no secondary replica', protect],
  replica: ['no: out of sync', 'Its secondary replica has not caught up yet', protect],
  policy: ['no: opted out', 'Its repair policy does not allow a failover', () => 'skein repair status'],
  suspended: ['no: suspended', 'Automatic repair is suspended for it', () => 'skein repair status'],
  unsupported: [
    'no: not supported',
    'Its hypervisor or its DRBD protocol does not allow a safe failover',
    (name) => `skein instance info ${name}`,
  ],
  'node-down': ['no: host down', 'Its host is down or marked offline', why],
  'node-shutdown': ['no: host stopping', 'Its host is shutting down, and it waits for that host', why],
  disarmed: ['no: HA disarmed', 'HA is disarmed', () => 'skein ha arm'],
  'watcher-paused': ['no: watcher paused', 'The watcher is paused', () => 'skein repair resume'],
  held: ['no: failover held', 'Automatic failover is on hold', () => 'skein ha status'],
  quorum: [
    'no: quorum at risk',
    'The cluster would have no quorum without its host, so bring back any voter that is down',
    whatIf,
  ],
  capacity: ['no: no capacity', 'No other host is available with enough capacity for it', whatIf],
  'no-target': ['no: no suitable host', 'No other host could start it', whatIf],
};

export function protectionText(cause: ProtectionCause, instance: string, node: string): ProtectionText {
  const [label, reason, command] = rows[cause];
  return { label, reason, command: command(instance, node) };
}

/** Returns why the instance is not protected and which command to run, or '' if it is protected. */
export function protectionAdvice(
  cause: ProtectionCause,
  instance: string,
  node: string,
  lead = 'Run',
): string {
  if (cause === 'protected') return '';
  const { reason, command } = protectionText(cause, instance, node);
  const then = cause === 'too-few-hosts' ? `, and with three hosts: ${protect(instance)}` : '';
  return `${reason}. ${lead}: ${command}${then}`;
}
