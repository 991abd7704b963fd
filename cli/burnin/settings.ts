/** Reads the options of `skein cluster burnin`, which tests the cluster with small temporary guests. */
import { template_without_disks } from '../../src/config/disk-templates.ts';
import { type KeyValues, parseHypervisorParams, parseKeyValues, parseWhole } from '../options/key-values.ts';
import { typeHypervisorParams } from '../options/param-types.ts';
import { parseSize } from '../options/sizes.ts';
import { usageError } from '../runtime/exit-status.ts';
import { least_disk_mib, least_memory_mib } from './guest/image.ts';

/** Options that are true by default. Each becomes false if its `--no-` option is given. */
type Switches = Readonly<
  Record<
    | 'hardware'
    | 'disks'
    | 'nics'
    | 'privateNetwork'
    | 'migrate'
    | 'failover'
    | 'move'
    | 'snapshot'
    | 'backup'
    | 'importexport',
    boolean
  >
>;

export interface BurninOptions extends Switches {
  readonly diskTemplate?: string;
  readonly nodes?: string;
  readonly automaticFailover?: string;
  readonly devicePool?: readonly string[];
  readonly parallel?: boolean;
  readonly diskSize: string;
  readonly diskGrowth: string;
  readonly diskParameters?: string;
  readonly memSize?: string;
  readonly maxmemSize?: string;
  readonly vcpuCount: string;
  readonly hypervisorParameters?: string;
  readonly nicParameters?: string;
  readonly keepInstances?: boolean;
  readonly cleanUp?: boolean;
  readonly reason?: string;
  readonly verbose?: boolean;
  readonly force?: boolean;
}

export interface Settings extends BurninOptions {
  readonly disk_mib: number;
  readonly growth_mib: number;
  readonly memory_mib: number;
  readonly vcpus: number;
  readonly hvparams: Readonly<Record<string, unknown>>;
  readonly disk_params: KeyValues;
  readonly nic_params: KeyValues;
}

export const guest_hypervisor = 'kvm';

/**
 * The test guest needs these hypervisor parameters, whatever the cluster's defaults are. It inherits all
 * other parameters, such as those of migration.
 */
const needed_hvparams = {
  boot_order: 'disk',
  kernel_path: '',
  initrd_path: '',
  uefi: false,
  secure_boot: false,
  tpm: false,
  disk_type: 'paravirtual',
  nic_type: 'paravirtual',
  serial_console: true,
  acpi: true,
  mem_path: '',
  cpu_mask: 'all',
  cpu_cores: 0,
  cpu_sockets: 0,
  cpu_threads: 0,
};

/** Ganeti takes a size for each disk. The test guest has one disk, so only the first size counts. */
function sizeOf(text: string, option: string, least_mib: number): number {
  const mib = parseSize(text.split(',')[0]!, option);
  if (mib >= least_mib) return mib;
  throw usageError(`${option}: ${text} is too small for the test guest`, `${option} ${least_mib}m`);
}

function hvparamsOf(text: string | undefined): Settings['hvparams'] {
  if (text === undefined) return needed_hvparams;
  const { hypervisor, values } = parseHypervisorParams(text, '-H');
  if (hypervisor && hypervisor !== guest_hypervisor)
    throw usageError(`the test guest does not run on the hypervisor ${hypervisor}`, `-H ${guest_hypervisor}`);
  return { ...needed_hvparams, ...typeHypervisorParams(values) };
}

export function readSettings(options: BurninOptions): Settings {
  const { diskParameters, nicParameters } = options;
  const disk_params = diskParameters ? parseKeyValues(diskParameters, '--disk-parameters') : {};
  if ('adopt' in disk_params)
    throw usageError(
      'a burn-in would destroy the data of an adopted volume',
      'the same command without adopt',
    );
  return {
    ...options,
    backup: options.backup && options.importexport,
    disk_mib: sizeOf(options.diskSize, '--disk-size', least_disk_mib),
    growth_mib: sizeOf(options.diskGrowth, '--disk-growth', 0),
    memory_mib: sizeOf(options.memSize ?? options.maxmemSize ?? '64m', '--mem-size', least_memory_mib),
    vcpus: parseWhole(options.vcpuCount, '--vcpu-count', 1),
    hvparams: hvparamsOf(options.hypervisorParameters),
    disk_params,
    nic_params: nicParameters ? parseKeyValues(nicParameters, '--nic-parameters') : {},
  };
}

/**
 * Lists the tests that the options exclude. The report shows them, so that a partial run is not mistaken for
 * a complete run.
 */
export function skippedByOptions(settings: Settings): readonly string[] {
  const parts = [
    settings.diskTemplate !== undefined && `disk templates other than ${settings.diskTemplate}`,
    settings.nodes !== undefined && `nodes other than ${settings.nodes}`,
    !settings.hardware && 'the hardware',
    !settings.disks && 'the disk templates',
    !settings.migrate && 'live migration',
    !settings.failover && 'planned failovers',
    !settings.move && 'moves',
    !settings.snapshot && 'snapshots',
    !settings.backup && 'backups',
    settings.growth_mib === 0 && 'the growth of disks',
    settings.nics ? !settings.privateNetwork && 'a private network' : 'networks',
  ];
  return parts.flatMap((part) => (part ? `${part}, as requested` : []));
}

/**
 * Whether a run that passes proves its hosts. A run on some of the hosts or templates counts too, so that a
 * new host can be tested alone, but only if one of those templates has disks.
 */
export function isComplete({ nodes: _nodes, diskTemplate, ...steps }: Settings): boolean {
  const has_disks = diskTemplate?.split(',').some((name) => name !== template_without_disks) ?? true;
  return has_disks && skippedByOptions(steps).length === 0;
}
