/**
 * The settings that the interface offers. Their types, ranges and defaults come from the cluster's own
 * tables.
 */
import {
  type ClusterParameter,
  type ClusterParameterName,
  cluster_parameters,
} from '../../src/config/cluster/cluster-parameters.ts';
import { default_beparams, default_nicparams } from '../../src/config/defaults.ts';
import { type HaParameter, ha_parameters } from '../../src/config/ha/ha-parameters.ts';
import { choice, integer, number, text } from '../../src/config/value-types.ts';
import { reworded } from '../actions/refusal.ts';
import type { Setting, Value } from './setting.ts';

export interface Section {
  readonly title: string;
  readonly settings: readonly Setting[];
}

function parameter(name: ClusterParameterName, label: string, more: Partial<Setting> = {}): Setting {
  const row: ClusterParameter = cluster_parameters[name];
  const flag = /--[\w-]+/.exec(row.flag ?? '')?.[0] ?? '';
  return { name, label, flag, help: `${row.help}.`, type: row.type, fallback: row.default as Value, ...more };
}

/** The default values. They are needed here, because the cluster stores only the values that were set. */
const defaults: Readonly<Record<string, Value>> = { ...default_beparams, ...default_nicparams };

const inSet = (name: ClusterParameterName, key: string, label: string, more: Partial<Setting>): Setting =>
  parameter(name, label, { key, fallback: defaults[key] ?? '', ...more });

function ha(key: keyof typeof ha_parameters, label: string, more: Partial<Setting> = {}): Setting {
  const { type, help, unit, default: fallback }: HaParameter = ha_parameters[key];
  return inSet('ha', key, label, { type, help, fallback, unit: unit === 'ms' ? unit : undefined, ...more });
}

const inherited = 'It also applies to existing instances without a value of their own, at their next start.';
const memory = { type: integer(1, 64 * 1024 ** 2), unit: 'mib' } as const;
const ratio = (key: string, label: string, help: string): Setting =>
  inSet('ipolicy', key, label, { flag: `--ipolicy-${key}`, type: number(0.01, 10_000), help });

export const cluster_sections: readonly Section[] = [
  {
    title: 'General',
    settings: [
      parameter('require_authentication', 'Require authentication'),
      parameter('candidate_pool_size', 'Voting nodes'),
      parameter('max_running_jobs', 'Concurrent jobs'),
      parameter('enabled_hypervisors', 'Hypervisors'),
      parameter('mac_prefix', 'MAC prefix'),
    ],
  },
  {
    title: 'Audit trail',
    settings: [
      parameter('audit_days', 'Days to keep'),
      parameter('audit_size', 'Size limit in MiB'),
      parameter('audit_syslog', 'Syslog server'),
    ],
  },
  {
    title: 'Instance defaults',
    settings: [
      inSet('beparams', 'vcpus', 'vCPUs', { type: integer(1, 1024), help: inherited }),
      inSet('beparams', 'maxmem', 'Memory', { ...memory, help: inherited }),
      inSet('beparams', 'minmem', 'Minimum memory', {
        ...memory,
        help: 'Ballooning leaves a guest at least this much.',
      }),
      inSet('nicparams', 'mode', 'NIC mode', {
        type: choice('bridged', 'routed', 'openvswitch', 'user'),
        words: { openvswitch: 'Open vSwitch', user: 'NAT by QEMU' },
        help: inherited,
      }),
      inSet('nicparams', 'link', 'NIC link', { type: text(), help: 'The bridge, switch or routing table.' }),
    ],
  },
  {
    title: 'Storage',
    settings: [
      parameter('enabled_disk_templates', 'Disk templates'),
      parameter('file_storage_dir', 'Local directory'),
      parameter('shared_file_storage_dir', 'Shared directory'),
      parameter('volume_group_name', 'Volume group'),
    ],
  },
  {
    title: 'Placement',
    settings: [
      parameter('balancing', 'Automatic balancing', {
        type: choice('off', 'on', 'load'),
        words: { load: 'On, with measured load' },
        help: 'The cluster migrates instances to spread them evenly. With measured load, it also relieves nodes whose CPUs stay busy.',
      }),
      ratio('vcpu-ratio', 'CPU overcommit', 'The maximum number of virtual CPUs per physical CPU.'),
      ratio('memory-ratio', 'Memory overcommit', 'The maximum ratio of instance memory to node memory.'),
    ],
  },
];

export const timing_section: Section = {
  title: 'Failover timing',
  settings: [
    ha('renew_ms', 'Heartbeat interval', { help: 'How often each node renews its lease.' }),
    ha('lease_ms', 'Lease', {
      refusal: reworded('lease_ms', 'Enter at least three times the heartbeat interval.'),
      help: 'A node that is cut off pauses its guests within this time. It is at least three heartbeats.',
    }),
    ha('guard_slack_ms', 'Time to freeze guests'),
    ha('kill_ms', 'Time to kill guests'),
    ha('margin_ms', 'Safety margin', { help: 'It is added to the failover timeout.' }),
  ],
};

export const ha_sections: readonly Section[] = [
  {
    title: 'Repair',
    settings: [
      ha('autorepair', 'Automatic repair', {
        words: {
          off: 'Off (no failover)',
          'fix-storage': 'Replace replicas (no failover)',
          migrate: 'Migrate (no failover)',
          failover: 'Fail over',
          reinstall: 'Reinstall if the disks are lost (erases their data)',
        },
      }),
      ha('max_repairs', 'Concurrent repairs'),
      ha('fix_storage_after_ms', 'Replace a replica after'),
      ha('drain_after_losses', 'Failures before a drain'),
    ],
  },
  timing_section,
  {
    title: 'Hosts',
    settings: [
      ha('host_shutdown', 'At host shutdown', {
        words: {
          migrate: 'Migrate guests, or stop them',
          failover: 'Migrate guests, or restart them elsewhere',
          stop: 'Stop guests',
        },
        help: 'Stopped guests start again when the host is back.',
      }),
      ha('host_shutdown_ms', 'Time to move guests'),
      ha('power_off', 'Power off a lost host'),
      ha('power_off_after_ms', 'Power it off after'),
    ],
  },
  {
    title: 'Spare capacity',
    settings: [
      parameter('admission', 'If N+1 would be lost', { words: { off: 'Allow' } }),
      parameter('admission_loss', 'Failures to plan for'),
    ],
  },
];
