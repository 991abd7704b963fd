/**
 * The choices of the hardware profile that last from a guest's boot until it stops. They are written into the
 * parameters of its record, from which a migration starts the target's QEMU. None of them moves or replaces
 * a device, so an installed system still boots. This module does no I/O.
 */
import { withImpliedMachine } from '../../../../config/hypervisors/kvm-firmware.ts';
import { hasProfile, machineInVersion } from '../../../../config/hypervisors/kvm-profile.ts';
import type { GuestSpec } from '../../types.ts';
import { flag, str } from '../hardware/guest-devices.ts';
import { hasReservedSlot } from '../hardware/pci-slots.ts';

/** The version of Debian 12's QEMU, so that a guest can migrate there wherever it has booted. */
const machine_version = '7.2';
/** Each queue costs a thread on the host. */
const most_nic_queues = 8;

/** Whether the guest's memory is meant to stay allocated. */
const keepsMemory = ({ exclusive_memory, hvparams }: GuestSpec): boolean =>
  exclusive_memory === true ||
  str(hvparams, 'mem_path') !== '' ||
  /prealloc|mem-lock|mem-path|vfio/.test(str(hvparams, 'kvm_extra'));

/**
 * Returns a guest that is about to boot, with the profile's choice for each parameter that is not set.
 * @param machines The machine types that this host's QEMU has.
 */
export function withProfile(guest: GuestSpec, machines: readonly string[]): GuestSpec {
  const { hvparams } = guest;
  if (!hasProfile(hvparams)) return guest;
  const type = str(withImpliedMachine(hvparams), 'machine_version', 'pc');
  if (!/^(pc|q35)/.test(type)) return guest;
  const extra = str(hvparams, 'kvm_extra');
  const has_virtio_nics = str(hvparams, 'nic_type', 'paravirtual') === 'paravirtual';
  const choices = {
    virtio_net_queues: has_virtio_nics ? Math.min(guest.vcpus, most_nic_queues) : 1,
    virtio_rng: !extra.includes('virtio-rng') && hasReservedSlot(hvparams),
    free_page_reporting: !extra.includes('virtio-balloon') && !keepsMemory(guest),
    hyperv_extended: flag(hvparams, 'hyperv', false),
    rtc_driftfix: true,
  };
  const chosen = Object.entries(choices).map(([name, choice]) => [name, hvparams[name] ?? choice]);
  const pinned = machineInVersion(type, machine_version);
  const machine = machines.includes(pinned) && { machine_version: pinned };
  return { ...guest, hvparams: { ...hvparams, ...Object.fromEntries(chosen), ...machine } };
}
