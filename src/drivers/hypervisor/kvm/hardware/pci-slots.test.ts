import assert from 'node:assert/strict';
import test from 'node:test';
import { guestSpec, nicSpec } from '../../../testing/guest-spec.ts';
import type { GuestSpec } from '../../types.ts';
import { freeSlots, plugProblem, withSlots } from './pci-slots.ts';

const disk = (at: number) => ({ path: `/d${at}`, mode: 'rw' as const, uuid: `disk-${at}` });
const many = (disks: number, nics: number, hvparams: GuestSpec['hvparams'] = {}): GuestSpec =>
  guestSpec({
    hvparams,
    disks: Array.from({ length: disks }, (_, at) => disk(at)),
    nics: Array.from({ length: nics }, (_, index) => nicSpec({ index, uuid: `nic-${index}` })),
  });
const slots = ({ disks, nics }: GuestSpec) => [disks.map(({ slot }) => slot), nics.map(({ slot }) => slot)];

test('disks from the first slot that is not reserved, NICs from the last: they do not move each other', () => {
  assert.deepEqual(slots(withSlots(many(2, 2))), [
    [12, 13],
    [31, 30],
  ]);
  assert.deepEqual(slots(withSlots(many(3, 1))), [[12, 13, 14], [31]]);
  assert.deepEqual(slots(withSlots(many(1, 1, { kvm_pci_reservations: 0 }))), [[4], [31]]);
  assert.deepEqual(slots(withSlots(many(1, 1, { disk_type: 'ide' }))), [[undefined], [31]]);
  // With more devices than slots, or on a machine type without slots for them, QEMU chooses the addresses.
  for (const guest of [many(16, 8), many(1, 1, { machine_version: 'q35' })])
    assert.equal(withSlots(guest), guest);
});

test('a NIC stays where it was in Ganeti, whatever comes or goes', () => {
  const from = (disks: number, ...wanted: number[]): GuestSpec => {
    const guest = many(disks, wanted.length + 1);
    return {
      ...guest,
      nics: guest.nics.map((nic, at) => (at in wanted ? { ...nic, wanted_slot: wanted[at]! } : nic)),
    };
  };
  assert.deepEqual(slots(withSlots(from(1, 13))), [[12], [13, 31]]);
  assert.deepEqual(slots(withSlots(from(3, 13, 14))), [
    [12, 15, 16],
    [13, 14, 31],
  ]);
  // Two NICs want the same slot, and the third wants a slot that is now reserved.
  assert.deepEqual(slots(withSlots(from(1, 13, 13, 5))), [[12], [13, 31, 30, 29]]);
});

const scsi = { disk_type: 'scsi-hd', scsi_controller_type: 'virtio-scsi-pci', hardware_revision: 2 };
const both = { disks: true, nics: true, more: 2 };
const table: readonly (readonly [string, GuestSpec, RegExp | null])[] = [
  ['a guest of the usual kind', withSlots(many(2, 2)), null],
  ['its machine by full name', withSlots(many(1, 1, { machine_version: 'pc-i440fx-7.2' })), null],
  ['q35', many(1, 1, { machine_version: 'q35' }), /without the hypervisor parameter q35_hotplug/],
  ['q35 with the bridge', withSlots(many(1, 1, { machine_version: 'pc-q35-7.2', q35_hotplug: true })), null],
  ['no PCI bus', many(1, 1, { machine_version: 'isapc' }), /machine_version is isapc, but hotplug needs pc/],
  ['no ACPI', withSlots(many(1, 1, { acpi: false })), /acpi is off/],
  ['disks that are not on PCI', withSlots(many(1, 1, { disk_type: 'ide' })), /disk_type is ide/],
  ['SCSI', withSlots(many(1, 1, scsi)), null],
  ['SCSI on lsi', many(1, 1, { ...scsi, scsi_controller_type: 'lsi' }), /lsi, but hotplug needs virtio-scsi/],
  ['SCSI of the first revision', many(1, 1, { ...scsi, hardware_revision: null }), /needs a restart/],
  ['SCSI devices in kvm_extra', many(1, 1, { ...scsi, kvm_extra: '-device scsi-cd' }), /IDs .* not known/],
  ['an ISA card', withSlots(many(1, 1, { nic_type: 'ne2k_isa' })), /ne2k_isa/],
  ['started by an earlier version', many(1, 1), /no fixed PCI slots/],
  ['full', withSlots(many(14, 5)), /PCI slots: 2 needed, 1 free/],
];
for (const [what, guest, expected] of table) {
  test(`while it runs: ${what}`, () => {
    const problem = plugProblem(guest, both);
    if (expected === null) assert.equal(problem, null);
    else assert.match(String(problem), expected);
  });
}

test('SCSI disks need no PCI slots, but every host must know their IDs', () => {
  const guest = many(1, 1, { ...scsi, machine_version: 'q35' });
  const change = { disks: true, nics: false, more: 1 };
  assert.equal(plugProblem(guest, change), null);
  assert.match(String(plugProblem(guest, { ...change, older_hosts: true })), /needs feature level 3/);
});

test('a slot that became free is used again', () => {
  const guest = withSlots(many(3, 1));
  const left = { ...guest, disks: guest.disks.filter(({ slot }) => slot !== 13) };
  assert.deepEqual([freeSlots(left)[0], freeSlots(left).at(-1)], [13, 30]);
});
