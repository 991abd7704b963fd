/**
 * The hardware profile of `kvm`, and the parameters of the hardware that it adds. This file has the choices
 * that follow from the configuration alone. The driver makes the others when it starts QEMU
 * (drivers/hypervisor/kvm/profile). Never change what a guest sees of a released profile. Add a new one.
 */
import type { Params } from '../value-types.ts';
import { bool, integer, oneOf, type ParameterTable, parameterSince } from './parameter.ts';

export const newest_profile = 'tuned-1';

export const profile_parameters: ParameterTable = {
  hardware_profile: parameterSince(
    6,
    'guest',
    oneOf('none', newest_profile),
    'Choose fast virtual hardware for the parameters that are not set; skein setup sets tuned-1',
  ),
  disk_iothreads: parameterSince(
    6,
    'host',
    integer(0, 16),
    'Number of I/O threads that share the paravirtual disks; ignored before QEMU 10',
  ),
  virtio_rng: parameterSince(6, 'guest', bool, 'Add a source of random numbers (virtio-rng)'),
  free_page_reporting: parameterSince(
    6,
    'guest',
    bool,
    'Let the guest return its free memory to the host through the balloon device',
  ),
  hyperv_extended: parameterSince(
    6,
    'guest',
    bool,
    'With hyperv, also offer the enlightenments tlbflush, frequencies and stimer-direct',
  ),
  rtc_driftfix: parameterSince(
    6,
    'guest',
    bool,
    "Deliver missed ticks of the hardware clock later, so that a busy Windows guest's time stays right",
  ),
};

export const hasProfile = (params: Params): boolean => params['hardware_profile'] === newest_profile;

/** An instance's own values of these parameters affect what it inherits. */
export const profile_inputs: readonly string[] = ['hardware_profile', 'machine_version', 'secure_boot'];

/** These replace the built-in defaults. Null leaves the choice to the driver. */
export const profile_defaults: Params = {
  disk_discard: 'unmap',
  vmgenid: true,
  disk_aio: null,
  virtio_net_queues: null,
};

/**
 * Returns the parameter with which a guest from another cluster keeps its profile, or its lack of one.
 * @param there The guest's parameters in that cluster, with inherited ones filled in.
 * @param here Those that it would have in this cluster.
 */
export function keptProfile(there: Params, here: Params): Params {
  if (hasProfile(there)) return { hardware_profile: there['hardware_profile']! };
  return here['hardware_profile'] ? { hardware_profile: 'none' } : {};
}

/** Returns the machine type `pc` or `q35` in the given version. Other types are returned unchanged. */
export function machineInVersion(type: string, version: string): string {
  if (type === 'q35') return `pc-q35-${version}`;
  return type === 'pc' ? `pc-i440fx-${version}` : type;
}

/**
 * Applies the version of an inherited machine type to a guest that needs the other chipset, as Windows does.
 * @param layers The layers from which `filled` was merged. The last one is the instance's own.
 */
export function withPinnedMachine(filled: Params, layers: readonly (Params | undefined)[]): Params {
  const types = layers.map((layer) => layer?.['machine_version']);
  const version = types.map((type) => /^pc-(?:i440fx|q35)-(.+)/.exec(String(type))?.[1]).findLast(Boolean);
  if (version === undefined) return filled;
  const implies_q35 = filled['secure_boot'] === true && types.at(-1) === undefined;
  const type = implies_q35 ? 'q35' : String(filled['machine_version'] ?? '');
  return { ...filled, machine_version: machineInVersion(type, version) };
}
