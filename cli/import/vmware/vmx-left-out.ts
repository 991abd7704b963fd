/** Lists the settings of a .vmx file that an import does not keep. This module does no I/O. */

import type { Settings } from './settings.ts';
import {
  all_vlans,
  bootDiskOf,
  cdroms,
  detachedDisks,
  isNonpersistent,
  nicDevices,
  type PortGroups,
  presentDevices,
  type VmxDisk,
  vlanOf,
} from './vmx-devices.ts';

/** Matches all devices but those that are imported, and those that nearly every guest has. */
const other_device =
  /^(?!(ide|scsi|sata|nvme|ethernet|pcibridge|vmci|hpet|svga|vtpm|usb|usb_xhci|ehci)[\d:]*$)/;

/** Each feature is in use if one of its keys has a value that does not mean "off". */
const features: readonly (readonly [RegExp, string])[] = [
  [/^sched\.(cpu|mem)\.(min|max|affinity)$/, 'reservations, limits and affinities of CPU and memory'],
  [/^sched\.[^.]+\.(throughputcap|bandwidthcap|limit)$/, 'limits of disks and NICs'],
  [/^(cpuid\.[0-9a-f]+\.|featmask\.)/, 'the mask of CPU features'],
  [/^(vhv\.enable|windows\.vbs\.enabled)$/, 'nested virtualization'],
  [/^vvtd\.enable$/, 'the virtual IOMMU'],
  [/^(vcpu|mem)\.hotadd$/, 'hot-adding of CPUs and memory'],
  [/^disk\.enableuuid$/, 'the serial numbers of disks, so names in /dev/disk/by-id change'],
  [/^mks\.enable3d$/, '3D graphics'],
  [/^ethernet\d+\.filter\d+\.name$/, "network filters, such as NSX's firewall"],
  [
    /^guestinfo\.(ovfenv|userdata|metadata|ignition)/,
    'guestinfo data, from which the guest may expect its settings',
  ],
  [/^smbios\.reflecthost$/, "the host's SMBIOS data"],
  [/^(usb|usb_xhci)\.autoconnect\.device\d+$/, 'USB devices of the host that connect automatically'],
];

function usedFeatures(vmx: Settings): string[] {
  const isOn = (key: string): boolean => !/^(0|-1|false|no|off|all|unlimited)$/.test(vmx.word(key) ?? 'off');
  return features.flatMap(([keys, what]) => (vmx.keys(keys).some(isOn) ? what : []));
}

function bootOrder(vmx: Settings, disks: readonly VmxDisk[]): string[] {
  const { index, is_guess } = bootDiskOf(vmx, disks);
  return [
    ...(vmx.word('bios.bootOrder')?.startsWith('ethernet') ? ['booting from the network first'] : []),
    ...(is_guess
      ? [`the boot order in the .nvram file (${disks[index]!.device} is taken as the boot disk)`]
      : []),
  ];
}

/** Each entry is worded to follow "not imported:". */
export function leftOut(vmx: Settings, disks: readonly VmxDisk[], groups: PortGroups): readonly string[] {
  const nicsWith = (vlan: number | undefined): string[] =>
    nicDevices(vmx).filter((nic) => vlanOf(vmx, nic, groups) === vlan);
  const lists: readonly (readonly [string, readonly string[]])[] = [
    ['CD-ROM drives', cdroms(vmx)],
    ['detached disks', detachedDisks(vmx)],
    [
      'the discarding of changes at power-off',
      disks.map(({ device }) => device).filter((each) => isNonpersistent(vmx, each)),
    ],
    ['the VLANs of port groups, which are unknown', nicsWith(undefined)],
    ['the trunk of all VLANs', nicsWith(all_vlans)],
    ['other devices', presentDevices(vmx, other_device)],
  ];
  return [
    ...lists.flatMap(([what, names]) => (names.length > 0 ? `${what} (${names.join(', ')})` : [])),
    ...bootOrder(vmx, disks),
    ...usedFeatures(vmx),
  ];
}
