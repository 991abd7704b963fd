/**
 * Asks QEMU whether it accepts a guest's command line, by building the machine and quitting before a CPU
 * runs. The real guest may be running on this host under another cluster manager, so this QEMU gets empty
 * disks, no tap and no screen, and nothing from `kvm_extra` that could open the guest's files, sockets or
 * devices.
 */

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ExtraOption, extraOptions, property, wordsOf } from '../../../config/hypervisors/kvm-extra.ts';
import { withImpliedMachine } from '../../../config/hypervisors/kvm-firmware.ts';
import { usbDevices } from '../../../config/hypervisors/kvm-values.ts';
import { shellWord } from '../../../text/escape.ts';
import { outputTail, runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import type { GuestSpec } from '../types.ts';
import { guestFiles } from './guest-directory.ts';
import { type PciBuses, withAddresses } from './hardware/addresses.ts';
import { str } from './hardware/guest-devices.ts';
import { withHardware } from './hardware/hardware-revision.ts';
import { kvmArguments } from './hardware/kvm-arguments.ts';
import type { QemuChoice } from './host/qemu-choice.ts';
import { validateKvmParameters } from './validate.ts';

const timeout_ms = 20_000;
const questions = [{ execute: 'qmp_capabilities' }, { execute: 'query-pci', id: 'pci' }, { execute: 'quit' }];

const words = (text: string): readonly string[] => text.split(' ');
/** Options that use a resource of the host, and that no device depends on. The dry start omits them. */
const left_out = words(
  '-vnc -spice -display -monitor -mon -qmp-pretty -gdb -s -pidfile -D -trace -chroot -mem-path -mem-prealloc -overcommit -debugcon -add-fd -action -perfmap -jitdump -dump-vmstate',
);
/** Options that use a resource of the host, and for which there is no harmless substitute. */
const untestable = words(
  '-blockdev -net -nic -tpmdev -readconfig -set -plugin -audiodev -audio -usbdevice -pflash -mtdblock -sd -loadvm -nographic',
);
const image_options = words('-hda -hdb -hdc -hdd -fda -fdb -cdrom');
const host_device = /^(\{.*)?(vfio|vhost|usb-host|u2f-passthru)/;
const harmless_object = /^(rng-random|rng-builtin|iothread|memory-backend-ram|secret|throttle-group),/;

/**
 * Returns the option with a harmless substitute for the host resource that it uses. Returns an empty list if
 * the option can be omitted, and null if there is no substitute.
 */
function harmless(option: ExtraOption, image: string): readonly ExtraOption[] | null {
  const { name, value = '' } = option;
  if (left_out.includes(name)) return [];
  if (untestable.includes(name)) return null;
  if (image_options.includes(name)) return [{ name, value: image }];
  switch (name) {
    case '-chardev':
      return [{ name, value: `null,id=${property(option, 'id')}` }];
    case '-serial':
    case '-parallel':
      return [{ name, value: 'null' }];
    case '-netdev':
      return [{ name, value: `hubport,hubid=0,id=${property(option, 'id')}` }];
    case '-drive': {
      if (/(^|,)(file\.|if=pflash)/.test(value)) return null;
      const placement = value
        .split(',')
        .filter((part) => /^(id|if|bus|unit|index|media|readonly)=/.test(part));
      return [{ name, value: [...placement, 'format=raw', 'file=null-co://'].join(',') }];
    }
    case '-device':
      return host_device.test(value) ? null : [option];
    case '-object':
      return harmless_object.test(value) ? [option] : null;
    default:
      return [option];
  }
}

export interface Trial {
  /** Sentences that describe what could not be checked. */
  readonly unchecked: readonly string[];
  /**
   * Where QEMU has put the PCI devices. Empty if a device was left out, so that the others may have moved.
   */
  readonly pci: PciBuses;
}

function pciIn(output: string): PciBuses {
  const answer = output.split('\n').find((line) => line.startsWith('{"return": [') && line.includes('"pci"'));
  return answer === undefined ? [] : JSON.parse(answer).return;
}

/** @throws DriverError with QEMU's own message if QEMU rejects the command line */
export async function dryStart(choice: QemuChoice, given: GuestSpec): Promise<Trial> {
  validateKvmParameters(given.hvparams);
  const dir = await mkdtemp(join(tmpdir(), 'skein-dry-'));
  try {
    const image = async (name: string): Promise<string> => {
      await writeFile(join(dir, name), Buffer.alloc(4096));
      return join(dir, name);
    };
    const options = extraOptions(str(given.hvparams, 'kvm_extra'));
    const stand_ins = await Promise.all(
      options.map(async (each, at) => harmless(each, await image(`extra${at}`))),
    );
    const blocker = options[stand_ins.indexOf(null)];
    const extra = blocker ? [] : stand_ins.flatMap((each) => each ?? []);
    const hvparams = {
      ...withImpliedMachine(given.hvparams),
      kvm_extra: extra.flatMap(wordsOf).map(shellWord).join(' '),
      mem_path: '',
      // These features are turned off, because they need the disks that hold the guest's UEFI variables and
      // TPM state.
      uefi: null,
      secure_boot: null,
      tpm: null,
      usb_devices: (str(given.hvparams, 'usb_devices').match(/[^ ,]+/g) ?? [])
        .filter((item) => !usbDevices(item)[0]?.startsWith('usb-host'))
        .join(' '),
    };
    const disks = await Promise.all(
      given.disks
        .filter(({ role }) => !role)
        .map(async ({ uuid, mode, place }, at) => ({
          uuid,
          mode,
          ...(place && { place }),
          path: await image(`disk${at}`),
        })),
    );
    const nics = given.nics.map((nic) => ({ ...nic, mode: 'user' }));
    // The substitute disks may be on a file system without direct I/O.
    const buffered = { ...hvparams, disk_cache: 'default', disk_aio: 'threads' };
    // Drop `exclusive_memory`, because QEMU would allocate all of that memory.
    const { exclusive_memory: _allocated, ...shared } = given;
    const guest = withAddresses(withHardware({ ...shared, hvparams: buffered, disks, nics }));
    const qemu = await choice.qemu(guest.hvparams);
    const { accel } = await choice.accelerator(qemu, guest.hvparams);
    const files = guestFiles(dir, 'guest');
    await mkdir(files.directory);
    // SPICE's devices need a SPICE server. With port 0 the server does not listen.
    const spice = guest.hvparams['spice_bind'] ? ['-spice', 'port=0,disable-ticketing=on'] : [];
    const argv = kvmArguments({ qemu, accel, guest, files, taps: nics.map(() => null) });
    const { code, stdout, stderr } = await runCommand([...argv, ...spice, '-qmp', 'stdio'], {
      input: questions.map((each) => `${JSON.stringify(each)}\n`).join(''),
      timeout_ms,
      allow_failure: true,
    });
    if (code !== 0)
      throw new DriverError('invalid', `QEMU rejected the command line: ${outputTail(stderr, 2)}`);
    if (blocker) {
      const text = `kvm_extra was not checked, because the running guest may be using its ${blocker.name}`;
      return { unchecked: [text], pci: [] };
    }
    const lacks_usb = Boolean(given.hvparams['usb_devices']) && hvparams.usb_devices === '';
    return { unchecked: [], pci: lacks_usb ? [] : pciIn(stdout) };
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}
