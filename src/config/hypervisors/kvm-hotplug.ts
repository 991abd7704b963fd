/** The parameters of `kvm` that prepare a guest for hotplug, and what they cannot be combined with. */
import type { Params } from '../model.ts';
import { extraOptions } from './kvm-extra.ts';
import { withImpliedMachine } from './kvm-firmware.ts';
import { bool, integer, type ParameterTable, parameterSince, size } from './parameter.ts';
import type { Conflict } from './traits.ts';

/** More vCPUs than this would need an emulated IOMMU. */
const vcpu_limit = 255;
const memory_limit_mib = 4 * 1024 * 1024;

export const hotplug_parameters: ParameterTable = {
  max_vcpus: parameterSince(
    3,
    'guest',
    integer(0, vcpu_limit),
    'Number of vCPUs up to which the running guest can grow; 0 disables vCPU hotplug',
  ),
  max_memory: parameterSince(
    3,
    'guest',
    size(memory_limit_mib),
    'Memory up to which the running guest can grow; 0 disables memory hotplug',
  ),
  q35_hotplug: parameterSince(
    3,
    'guest',
    bool,
    'On q35, put disks and NICs on a PCI bridge that supports hotplug; new q35 instances get true',
  ),
};

export const isQ35 = (params: Params): boolean => /^(pc-)?q35/.test(String(params['machine_version']));

/**
 * Turns on `q35_hotplug` by default for a new q35 instance. Its PCI bridge changes the names that a guest
 * gives its NICs, so it is only a default for systems that are not installed yet.
 */
export function hotplugForNewInstance(params: Params, level: number): Params {
  return level >= 3 && isQ35(withImpliedMachine(params)) && params['q35_hotplug'] === undefined
    ? { q35_hotplug: true }
    : {};
}

/**
 * The options of `kvm_extra` that would override a maximum, or that would have to change with each hotplug.
 */
const overriding = { max_vcpus: ['-smp', '-numa'], max_memory: ['-m', '-numa'] };

function maximumProblem(params: Params, options: readonly string[]): string | null {
  if (params['acpi'] === false) return 'requires acpi';
  if (/^(isapc|microvm|none)/.test(String(params['machine_version'])))
    return 'requires the machine type pc or q35';
  const option = extraOptions(String(params['kvm_extra'] ?? '')).find(({ name }) => options.includes(name));
  return option === undefined ? null : `cannot be combined with ${option.name} in kvm_extra`;
}

/**
 * Checks that `max_vcpus` matches the CPU topology, which describes all vCPUs that the guest may ever have.
 */
function topologyProblem(params: Params): string | null {
  const given = ['cpu_sockets', 'cpu_cores', 'cpu_threads'].filter((name) => params[name]);
  const product = given.reduce((all, name) => all * Number(params[name]), 1);
  const most = Number(params['max_vcpus']);
  // QEMU computes the sockets or the cores, but never the threads.
  const exact = given.includes('cpu_sockets') && given.includes('cpu_cores');
  if (exact ? most === product : most % product === 0) return null;
  return `must be ${exact ? 'equal to' : 'a multiple of'} ${given.join(' * ')} (${product})`;
}

/**
 * QEMU gives a named CPU model 40 address bits, and refuses to start if the slots and the PCI devices do not
 * fit.
 */
function addressProblem(params: Params): string | null {
  const max_gib = 896;
  const has_more_bits = /^(host\b|$)|phys-bits/.test(String(params['cpu_type'] ?? ''));
  if (has_more_bits || Number(params['max_memory']) <= max_gib * 1024) return null;
  return `is above ${max_gib} GiB, which requires cpu_type=host or a cpu_type with phys-bits`;
}

export function hotplugConflicts(params: Params): readonly Conflict[] {
  return Object.entries(overriding).flatMap(([name, options]) => {
    if (!params[name]) return [];
    const problem =
      maximumProblem(params, options) ??
      (name === 'max_vcpus' ? topologyProblem(params) : addressProblem(params));
    return problem === null
      ? []
      : [{ name, text: `hypervisor parameter ${name}=${params[name]} ${problem}` }];
  });
}
