/** Describes the machine of an instance for its users. */

import { type Bus, diskBus, nicBus } from '../../hypervisors/kvm-buses.ts';
import type { Instance, Params } from '../../model.ts';
import { nicName, serialOf } from './record.ts';
import type { Place } from './schemas.ts';

/** `slot` is null until the host has reported one for the configured bus. */
interface ShownAddress {
  readonly bus: Bus | null;
  readonly slot: number | null;
}

export interface ShownMachine {
  readonly system_uuid: string;
  readonly chipset: string | null;
  readonly cloud_init_id: string;
  readonly disks: readonly (ShownAddress & { readonly serial: string })[];
  readonly nics: readonly (ShownAddress & { readonly mac: string; readonly name: string })[];
}

const addressOn = (bus: Bus | undefined, { address }: Place): ShownAddress => ({
  bus: bus ?? null,
  slot: address && address.bus === bus ? address.slot : null,
});

/** @param hvparams The instance's parameters, with inherited ones filled in. */
export function showMachine({ machine, nics }: Instance, hvparams: Params): ShownMachine | null {
  if (machine === undefined) return null;
  return {
    system_uuid: String(hvparams['smbios_uuid'] || machine.system_uuid),
    chipset: machine.chipset ?? null,
    cloud_init_id: machine.cloud_init_id,
    disks: machine.disks.map((disk) => ({
      serial: serialOf(machine, disk.uuid),
      ...addressOn(diskBus(hvparams), disk),
    })),
    nics: machine.nics.map((nic, at) => ({
      mac: nics[at]!.mac,
      name: nicName(nic.ordinal),
      ...addressOn(nicBus(hvparams), nic),
    })),
  };
}
