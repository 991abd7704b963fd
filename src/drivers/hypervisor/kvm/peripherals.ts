/** QEMU's arguments for a guest's floppy, USB devices, sound card, and the channels to agents in it. Pure. */

import type { GuestSpec } from '../../types.ts';
import { bootIndex, escaped, flag, str } from './guest-devices.ts';
import { sound_cards, soundCards } from './sound-cards.ts';

type Params = GuestSpec['hvparams'];

const emulated_usb = new Map([
  ['mouse', 'usb-mouse'],
  ['tablet', 'usb-tablet'],
  ['keyboard', 'usb-kbd'],
  ['wacom-tablet', 'usb-wacom-tablet'],
]);

/** QEMU's device for each item of `usb_devices`; null for one that means nothing. */
export function usbDevices(list: string): readonly (string | null)[] {
  return (list.match(/[^ ,]+/g) ?? []).map((item) => {
    const id = /^(?:host:)?([0-9a-f]{4}):([0-9a-f]{4})$/i.exec(item);
    if (id) return `usb-host,vendorid=0x${id[1]},productid=0x${id[2]}`;
    const place = /^host:0*([1-9]\d{0,2})\.0*([1-9]\d{0,2})$/.exec(item);
    return place ? `usb-host,hostbus=${place[1]},hostaddr=${place[2]}` : (emulated_usb.get(item) ?? null);
  });
}

const devices = (all: readonly (string | null)[]) =>
  all.flatMap((one) => (one === null ? [] : ['-device', one]));

function usb(params: Params): readonly string[] {
  const all = usbDevices(`${str(params, 'usb_mouse')} ${str(params, 'usb_devices')}`);
  return all.length === 0 ? [] : devices(['qemu-xhci,id=usb0', ...all]);
}

/** Write-protected: nothing fences, mirrors or migrates what would be written to it. */
function floppy(params: Params): readonly string[] {
  const path = str(params, 'floppy_image_path');
  if (path === '') return [];
  const boot = bootIndex(params, 'floppy', 0);
  return [
    ...['-drive', `if=floppy,format=raw,readonly=on,file=${escaped(path)}`],
    ...(boot === null ? [] : ['-global', `isa-fdc.bootindexA=${boot}`]),
  ];
}

function sound(params: Params): readonly string[] {
  const cards = soundCards(str(params, 'soundhw')).map((name) => sound_cards[name]!);
  if (cards.length === 0) return [];
  return [
    ...['-audiodev', `${params['spice_bind'] ? 'spice' : 'none'},id=audio0`],
    ...cards.flatMap((card) =>
      card.length === 0
        ? ['-machine', 'pcspk-audiodev=audio0']
        : devices([...card.slice(0, -1), `${card.at(-1)},audiodev=audio0`]),
    ),
  ];
}

function agents(params: Params, socket: string): readonly string[] {
  const port = (id: string, name: string, chardev: string) => [
    ...['-chardev', `${chardev},id=${id}`],
    ...['-device', `virtserialport,bus=agents0.0,chardev=${id},name=${name}`],
  ];
  const ports = [
    ...(flag(params, 'use_guest_agent', false)
      ? port('qga0', 'org.qemu.guest_agent.0', `socket,path=${escaped(socket)},server=on,wait=off`)
      : []),
    ...(params['spice_bind'] && flag(params, 'spice_use_vdagent', true)
      ? port('vdagent0', 'com.redhat.spice.0', 'spicevmc,name=vdagent')
      : []),
  ];
  return ports.length === 0 ? [] : ['-device', 'virtio-serial-pci,id=agents0', ...ports];
}

/** Their order gives them their slots, which a copy on another host must have too. */
export function peripherals(params: Params, guest_agent_socket: string): readonly string[] {
  return [...usb(params), ...floppy(params), ...sound(params), ...agents(params, guest_agent_socket)];
}
