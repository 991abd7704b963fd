/** Lists what an import does not keep of a libvirt domain. This module does no I/O. */

import type { Element } from '../../ovf/xml.ts';
import { byBootOrder, hardDisks, isRemovable, targetOf } from './disks.ts';
import { all, has, value } from './elements.ts';
import { interfaces, type Networks } from './nics.ts';

/** A condition, and the words that follow "not imported:" if it holds. */
type Candidate = readonly [unknown, string];

export const agent_channel = 'org.qemu.guest_agent.0';

/** These are imported, are named elsewhere, or make no difference to a guest's work. */
const ordinary_devices = [
  ...['emulator', 'disk', 'controller', 'interface', 'filesystem', 'tpm', 'channel', 'serial', 'console'],
  ...[
    'hostdev',
    'input',
    'graphics',
    'video',
    'audio',
    'memballoon',
    'hub',
    'redirdev',
    'redirfilter',
    'panic',
    'memory',
  ],
];

function ofDisk(disk: Element): readonly Candidate[] {
  const what = `the disk ${targetOf(disk)}`;
  return [
    [
      has(disk, 'serial', 'wwn'),
      `the serial number or WWN of ${what}, so its name in /dev/disk/by-id changes`,
    ],
    [has(disk, 'iotune', 'throttlefilters'), `the I/O limits of ${what}`],
    [has(disk, 'readonly'), `the write protection of ${what}`],
    [has(disk, 'transient'), `the discarding of changes to ${what} at each shutdown`],
  ];
}

function ofDrive(drive: Element): Candidate {
  const kind = value(drive, '@device') === 'cdrom' ? 'CD-ROM' : 'floppy';
  const medium = value(drive, 'source@file') ?? value(drive, 'source@dev') ?? value(drive, 'source@volume');
  return [true, `the ${kind} drive ${targetOf(drive)}${medium ? ` with ${medium}` : ''}`];
}

function ofNic(nic: Element, index: number, networks: Networks): readonly Candidate[] {
  const [type = 'user', name = ''] = [value(nic, '@type'), value(nic, 'source@network')];
  const network = networks.get(name);
  return [
    [has(nic, 'filterref'), `the firewall rules of NIC ${index} (${value(nic, 'filterref@filter')})`],
    [has(nic, 'bandwidth'), `the bandwidth limits of NIC ${index}`],
    [has(nic, 'mtu'), `the MTU of NIC ${index}`],
    [value(nic, 'port@isolated') === 'yes', `the port isolation of NIC ${index}`],
    [
      all(nic, 'vlan/tag').some((tag) => value(tag, '@nativeMode') === 'tagged'),
      `the native VLAN of NIC ${index}`,
    ],
    [!['network', 'bridge', 'direct'].includes(type), `the connection of NIC ${index}, of the type ${type}`],
    [has(network, 'ip'), `the gateway, DHCP and DNS of libvirt's network ${name}`],
    [
      name && !network,
      `any VLAN, NAT or DHCP of libvirt's network ${name}, whose definition is not available`,
    ],
  ];
}

function ofDevices(domain: Element): readonly Candidate[] {
  const devices = all(domain, 'devices').flatMap((each) => [...each.children]);
  // libvirt lists the watchdog that is a part of every Q35 chipset.
  const others = devices.filter(
    (each) => !ordinary_devices.includes(each.tagName) && value(each, '@model') !== 'itco',
  );
  const channels = all(domain, 'devices/channel')
    .map((each) => value(each, 'target@name') ?? 'unnamed')
    .filter((name) => name !== agent_channel && !name.includes('spice'));
  const screens = all(domain, 'devices/graphics');
  const [first] = byBootOrder(devices);
  return [
    ...all(domain, 'devices/filesystem').map(
      (each): Candidate => [true, `the shared directory ${value(each, 'target@dir')} and its files`],
    ),
    [others.length > 0, `other devices (${[...new Set(others.map((each) => each.tagName))].join(', ')})`],
    [channels.length > 0, `channels to the host (${channels.join(', ')})`],
    [all(domain, 'devices/serial').length > 1, 'all serial ports but the first'],
    [screens.some((each) => value(each, '@type') === 'spice'), 'the SPICE console'],
    [screens.some((each) => value(each, '@passwd')), 'the password of the graphical console'],
    [
      first?.tagName === 'interface' || value(domain, 'os/boot@dev') === 'network',
      'booting from the network',
    ],
    [has(domain, 'devices/tpm/backend/encryption'), "the TPM's state, because it is encrypted"],
    [value(domain, 'devices/tpm/backend@version') === '1.2', 'version 1.2 of the TPM, which becomes 2.0'],
  ];
}

function ofMachine(domain: Element): readonly Candidate[] {
  const cpu = value(domain, 'cpu/model') ?? value(domain, 'cpu@mode');
  const vcpus = value(domain, 'vcpu');
  return [
    [cpu && cpu !== 'qemu64', `the CPU model ${cpu}`],
    [has(domain, 'cpu/feature'), 'CPU flags'],
    [(value(domain, 'vcpu@current') ?? vcpus) !== vcpus, `the maximum of ${vcpus} vCPUs`],
    [has(domain, 'cputune') || value(domain, 'vcpu@cpuset'), 'CPU pinning and limits'],
    [has(domain, 'memtune', 'blkiotune'), 'limits of memory and I/O'],
    [has(domain, 'numatune', 'cpu/numa'), 'the NUMA layout'],
    [has(domain, 'devices/memory'), 'the memory modules, whose full size becomes ordinary memory'],
    [has(domain, 'memoryBacking/hugepages'), 'huge pages'],
    [has(domain, 'features/hyperv'), 'the choice of Hyper-V enlightenments'],
    [has(domain, 'genid'), 'the VM generation ID'],
    [
      has(domain, 'sysinfo') || value(domain, 'os/smbios@mode') === 'host',
      'SMBIOS strings and firmware data',
    ],
    [has(domain, 'os/acpi/table'), 'extra ACPI tables, which may hold a Windows licence'],
    [
      value(domain, 'os/kernel'),
      `the kernel ${value(domain, 'os/kernel')} on the host, without which it may not boot`,
    ],
    [
      /^(timezone|variable|absolute)$/.test(value(domain, 'clock@offset') ?? ''),
      "the clock's own time zone or offset",
    ],
    [has(domain, 'commandline', 'override'), 'extra arguments for QEMU'],
  ];
}

export function leftOut(domain: Element, networks: Networks): readonly string[] {
  const candidates = [
    ...hardDisks(domain).flatMap(ofDisk),
    ...all(domain, 'devices/disk').filter(isRemovable).map(ofDrive),
    ...interfaces(domain).flatMap((nic, index) => ofNic(nic, index, networks)),
    ...ofDevices(domain),
    ...ofMachine(domain),
  ];
  return [...new Set(candidates.flatMap(([applies, what]) => (applies ? what : [])))];
}
