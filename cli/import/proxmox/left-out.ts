/** Names what an import from Proxmox does not keep. It never shows a value that may be a secret. */

import { type GuestConfig, isOn, numberedKeys, optionsOf, quoted, type Settings } from './config.ts';
import { isSpicePort } from './devices.ts';
import { type Drive, drivesOf } from './drives.ts';

/** These settings are translated, are named elsewhere, or do not matter to the guest. */
const handled = new Set(
  `acpi agent arch autostart bios boot bootdisk cicustom cipassword citype ciupgrade ciuser cores cpu digest
  efidisk hotplug ide ipconfig keephugepages kvm localtime lock machine memory meta migrate_downtime
  migrate_speed name nameserver net onboot ostype parent running-nets-host-mtu runningcpu runningmachine sata
  scsi scsihw searchdomain serial smbios smp snaptime sockets sshkeys tablet tdf template tpmstate unused vcpus
  vga virtio vmgenid vmstate vmstatestorage`.split(/\s+/),
);

type Table = readonly (readonly [names: RegExp, what: string])[];

const lost_settings: Table = [
  [/^(cpulimit|cpuunits|affinity)$/, 'CPU limits and pinning'],
  [/^(balloon|shares)$/, 'automatic ballooning'],
  [/^(numa\d*|hugepages)$/, 'the NUMA layout and huge pages'],
  [/^virtiofs\d+$/, 'directories that the host shares with the guest, and their files'],
  [/^(audio\d+|usb\d+|rng\d+|watchdog|ivshmem)$/, 'other devices'],
  [/^args$/, 'custom QEMU arguments'],
  [/^hookscript$/, 'the hook script'],
  [/^startup$/, 'the start order'],
];
const lost_disk_options: Table = [
  [/^(serial|wwn|model|vendor|product)$/, 'serial numbers and model names of disks'],
  [/^(m?bps|iops)/, 'I/O limits'],
  [/^(ro|snapshot)$/, 'the protection of disks against lasting writes'],
];
const lost_nic_options: Table = [
  [/^rate$/, 'rate limits of NICs'],
  [/^(mtu|queues)$/, 'the MTU and queues of NICs'],
];

export const lost_firewall = 'its firewall rules';

function named(what: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`${what} (${names.join(', ')})`];
}

function keysInUse(settings: Settings): readonly string[] {
  return [...settings].filter(([, value]) => value !== '0').map(([key]) => key);
}

function lostOptions(table: Table, devices: readonly Pick<Drive, 'key' | 'options'>[]): readonly string[] {
  return table.flatMap(([names, what]) => {
    const affected = devices.filter(({ options }) => keysInUse(options).some((name) => names.test(name)));
    return named(
      what,
      affected.map(({ key }) => key),
    );
  });
}

function lostDrives(settings: Settings): readonly string[] {
  const drives = drivesOf(settings);
  const disks = drives.filter(({ kind }) => kind === 'disk');
  const cdroms = drives.filter(({ kind, file }) => kind === 'cdrom' && file !== 'none');
  return [
    ...named('unused disks', numberedKeys(settings, 'unused')),
    ...named(
      'CD-ROMs',
      cdroms.map(({ key }) => key),
    ),
    ...drives
      .filter(({ kind }) => kind === 'cloud-init')
      .map(
        ({ key }) =>
          `the cloud-init drive (${key}); without it, cloud-init may reset the network settings and SSH host keys, so first create /etc/cloud/cloud-init.disabled in the guest`,
      ),
    ...lostOptions(lost_disk_options, disks),
  ];
}

function lostPlatform(settings: Settings): readonly string[] {
  const cpu = settings.get('cpu');
  const default_display = /^(wxp|w2k3?)$/.test(settings.get('ostype') ?? '') ? 'cirrus' : 'std';
  const display = optionsOf(settings, 'vga', 'type').get('type') ?? default_display;
  const smbios = optionsOf(settings, 'smbios1', 'uuid');
  const fields = ['manufacturer', 'product', 'version', 'serial', 'sku', 'family'];
  return [
    cpu !== undefined && `the CPU model ${quoted(cpu)}`,
    !/^(std|none|serial\d)$/.test(display) && `the display adapter ${quoted(display)}`,
    optionsOf(settings, 'machine', 'type').has('viommu') && 'the virtual IOMMU',
    optionsOf(settings, 'agent', 'enabled').get('type') === 'isa' && 'the ISA port of the guest agent',
    !isOn(settings, 'acpi', true) && 'the setting that turns ACPI off',
    ...named('further serial ports', numberedKeys(settings, 'serial').slice(1)),
    ...named(
      'SMBIOS fields',
      fields.filter((field) => smbios.has(field)),
    ),
  ].filter((each) => each !== false);
}

/** Each entry is worded to follow "not imported:". */
export function leftOut({ settings, snapshots, has_pending }: GuestConfig): readonly string[] {
  const nics = numberedKeys(settings, 'net').map((key) => ({
    key,
    options: optionsOf(settings, key, 'model'),
  }));
  const isPassed = (key: string): boolean => /^(hostpci|usb)\d+$/.test(key) && !isSpicePort(settings, key);
  const others = Map.groupBy(
    keysInUse(settings).filter((key) => !handled.has(key.replace(/\d+$/, '')) && !isPassed(key)),
    (key) => lost_settings.find(([names]) => names.test(key))?.[1] ?? 'other settings',
  );
  return [
    ...named('snapshots', snapshots.length > 10 ? [`${snapshots.length} in all`] : snapshots.map(quoted)),
    ...(has_pending ? ['pending changes of the configuration'] : []),
    ...lostDrives(settings),
    ...lostOptions(lost_nic_options, nics),
    ...named(
      'the NAT of NICs without a bridge',
      nics.filter(({ options }) => !options.has('bridge')).map(({ key }) => key),
    ),
    ...lostPlatform(settings),
    ...[...others].flatMap(([what, keys]) => named(what, keys)),
  ];
}
