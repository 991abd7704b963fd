/**
 * Gives a lab host imitated PCI devices, for tests with the hypervisor `fake`. Small directory trees cover
 * parts of sysfs in the host's own mount namespace, and vanish with it.
 */
import { mkdirSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { runTool } from '../../cli/lab/run-tool.ts';
import { agentPid, type Lab } from './support.ts';

const gpu = { class: '0x030200', vendor: '0x10de', device: '0x27b8' };
const nvme = { class: '0x010802', vendor: '0x144d', device: '0xa80a' };

/** The devices of each IOMMU group. Those of the last one cannot be used, because they share it. */
const groups = [
  { '0000:02:00.0': nvme },
  { '0000:03:00.0': nvme },
  { '0000:41:00.0': gpu },
  { '0000:42:00.0': gpu },
  { '0000:43:00.0': gpu },
  { '0000:51:00.0': gpu, '0000:52:00.0': gpu },
];

/** The devices have the driver vfio-pci from the start, so the agent never has to bind them. */
export async function addFakeDevices(lab: Lab, node: string): Promise<void> {
  const pid = agentPid(lab, node);
  if (readlinkSync(`/proc/${pid}/ns/mnt`) === readlinkSync('/proc/self/ns/mnt'))
    throw new Error(`${node} has no mount namespace of its own; start the lab with namespaces`);
  const root = join(lab.dir, `sysfs-${node}`);
  const directory = (...path: string[]): string => {
    mkdirSync(join(root, ...path), { recursive: true });
    return join(root, ...path);
  };
  for (const [group, devices] of groups.entries())
    for (const [address, attributes] of Object.entries(devices)) {
      const device = directory('pci/devices', address);
      for (const [name, value] of Object.entries({ ...attributes, driver_override: 'vfio-pci' }))
        writeFileSync(join(device, name), `${value}\n`);
      writeFileSync(join(device, 'config'), Buffer.alloc(64));
      symlinkSync(directory('pci/drivers/vfio-pci'), join(device, 'driver'));
      symlinkSync(device, join(directory(`groups/${9000 + group}/devices`), address));
      symlinkSync(directory(`groups/${9000 + group}`), join(device, 'iommu_group'));
    }
  directory('iommu/dmar0');
  writeFileSync(join(root, 'pci/drivers_probe'), '');
  writeFileSync(join(root, 'pci/drivers/vfio-pci/unbind'), '');
  writeFileSync(join(root, 'interrupts'), '  9:  0  IR-IO-APIC  9-fasteoi  acpi\n');
  const covered = { pci: '/sys/bus/pci', iommu: '/sys/class/iommu', interrupts: '/proc/interrupts' };
  for (const [name, path] of Object.entries(covered))
    await runTool(['nsenter', '--mount', `--target=${pid}`, 'mount', '--bind', join(root, name), path]);
}
