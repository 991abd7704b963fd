/**
 * The parameters of leases, fencing and repair (`skein cluster modify --ha`), each described once. Their
 * type, schema, defaults and listing are derived from this table.
 */
import { choice, integer, number, type ValueOf, type ValueType } from '../value-types.ts';

export interface HaParameter {
  readonly type: Extract<ValueType, { kind: 'integer' | 'number' | 'choice' }>;
  readonly unit?: 'ms' | 'fraction';
  /** The value that a new cluster gets. */
  readonly default: number | string;
  /** If true, a cluster that an early version created may lack the parameter. */
  readonly optional?: true;
  /** The feature level that it needs. Such a parameter is stored only while it differs from its default. */
  readonly level?: number;
  readonly help: string;
}

const day_ms = 86_400_000;
/**
 * This is half of the longest lease (`max_ahead_ms`) that the keeper accepts, which is the supervisor process
 * on each host. If a keeper rejected a lease, it would keep the previous one and stop every guest when that
 * expires.
 */
const max_lease_ms = 300_000;

export const ha_parameters = {
  renew_ms: {
    type: integer(1, day_ms),
    unit: 'ms',
    default: 1_000,
    help: 'Heartbeat interval: how often each node renews its lease. A node renews it at least five times within lease_ms.',
  },
  lease_ms: {
    type: integer(1, max_lease_ms),
    unit: 'ms',
    default: 10_000,
    help: 'How long a lease is valid; at least three times renew_ms. A node that cannot renew its lease pauses its HA-managed instances before the lease expires.',
  },
  guard_slack_ms: {
    type: integer(1, day_ms),
    unit: 'ms',
    default: 2_000,
    help: 'Time that the keeper has to freeze or kill HA-managed instances after the lease expires. If it fails, the watchdog resets the host.',
  },
  kill_ms: {
    type: integer(1, day_ms),
    unit: 'ms',
    default: 5_000,
    help: 'Time allowed for killing the instances of a node. If the watchdog of the node has a longer timeout, that is used instead.',
  },
  margin_ms: {
    type: integer(0, day_ms),
    unit: 'ms',
    default: 3_000,
    help: 'Safety margin in the failover timeout, which is (lease_ms + guard_slack_ms + 2 * kill_ms) * (1 + 2 * drift) + margin_ms.',
  },
  drift: {
    type: number(0, 0.1),
    unit: 'fraction',
    default: 0.01,
    help: 'Largest expected difference between the clock rates of two hosts; 0.01 is 1 %.',
  },
  autorepair: {
    type: choice('off', 'fix-storage', 'migrate', 'failover', 'reinstall'),
    default: 'failover',
    help: 'Most invasive repair that the cluster does automatically; each value includes the ones before it. Tags can override it for a group or an instance.',
  },
  power_off: {
    type: choice('no', 'yes'),
    default: 'no',
    optional: true,
    help: 'Power off an unreachable node with its BMC or out-of-band script when a repair is waiting for it to be fenced.',
  },
  power_off_after_ms: {
    type: integer(0, day_ms),
    unit: 'ms',
    default: 0,
    optional: true,
    help: 'How long a node must be unreachable before it is powered off. The cluster always waits at least the failover timeout.',
  },
  power_off_hung: {
    type: choice('no', 'yes'),
    default: 'no',
    optional: true,
    level: 7,
    help: 'Power off a reachable node if all of its instances hang on a share that other nodes can use, so that they fail over. The node stays on if it has a last current replica or a needed vote.',
  },
  max_repairs: {
    type: integer(1, 1_000),
    default: 64,
    optional: true,
    help: 'Maximum number of repair jobs that run at the same time.',
  },
  host_shutdown: {
    type: choice('migrate', 'failover', 'stop'),
    default: 'migrate',
    optional: true,
    help: 'What happens to instances when their host is shut down. migrate: live-migrate them, and stop those that cannot be migrated. failover: also restart those on another node, where possible. stop: stop all of them. Stopped instances start again when the host is back.',
  },
  host_shutdown_ms: {
    type: integer(1, day_ms),
    unit: 'ms',
    default: 300_000,
    optional: true,
    help: 'Time limit for moving instances off a host that is shutting down. When systemd stops the service, at most 22 minutes of it are used.',
  },
  fix_storage_after_ms: {
    type: integer(0, day_ms),
    unit: 'ms',
    default: 600_000,
    optional: true,
    help: 'How long a secondary replica may be unreachable or failing before it is replaced by one on another node.',
  },
  drain_after_losses: {
    type: integer(0, 100),
    default: 3,
    optional: true,
    help: 'Drain a node that goes down this many times within one hour; 0 means never.',
  },
} as const satisfies Readonly<Record<string, HaParameter>>;

type Table = typeof ha_parameters;

const timing_parameters = ['renew_ms', 'lease_ms', 'guard_slack_ms', 'kill_ms', 'margin_ms'] as const;

export type HaTiming = Readonly<Record<(typeof timing_parameters)[number], number>>;

/** Named sets of the timing parameters, for `--ha profile=NAME`. Only their values are stored. */
export const ha_profiles: Readonly<Record<'default' | 'fast', HaTiming>> = {
  default: Object.fromEntries(
    timing_parameters.map((name) => [name, ha_parameters[name].default]),
  ) as HaTiming,
  fast: { renew_ms: 500, lease_ms: 3_500, guard_slack_ms: 500, kill_ms: 2_000, margin_ms: 500 },
};

/** A value for every HA parameter. */
export type HaValues = { readonly [K in keyof Table]: ValueOf<Table[K]['type']> };

export const ha_parameter_list = Object.entries<HaParameter>(ha_parameters) as readonly (readonly [
  keyof Table,
  HaParameter,
])[];

/** Leaves out the parameters that need a feature level and have their default. */
export function storedHa<T extends Partial<HaValues>>(ha: T): T {
  const stored = { ...ha };
  for (const [name, row] of ha_parameter_list) if (row.level && ha[name] === row.default) delete stored[name];
  return stored;
}

/** The time limit for moving instances off a host that is shutting down. */
export function hostShutdownMs(ha: { readonly host_shutdown_ms?: number }): number {
  return ha.host_shutdown_ms ?? ha_parameters.host_shutdown_ms.default;
}

/**
 * The maximum time for moving guests away while systemd stops the service. systemd forces the reboot or
 * poweroff after 30 minutes, and the remaining guests and the host's other services must have stopped by
 * then.
 */
export const longest_service_moves_ms = 22 * 60_000;
