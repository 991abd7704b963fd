/** Checks the parameters of a guest on the host that is to run it. */
import { kvmParameterConflict } from '../../../config/hypervisors/kvm.ts';
import { firmwareConflicts } from '../../../config/hypervisors/kvm-firmware.ts';
import { kvm_parameters } from '../../../config/hypervisors/kvm-parameters.ts';
import { valueProblem } from '../../../config/hypervisors/parameter.ts';
import { DriverError } from '../../types.ts';
import type { GuestSpec } from '../types.ts';
import { likeGaneti } from './hardware/guest-devices.ts';

/**
 * A parameter that is missing or null has its default.
 * @throws DriverError `invalid`, naming the parameter, its value and what was expected
 */
export function validateKvmParameters(hvparams: GuestSpec['hvparams']): void {
  for (const [name, value] of Object.entries(hvparams)) {
    // The SPICE parameters are ignored while SPICE is disabled.
    if (name.startsWith('spice_') && !hvparams['spice_bind']) continue;
    if (name === 'hardware_revision') {
      if (likeGaneti(hvparams)) continue;
      const message = `the guest has virtual hardware revision ${value}, which this host does not support`;
      throw new DriverError('invalid', message, 'upgrade Skein on this host');
    }
    if (!Object.hasOwn(kvm_parameters, name)) {
      const message = `unknown kvm hypervisor parameter "${name}"`;
      throw new DriverError('invalid', message, 'skein instance list-parameters kvm');
    }
    const problem = valueProblem(kvm_parameters, name, value);
    if (problem !== null) throw new DriverError('invalid', problem);
  }
  const conflict = kvmParameterConflict(hvparams) ?? firmwareConflicts(hvparams)[0] ?? null;
  if (conflict !== null) throw new DriverError('invalid', conflict.text);
  if (hvparams['disk_aio'] === 'native' && hvparams['disk_cache'] !== 'none') {
    const cache = JSON.stringify(hvparams['disk_cache'] ?? 'default');
    throw new DriverError(
      'invalid',
      `hypervisor parameter disk_aio="native" requires disk_cache=none, not ${cache}`,
    );
  }
}
