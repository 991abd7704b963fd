/** Translates the NICs of a Proxmox guest. */

import type { OvfNic } from '../../ovf/descriptor.ts';
import { ImportError } from '../types.ts';
import { invalid, isOn, optionsOf, type Settings, wholeNumber } from './config.ts';

const max_vlan = 4_094;
const models = /^(virtio|e1000e?|e1000-8254\w{3}|i8255\w{1,3}|ne2k_(isa|pci)|pcnet|rtl8139|vmxnet3)$/;

function trunksOf(key: string, text: string): readonly number[] {
  const is_member = new Uint8Array(max_vlan + 1);
  for (const range of new Set(text.split(';'))) {
    const [from = 0, to = from, extra] = range
      .split('-')
      .map((end) => wholeNumber(`a trunk of ${key}`, end, max_vlan));
    if (to < from || extra !== undefined) throw invalid(`a trunk of ${key}`, range, 'a range such as 10-20');
    is_member.fill(1, from, to + 1);
  }
  return [...is_member.keys()].filter((vlan) => is_member[vlan]);
}

export function nicOf(settings: Settings, key: string): OvfNic {
  const options = optionsOf(settings, key, 'model');
  // Proxmox writes `virtio=MAC` as a short form of `model=virtio,macaddr=MAC`.
  const model = [options.get('model') ?? '', ...options.keys()].find((name) => models.test(name));
  if (model === undefined) throw new ImportError(`${key} names no known NIC model`);
  const mac = options.get('macaddr') ?? options.get(model);
  if (mac !== undefined && !/^[\da-f]{2}(:[\da-f]{2}){5}$/i.test(mac))
    throw invalid(`the MAC address of ${key}`, mac, 'six bytes with colons');
  const [bridge, tag, trunks] = ['bridge', 'tag', 'trunks'].map((name) => options.get(name));
  if (bridge !== undefined && !/^[\w.-]{1,64}$/.test(bridge))
    throw invalid(`the bridge of ${key}`, bridge, 'the name of an interface');
  const vlan = tag === undefined ? undefined : wholeNumber(`the tag of ${key}`, tag, max_vlan);
  return {
    model: model === 'e1000-82540em' ? 'e1000' : model,
    network: bridge ?? null,
    ...(mac !== undefined && { mac: mac.toLowerCase() }),
    ...(vlan !== undefined && { vlan }),
    ...(trunks !== undefined && { trunks: trunksOf(key, trunks).filter((each) => each !== vlan) }),
    ...(isOn(options, 'link_down') && { is_disconnected: true }),
  };
}
