/** Linux boots through the BIOS from each controller that an import keeps, and uses each NIC model. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { keptParams } from '../../cli/import/kept-hardware.ts';
import type { OvfMachine } from '../../cli/ovf/descriptor.ts';
import { replacedDevices } from '../../cli/ovf/machine-settings.ts';
import { disksOn, plainMachine } from '../../cli/ovf/testing/plain-machine.ts';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { askMonitor } from '../../src/drivers/hypervisor/kvm/testing/guest-faults.ts';
import { consoleOf, type Side, twoHosts } from '../../src/drivers/hypervisor/kvm/testing/migration.ts';
import type { GuestSpec } from '../../src/drivers/hypervisor/types.ts';
import { guestSpec, nicSpec } from '../../src/drivers/testing/guest-spec.ts';
import { waitFor } from '../../src/drivers/testing/wait-for.ts';
import { scratch_mib, writeGuestDisks } from './support/controller-guest.ts';
import { run } from './support/xen-image.ts';

interface Case {
  readonly bus: string;
  readonly disks: number;
  readonly nic: string;
  /** The only drivers that the guest has, so it cannot work with other devices. */
  readonly modules: string;
  readonly with_full_disk?: 'migrates' | 'stays';
  readonly machine?: Partial<OvfMachine>;
  /** The lists of all CPUs, of those in the first socket, and of those in the first core. */
  readonly cpus?: string;
}

const withCpus = (sockets: number, cores: number, threads: number): Partial<OvfMachine> => ({
  vcpus: sockets * cores * threads,
  topology: { sockets, cores, threads },
});

const cases: readonly Case[] = [
  { bus: 'mptsas1068', disks: 8, nic: 'e1000', modules: 'mptsas e1000', with_full_disk: 'migrates' },
  { bus: 'lsi53c895a', disks: 7, nic: 'pcnet', modules: 'sym53c8xx pcnet32', with_full_disk: 'stays' },
  { bus: 'megasas', disks: 2, nic: 'ne2k_pci', modules: 'megaraid_sas ne2k-pci', with_full_disk: 'stays' },
  { bus: 'pvscsi', disks: 2, nic: 'vmxnet3', modules: 'vmw_pvscsi vmxnet3' },
  { bus: 'ide', disks: 3, nic: 'rtl8139', modules: 'ata_piix 8139cp' },
  { bus: 'sata', disks: 7, nic: 'e1000e', modules: 'ahci e1000e', machine: { chipset: 'q35' } },
  {
    bus: 'virtio',
    disks: 2,
    nic: 'virtio',
    modules: 'virtio_pci virtio_blk virtio_net',
    machine: withCpus(2, 2, 1),
    cpus: '0-3 0-1 0',
  },
  {
    bus: 'virtio-scsi',
    disks: 2,
    nic: 'i82559er',
    modules: 'virtio_pci virtio_scsi e100',
    machine: withCpus(2, 1, 1),
    cpus: '0-1 0 0',
  },
  {
    bus: 'virtio',
    disks: 2,
    nic: 'i82557b',
    modules: 'virtio_pci virtio_blk e100',
    machine: withCpus(1, 1, 2),
    cpus: '0-1 0-1 0-1',
  },
];

const timeout_ms = 180_000;
const smbios_uuid = '564d0102-0304-4506-8708-090a0b0c0d0e';

async function works(side: Side, guest: GuestSpec): Promise<void> {
  const before = (await consoleOf(side, guest)).length;
  const line = `works: ${guest.disks.length} disks`;
  await waitFor(line, timeout_ms, async () => (await consoleOf(side, guest)).includes(line, before)).catch(
    async () => assert.fail(`the guest does not work:\n${(await consoleOf(side, guest)).slice(-1_000)}`),
  );
  assert.doesNotMatch(await consoleOf(side, guest), /DAMAGED/);
}

function guestOf(dir: string, { bus, disks, nic, modules, machine: given }: Case): GuestSpec {
  const nics = [{ model: nic, network: null }];
  const machine = plainMachine({ disks: disksOn(bus, disks), nics, boot_disk: 1, smbios_uuid, ...given });
  assert.deepEqual(replacedDevices(machine, keptParams(machine)), []);
  const paths = writeGuestDisks(dir, disks, 1, modules.split(' '));
  return guestSpec({
    memory_mib: machine.memory_mib,
    vcpus: machine.vcpus,
    // The default model of an emulated CPU cannot have threads.
    hvparams: { ...keptParams(machine), vnc_bind_address: '', cpu_type: 'Nehalem', q35_hotplug: true },
    disks: paths.map((path) => ({ path, mode: 'rw', uuid: randomUUID(), pauses_on_error: true })),
    nics: [nicSpec()],
  });
}

async function migrate(from: Side, to: Side, { name }: GuestSpec, signal: AbortSignal): Promise<void> {
  const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: true, capabilities: [] };
  await to.driver.migration.receive(await from.driver.describe(name), false, '127.0.0.1', 0);
  const endpoint = await to.driver.migration.endpoint(name);
  await from.driver.migration.send(name, endpoint, limits, () => undefined, signal);
  await to.driver.migration.arrive(name, timeout_ms, new Map());
  await from.driver.stop(name, 0);
  await from.driver.cleanup(name);
  await to.driver.resume(name);
}

async function limitFiles(side: Side, size_bytes: number | 'unlimited'): Promise<void> {
  const [running] = await side.driver.list();
  run(['prlimit', `--pid=${running!.pid}`, `--fsize=${size_bytes}:`]);
}

/** Makes a write fail, which QEMU then holds as it does on a full disk. */
async function holdWrite(side: Side, { name }: GuestSpec): Promise<void> {
  await limitFiles(side, scratch_mib << 20);
  const status = () => askMonitor(guestFiles(side.dir, name).qmp, 'query-status');
  await waitFor('a failed write', timeout_ms, async () =>
    JSON.stringify(await status()).includes('io-error'),
  );
}

for (const each of cases)
  test(`${each.bus} and ${each.nic}`, async (t) => {
    const { dir, source, target } = await twoHosts(t, false);
    const guest = guestOf(dir, each);
    await source.driver.start(guest, { paused: false });
    await works(source, guest);
    assert.equal(
      /uuid .* end/.exec(await consoleOf(source, guest))?.[0],
      `uuid ${smbios_uuid} cpus ${each.cpus ?? '0 0 0'} end`,
    );
    if (each.with_full_disk) await holdWrite(source, guest);
    if (each.with_full_disk === 'stays') {
      await assert.rejects(migrate(source, target, guest, t.signal), /waits for a full disk/);
      await limitFiles(source, 'unlimited');
      await askMonitor(guestFiles(source.dir, guest.name).qmp, 'cont');
      await works(source, guest);
    }
    await migrate(source, target, guest, t.signal);
    await works(target, guest);
  });
