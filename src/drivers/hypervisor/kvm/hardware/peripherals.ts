/**
 * Builds QEMU's arguments for a guest's floppy, USB devices, sound card, and the channels to the agents in
 * the guest. They depend on the guest's hardware revision (hardware-revision.ts): revision 1 has only the
 * devices that the parameters name, and revision 2 has the devices that Ganeti gives a guest. This module
 * does no I/O.
 */

import { sound_cards, soundCards, usbDevices } from '../../../../config/hypervisors/kvm-values.ts';
import type { GuestSpec } from '../../types.ts';
import { bootIndex, escaped, flag, str } from './guest-devices.ts';

type Params = GuestSpec['hvparams'];

const devices = (all: readonly (string | null)[]) =>
  all.flatMap((one) => (one === null ? [] : ['-device', one]));

function usb(params: Params): readonly string[] {
  const all = usbDevices(`${str(params, 'usb_mouse')} ${str(params, 'usb_devices')}`);
  return all.length === 0 ? [] : devices(['qemu-xhci,id=usb0', ...all]);
}

/**
 * Returns the arguments for the floppy. It is write-protected, because writes to it would not be fenced,
 * mirrored or migrated.
 */
export function floppy(params: Params): readonly string[] {
  const path = str(params, 'floppy_image_path');
  if (path === '') return [];
  const boot = bootIndex(params, 'floppy', 0);
  return [
    '-drive',
    `if=floppy,format=raw,readonly=on,file=${escaped(path)}`,
    ...(boot === null ? [] : ['-global', `isa-fdc.bootindexA=${boot}`]),
  ];
}

export function sound(params: Params): readonly string[] {
  const cards = soundCards(str(params, 'soundhw')).map((name) => sound_cards[name]!);
  if (cards.length === 0) return [];
  return [
    '-audiodev',
    `${params['spice_bind'] ? 'spice' : 'none'},id=audio0`,
    ...cards.flatMap((card) =>
      card.length === 0
        ? ['-machine', 'pcspk-audiodev=audio0']
        : devices([...card.slice(0, -1), `${card.at(-1)},audiodev=audio0`]),
    ),
  ];
}

const port = (controller: string, id: string, name: string, chardev: string): readonly string[] => [
  '-chardev',
  `${chardev},id=${id}`,
  '-device',
  `virtserialport,bus=${controller}.0,chardev=${id},name=${name}`,
];

const guestAgentPort = (params: Params, controller: string, socket: string): readonly string[] =>
  flag(params, 'use_guest_agent', false)
    ? port(controller, 'qga0', 'org.qemu.guest_agent.0', `socket,path=${escaped(socket)},server=on,wait=off`)
    : [];

const spiceAgentPort = (params: Params, controller: string): readonly string[] =>
  params['spice_bind'] && flag(params, 'spice_use_vdagent', true)
    ? port(controller, 'vdagent0', 'com.redhat.spice.0', 'spicevmc,name=vdagent')
    : [];

const serialController = (id: string, ports: readonly string[]): readonly string[] =>
  ports.length === 0 ? [] : ['-device', `virtio-serial-pci,id=${id}`, ...ports];

function agents(params: Params, socket: string): readonly string[] {
  const id = 'agents0';
  return serialController(id, [...guestAgentPort(params, id, socket), ...spiceAgentPort(params, id)]);
}

/**
 * Returns the arguments for the SPICE agent and the QEMU guest agent in hardware revision 2. Each gets its
 * own serial controller, named as in Ganeti.
 */
export function separateAgents(params: Params, socket: string): readonly string[] {
  return [
    ...serialController('spice', spiceAgentPort(params, 'spice')),
    ...serialController('qga0', guestAgentPort(params, 'qga0', socket)),
  ];
}

const isHostDevice = (device: string | null): boolean => device?.startsWith('usb-host') === true;

/**
 * Returns the arguments for the chipset's USB controller and the emulated USB devices in hardware revision 2.
 * A guest with VNC gets a tablet by default, so that its pointer follows the client's mouse.
 */
export function chipsetUsb(params: Params): readonly string[] {
  const mouse = str(params, 'usb_mouse', params['vnc_bind_address'] ? 'tablet' : '');
  const all = usbDevices(`${mouse} ${str(params, 'usb_devices')}`);
  return ['-usb', ...devices(all.filter((device) => !isHostDevice(device)))];
}

/**
 * Returns the arguments for USB devices that are passed through from the host in hardware revision 2. They
 * get a USB 3 controller, because most are too fast for that of the chipset.
 */
export function hostUsb(params: Params): readonly string[] {
  const all = usbDevices(str(params, 'usb_devices')).filter(isHostDevice);
  if (all.length === 0) return [];
  return devices(['qemu-xhci,id=hostusb', ...all.map((device) => `${device},bus=hostusb.0`)]);
}

/**
 * Returns the peripherals of hardware revision 1. Their order decides their PCI slots, which must be the same
 * on the target of a migration.
 */
export function peripherals(params: Params, guest_agent_socket: string): readonly string[] {
  return [...usb(params), ...floppy(params), ...sound(params), ...agents(params, guest_agent_socket)];
}
