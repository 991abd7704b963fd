/**
 * The cluster settings of a lab, which is a test cluster on one machine. They are those of
 * `skein cluster init`, except for the differences that are listed here.
 */
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { default_enabled_templates, isReplicated } from '../../src/config/disk-templates.ts';
import type { HaTiming } from '../../src/config/ha/ha-parameters.ts';
import type { SpecRange } from '../../src/config/model.ts';
import type { ClusterInitParams } from '../../src/node/services/api/api-types.ts';
import { defaultInitSettings, type InitSettings } from '../commands/cluster/init-settings.ts';
import { CliError } from '../runtime/exit-status.ts';
import { fileDir } from './layout.ts';
import type { LabRecord } from './record.ts';

/**
 * The instance size limits of a lab. Only the minimum is relaxed. The maximum repeats the default, because
 * the agent accepts only a complete range.
 */
const lab_bounds: SpecRange = {
  min: {
    'memory-size': 1,
    'cpu-count': 1,
    'disk-count': 0,
    'disk-size': 1,
    'nic-count': 0,
    'spindle-use': 0,
  },
  max: {
    'memory-size': 32_768,
    'cpu-count': 8,
    'disk-count': 16,
    'disk-size': 1_048_576,
    'nic-count': 8,
    'spindle-use': 12,
  },
};

/**
 * Each host regularly renews its lease, the permission to run highly available guests. With more hosts per
 * processor than this, the renewals alone would leave too little CPU time for anything else.
 */
const max_hosts_per_processor = 50;

/**
 * Returns slower lease timing if the lab has too many hosts for the default timing on this machine, and
 * otherwise null.
 */
export function crowdedLease({
  nodes,
  lease,
}: Pick<LabRecord, 'nodes' | 'lease'>): Pick<HaTiming, 'renew_ms' | 'lease_ms'> | null {
  const is_crowded = lease === 'default' && nodes.length > max_hosts_per_processor * availableParallelism();
  return is_crowded ? { renew_ms: 3_000, lease_ms: 30_000 } : null;
}

export interface Difference {
  readonly reason: string;
  /** The paths in the cluster's configuration that may differ. A path includes everything nested below it. */
  readonly paths: readonly string[];
  /** Returns the differing settings, or false or null if this difference does not apply to the lab. */
  settings(record: LabRecord): Partial<InitSettings> | false | null;
}

export const differences: readonly Difference[] = [
  {
    reason: 'The master IP is an address of the lab’s own network.',
    paths: ['master_ip', 'master_netmask'],
    settings: ({ master_ip }) =>
      master_ip !== '' && { master_ip, master_netmask: master_ip.includes(':') ? 64 : 24 },
  },
  {
    reason: 'A lab keeps all disks in its own directory.',
    paths: ['file_storage_dir', 'shared_file_storage_dir'],
    settings: ({ dir }) => ({ file_storage_dir: fileDir(dir), shared_file_storage_dir: join(dir, 'shared') }),
  },
  {
    reason: 'A lab’s guests are tiny, and often have no disk or no NIC.',
    paths: ['ipolicy.minmax.0.min'],
    settings: ({ real_defaults }) => !real_defaults && { ipolicy: { minmax: [lab_bounds] } },
  },
  {
    reason: 'A lab is there to lose hosts again and again, so it does not drain them for that.',
    paths: ['ha.drain_after_losses'],
    settings: ({ real_defaults }) => !real_defaults && { ha: { drain_after_losses: 0 } },
  },
  {
    reason: 'With --hypervisor fake, the guests are simulated.',
    paths: ['enabled_hypervisors', 'hvparams'],
    settings: ({ hypervisor }) => hypervisor === 'fake' && { enabled_hypervisors: [hypervisor] },
  },
  {
    reason: 'With --lease scaled, a test need not wait long for a failover or a repair.',
    paths: ['ha'],
    settings: ({ lease }) => lease === 'scaled' && { ha: { lease } },
  },
  {
    reason: 'The hosts of a very large lab get too little CPU time to renew their leases as often.',
    paths: ['ha.renew_ms', 'ha.lease_ms'],
    settings(record) {
      const ha = crowdedLease(record);
      return ha && { ha };
    },
  },
  {
    reason: 'Without namespaces, the hosts have no bridge, and two replicas would be the same file.',
    paths: ['nicparams', 'enabled_disk_templates', 'ipolicy.disk-templates'],
    settings: ({ namespaces }) =>
      !namespaces && {
        nicparams: { mode: 'user', link: '' },
        enabled_disk_templates: default_enabled_templates.filter((template) => !isReplicated(template)),
      },
  },
];

/** Parameters of the lab's cluster. */
export function initParams(record: LabRecord): ClusterInitParams {
  const [first] = record.nodes;
  if (!first) throw new CliError('the lab has no nodes', 'skein lab down');
  let settings = defaultInitSettings();
  for (const difference of differences) {
    const own = difference.settings(record);
    if (own) settings = { ...settings, ...own, ha: { ...settings.ha, ...own.ha } };
  }
  return { ...settings, cluster_name: 'lab', node_name: first.name, primary_ip: first.address };
}
