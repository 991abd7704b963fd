/**
 * From the description of a guest to QEMU's command line: a pure function. Every guest starts with its CPUs stopped
 * (`-S`) so that its start is confirmed over QMP, never detaches, and has no device that it was not given.
 */

import type { GuestSpec } from '../../types.ts';
import { cdrom_images, imageSource } from './cdrom-image.ts';
import { bootIndex, diskParts, escaped, flag, nicParts, str } from './guest-devices.ts';
import type { GuestFiles } from './guest-directory.ts';
import { helperDisk } from './helper-guest.ts';
import { peripherals } from './peripherals.ts';

export interface KvmArguments {
  readonly qemu: string;
  readonly accel: 'kvm' | 'tcg';
  readonly guest: GuestSpec;
  readonly files: Pick<
    GuestFiles,
    'qmp' | 'reset_qmp' | 'reset_log' | 'serial' | 'console_log' | 'guest_agent'
  >;
  /** Tap of each NIC in order; null for QEMU's own user-mode network. */
  readonly taps: readonly (string | null)[];
  /** It is sent its state instead of booting. */
  readonly incoming?: boolean;
}

/** MiB of translated code that TCG may keep: QEMU's own default is a quarter of the memory of the host. */
const tcg_buffer_mib = 32;

type Params = GuestSpec['hvparams'];

function machine(params: Params): readonly string[] {
  const type = str(params, 'machine_version', 'pc');
  return ['-machine', flag(params, 'acpi', true) ? type : `${type},acpi=off`];
}

function processor({ accel, guest }: KvmArguments): readonly string[] {
  const { hvparams } = guest;
  const type = str(hvparams, 'cpu_type', accel === 'kvm' ? 'host' : '');
  const topology = (['sockets', 'cores', 'threads'] as const)
    .map((level) => [level, Number(hvparams[`cpu_${level}`] ?? 0)] as const)
    .filter(([, number]) => number > 0)
    .map(([level, number]) => `,${level}=${number}`);
  return [
    ...['-accel', accel === 'kvm' ? 'kvm' : `tcg,tb-size=${tcg_buffer_mib}`],
    ...(type === '' ? [] : ['-cpu', type]),
    ...['-smp', `${guest.vcpus}${topology.join('')}`],
    ...['-m', `size=${guest.memory_mib}M`],
    ...(str(hvparams, 'mem_path') === '' ? [] : ['-mem-path', str(hvparams, 'mem_path'), '-mem-prealloc']),
  ];
}

function disks({ guest }: KvmArguments): readonly string[] {
  const controller = str(guest.hvparams, 'scsi_controller_type', 'lsi');
  const driver = controller === 'lsi' ? 'lsi53c895a' : controller;
  const on_scsi =
    (guest.disks.length > 0 && str(guest.hvparams, 'disk_type').startsWith('scsi')) ||
    str(guest.hvparams, 'cdrom_disk_type').startsWith('scsi');
  return [
    ...(on_scsi ? ['-device', JSON.stringify({ driver, id: 'scsi0' })] : []),
    ...guest.disks.flatMap((_disk, index) => {
      const { file, node, device } = diskParts(guest, index);
      const nodes = [file, node].flatMap((each) => ['-blockdev', JSON.stringify(each)]);
      return [...nodes, '-device', JSON.stringify(device)];
    }),
  ];
}

function cdroms({ guest }: KvmArguments): readonly string[] {
  const argv: string[] = [];
  const type = str(guest.hvparams, 'cdrom_disk_type', 'ide');
  for (const [index, name] of cdrom_images.entries()) {
    const path = str(guest.hvparams, name);
    if (path === '') continue;
    const node = `cdrom${index}`;
    const boot = bootIndex(guest.hvparams, 'cdrom', index);
    argv.push('-blockdev', JSON.stringify({ ...imageSource(path), 'node-name': node, 'read-only': true }));
    argv.push(
      '-device',
      JSON.stringify({
        driver: { ide: 'ide-cd', paravirtual: 'virtio-blk-pci', scsi: 'scsi-cd' }[type] ?? type,
        id: `dev-${node}`,
        drive: node,
        ...(boot === null ? {} : { bootindex: boot }),
      }),
    );
  }
  return argv;
}

function nic({ accel, guest, taps }: KvmArguments, index: number): readonly string[] {
  const { netdev, device } = nicParts(guest, index, taps[index] ?? null, accel);
  const { type, ...options } = netdev;
  const words = Object.entries(options).map(([key, value]) => `${key}=${value === true ? 'on' : value}`);
  return ['-netdev', [type, ...words].join(','), '-device', JSON.stringify(device)];
}

function kernel({ guest }: KvmArguments): readonly string[] {
  const { hvparams } = guest;
  const path = str(hvparams, 'kernel_path');
  if (path === '') return [];
  const initrd = str(hvparams, 'initrd_path');
  const root = str(hvparams, 'root_path');
  const serial = flag(hvparams, 'serial_console', true)
    ? `console=ttyS0,${str(hvparams, 'serial_speed', '38400')}`
    : '';
  const words = [root === '' ? '' : `root=${root}`, str(hvparams, 'kernel_args'), serial].filter(
    (word) => word !== '',
  );
  return ['-kernel', path, ...(initrd === '' ? [] : ['-initrd', initrd]), '-append', words.join(' ')];
}

function display(params: Params): readonly string[] {
  const usual = params['spice_bind'] ? 'qxl' : params['vnc_bind_address'] ? 'std' : 'none';
  const keymap = str(params, 'keymap');
  return ['-display', 'none', '-vga', str(params, 'vga', usual), ...(keymap === '' ? [] : ['-k', keymap])];
}

function channels({ guest, files }: KvmArguments): readonly string[] {
  const qmp = [
    '-chardev',
    `socket,id=qmp0,path=${escaped(files.qmp)},server=on,wait=off`,
    '-mon',
    'chardev=qmp0,mode=control',
    '-chardev',
    `socket,id=qmp1,path=${escaped(files.reset_qmp)},server=on,wait=off,logfile=${escaped(files.reset_log)}`,
    '-mon',
    'chardev=qmp1,mode=control',
  ];
  if (!flag(guest.hvparams, 'serial_console', true)) return [...qmp, '-serial', 'none'];
  const socket = `socket,id=serial0,path=${escaped(files.serial)},server=on,wait=off`;
  // The console's history is kept from boot on, whether or not somebody looks.
  return [
    ...qmp,
    '-chardev',
    `${socket},logfile=${escaped(files.console_log)},logappend=on`,
    '-serial',
    'chardev:serial0',
  ];
}

/** QEMU's argument list for a guest whose parameters were validated. `kvm_extra` is split at white space. */
export function kvmArguments(input: KvmArguments): readonly string[] {
  const { qemu, guest } = input;
  const extra = str(guest.hvparams, 'kvm_extra');
  return [
    ...[qemu, '-name', `guest=${escaped(guest.name)},debug-threads=on`, '-uuid', guest.uuid],
    ...['-nodefaults', '-no-user-config', '-S', '-msg', 'timestamp=on'],
    ...machine(guest.hvparams),
    ...processor(input),
    ...['-rtc', flag(guest.hvparams, 'use_localtime', false) ? 'base=localtime' : 'base=utc'],
    ...(str(guest.hvparams, 'reboot_behavior', 'reboot') === 'exit' ? ['-no-reboot'] : []),
    ...kernel(input),
    ...helperDisk(guest),
    ...disks(input),
    ...cdroms(input),
    ...guest.nics.flatMap((_spec, index) => nic(input, index)),
    ...display(guest.hvparams),
    ...peripherals(guest.hvparams, input.files.guest_agent),
    ...channels(input),
    ...(input.incoming === true ? ['-incoming', 'defer'] : []),
    ...(extra === '' ? [] : extra.trim().split(/\s+/)),
    // Last, so that it moves no other device to another slot. QEMU takes only one.
    ...(guest.balloon && !extra.includes('virtio-balloon')
      ? ['-device', 'virtio-balloon-pci,id=balloon0']
      : []),
  ];
}
