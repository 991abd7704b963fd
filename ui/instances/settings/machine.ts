/**
 * Converts the guest type, the firmware and the boot order of a KVM guest to and from hypervisor parameters.
 */
import { type Action, keyValues } from '../../actions/action.ts';
import { modify } from '../hardware-actions.ts';

export interface Machine {
  readonly guest: string;
  readonly firmware: string;
  readonly boot_order: string;
  readonly tpm: boolean;
}

export type MachineParams = Readonly<Record<string, string>>;
type Labels = Readonly<Record<string, string>>;

export const guest_types: Labels = { linux: 'Linux or other', windows: 'Windows' };
export const firmwares: Labels = { bios: 'BIOS', uefi: 'UEFI', secure: 'UEFI with Secure Boot' };
const boot_devices: Labels = { disk: 'Disk', cdrom: 'CD-ROM', network: 'Network', floppy: 'Floppy' };

export const bootOrderText = (order: string): string =>
  order
    .split(',')
    .map((device) => boot_devices[device] ?? device)
    .join(', ');

export const machineOf = (hvparams: Readonly<Record<string, unknown>>): Machine => ({
  guest: hvparams['hyperv'] ? 'windows' : 'linux',
  firmware: hvparams['secure_boot'] ? 'secure' : hvparams['uefi'] ? 'uefi' : 'bios',
  boot_order: String(hvparams['boot_order'] ?? 'disk'),
  tpm: Boolean(hvparams['tpm']),
});

/**
 * Returns the hypervisor parameters that differ. A new guest type does not change the devices, because the
 * installed system may have no drivers for others.
 */
export const machineChanges = (
  before: Machine,
  { guest, firmware, boot_order, tpm }: Machine,
): MachineParams => ({
  ...(guest !== before.guest && {
    hyperv: String(guest === 'windows'),
    use_localtime: String(guest === 'windows'),
  }),
  ...(firmware !== before.firmware && {
    uefi: String(firmware !== 'bios'),
    secure_boot: String(firmware === 'secure'),
  }),
  ...(boot_order !== before.boot_order && { boot_order }),
  ...(tpm !== before.tpm && { tpm: String(tpm) }),
});

export const machineAction = (name: string, hvparams: MachineParams): Action => ({
  title: `Change the machine of ${name}`,
  verb: 'Save',
  text: 'The change takes effect at the next start. A system that was installed for a BIOS usually does not boot with UEFI, or the other way around.',
  ...modify(name, ['-H', keyValues(hvparams)], { hvparams }),
});
