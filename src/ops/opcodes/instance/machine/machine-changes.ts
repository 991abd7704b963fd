/** Says beforehand what a guest will see after a change that cannot leave its machine as it is. Pure. */

import type { StateView } from '../../../../config/api.ts';
import { hypervisorHas } from '../../../../config/hypervisors/index.ts';
import { type Bus, chipsetOf, diskBus, isPci, nicBus } from '../../../../config/hypervisors/kvm-buses.ts';
import { claimedPciSlots, extraOptions } from '../../../../config/hypervisors/kvm-extra.ts';
import { diskController } from '../../../../config/hypervisors/kvm-scsi.ts';
import { machineOf } from '../../../../config/instances/machine/record.ts';
import type { Machine } from '../../../../config/instances/machine/schemas.ts';
import type { Cluster, Instance, Params } from '../../../../config/model.ts';
import { fillHvParams } from '../../../../config/params.ts';
import { clusterOf } from '../../common/lookup.ts';

const bus_names: Readonly<Record<Bus, string>> = {
  pci: 'the PCI bus',
  pcie: 'the PCI Express root bus',
  bridge: 'a PCI bridge',
  scsi: 'SCSI',
  sata: 'SATA',
  ide: 'IDE',
  ahci: 'the SATA controller of q35',
};

const max_names = 20;

function shortList(names: readonly string[]): string {
  const more = names.length > max_names ? ` and ${names.length - max_names} more` : '';
  return names.slice(0, max_names).join(', ') + more;
}

const named = (bus: Bus | undefined): string => (bus ? bus_names[bus] : 'another bus');

/** The beginning of a disk's name in /dev/disk/by-id, which its serial number follows. */
function idPrefix(bus: Bus | undefined): string {
  if (isPci(bus)) return 'virtio-';
  return bus === 'scsi' ? 'scsi-' : 'ata-';
}

function diskChange(old: Params, now: Params): string | null {
  const [from, to] = [diskBus(old), diskBus(now)];
  if (from === to)
    return diskController(old) === diskController(now)
      ? null
      : `its disks on the SCSI controller ${diskController(now)} instead of ${diskController(old)}, for which it needs a driver`;
  const names =
    idPrefix(from) === idPrefix(to)
      ? 'other names in /dev/disk/by-path'
      : `names in /dev/disk/by-id that begin with ${idPrefix(to)} instead of ${idPrefix(from)}`;
  return `its disks on ${named(to)} instead of ${named(from)}, with the same serial numbers but ${names}`;
}

function nicChange(old: Params, now: Params): string | null {
  const [from, to] = [old, now].map((params) => params['nic_type'] || 'paravirtual');
  if (from !== to) return `NICs of the model ${to} instead of ${from}, with the same MAC addresses`;
  if (nicBus(old) === nicBus(now)) return null;
  return `its NICs on ${named(nicBus(now))} instead of ${named(nicBus(old))}, so names that follow from their slots, such as ens31, change`;
}

function displacement({ disks, nics }: Machine, old: Params, now: Params): string | null {
  const claims = (params: Params) => claimedPciSlots(extraOptions(String(params['kvm_extra'] ?? '')));
  const slots = [...disks, ...nics].flatMap(({ address }) =>
    address && isPci(address.bus) && claims(now).includes(address.slot) && !claims(old).includes(address.slot)
      ? address.slot
      : [],
  );
  if (slots.length === 0) return null;
  return `another slot for the disk or NIC in PCI slot ${slots.join(' and ')}, which kvm_extra takes`;
}

function differences(machine: Machine, old: Params, now: Params): readonly string[] {
  const [old_uuid, uuid] = [old, now].map((params) => params['smbios_uuid'] || machine.system_uuid);
  const [old_chipset, chipset] = [old, now].map((params) => chipsetOf(params) ?? params['machine_version']);
  return [
    uuid === old_uuid ? null : `the system UUID ${uuid} instead of ${old_uuid}`,
    chipset === old_chipset ? null : `the chipset ${chipset} instead of ${old_chipset}`,
    machine.disks.length > 0 ? diskChange(old, now) : null,
    machine.nics.length > 0 ? nicChange(old, now) : null,
    displacement(machine, old, now),
  ].filter((text) => text !== null);
}

/** Returns the warnings for a change of an instance's own parameters or of its OS. */
export function instanceChanges(state: StateView, before: Instance, after: Instance): readonly string[] {
  if (!hypervisorHas(before.hypervisor, 'qemu') || before.forthcoming) return [];
  const [old, now] = [before, after].map((instance) => fillHvParams(clusterOf(state), instance));
  return differences(machineOf(state, before), old!, now!).map(
    (text) => `from its next start, the guest will see ${text}`,
  );
}

/** Returns the warnings for a change of the parameters that instances inherit. */
export function defaultChanges(state: StateView, after: Cluster): readonly string[] {
  const affected = new Map<string, string[]>();
  const note = (text: string, name: string) => affected.set(text, [...(affected.get(text) ?? []), name]);
  for (const instance of state.list('instances')) {
    if (!hypervisorHas(instance.hypervisor, 'qemu') || instance.forthcoming) continue;
    const [old, now] = [clusterOf(state), after].map((cluster) => fillHvParams(cluster, instance));
    for (const text of differences(machineOf(state, instance), old!, now!))
      note(`from its next start, each of these guests will see ${text}`, instance.name);
    const { machine: _record, ...unrecorded } = instance;
    const [inherited, new_default] = [clusterOf(state), after].map((cluster) =>
      chipsetOf(fillHvParams(cluster, unrecorded)),
    );
    if (inherited !== new_default && new_default !== chipsetOf(now!))
      note(
        `these guests keep the chipset ${chipsetOf(now!)} until machine_version is set on the instance itself`,
        instance.name,
      );
  }
  return [...affected].map(([text, names]) => `${text}: ${shortList(names)}`);
}

/** Returns a warning that names the guests whose machines depend on their records. */
export function downgradeChanges(state: StateView): readonly string[] {
  const seen = ({ system_uuid, cloud_init_id, chipset, serials, disks, nics }: Machine): string =>
    JSON.stringify([
      [system_uuid, cloud_init_id, chipset, serials],
      [disks, nics].map((devices) => devices.map(({ ordinal }) => ordinal)),
    ]);
  const names = state
    .list('instances')
    .filter(({ hypervisor }) => hypervisorHas(hypervisor, 'qemu'))
    .filter(({ machine, ...unrecorded }) => machine && seen(machine) !== seen(machineOf(state, unrecorded)))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    `below feature level 7, machines are not recorded; from their next start, these guests will see another system UUID or chipset, or their disks and NICs in other places and under other names: ${shortList(names)}`,
  ];
}
