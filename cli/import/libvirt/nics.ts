/** Translates the network interfaces of a libvirt domain. This module does no I/O. */

import type { OvfNic } from '../../ovf/descriptor.ts';
import type { Element } from '../../ovf/xml.ts';
import { ImportError } from '../types.ts';
import { all, byAddress, quoted, value, wholeNumber } from './elements.ts';

/** The definitions of libvirt's networks, by name. */
export type Networks = ReadonlyMap<string, Element>;

export const interfaces = (domain: Element): readonly Element[] =>
  byAddress(all(domain, 'devices/interface'));

function macOf(text: string, what: string): string {
  if (!/^[\da-f]{1,2}(:[\da-f]{1,2}){5}$/i.test(text))
    throw new ImportError(`${what} has the invalid MAC address ${quoted(text)}`);
  return text.toLowerCase().replace(/\b\w\b/g, '0$&');
}

function vlansOf(nic: Element, network: Element | undefined, what: string): Pick<OvfNic, 'vlan' | 'trunks'> {
  const wanted = value(nic, 'source@portgroup');
  const group = all(network, 'portgroup').find((each) =>
    wanted === undefined ? value(each, '@default') === 'yes' : value(each, '@name') === wanted,
  );
  const [setting] = [nic, group, network].flatMap((each) => all(each, 'vlan'));
  const tags = all(setting, 'tag');
  const id = (tag: Element): number => wholeNumber(`the VLAN of ${what}`, value(tag, '@id'), 0, 4_094);
  const is_trunk = tags.length > 1 || value(setting, '@trunk') === 'yes';
  const native = is_trunk ? tags.find((tag) => value(tag, '@nativeMode') === 'untagged') : tags[0];
  const trunks = tags.filter((tag) => tag !== native && id(tag) > 0).map(id);
  return { ...(native && id(native) > 0 && { vlan: id(native) }), ...(trunks.length > 0 && { trunks }) };
}

export function readNics(domain: Element, networks: Networks): readonly OvfNic[] {
  return interfaces(domain).map((nic, index) => {
    const what = `its NIC ${index}`;
    const name = value(nic, 'source@network');
    const network = networks.get(name ?? '');
    if (/^(hostdev|vdpa)$/.test(value(nic, '@type') ?? '') || value(network, 'forward@mode') === 'hostdev')
      throw new ImportError(
        `${what} is a passed-through device`,
        'virsh detach-interface --config on the source',
      );
    const mac = value(nic, 'mac@address');
    return {
      model: (value(nic, 'model@type') ?? 'rtl8139').toLowerCase().replace(/^virtio-.*/, 'virtio'),
      network: name ?? value(nic, 'source@bridge') ?? value(nic, 'source@dev') ?? null,
      ...(mac && { mac: macOf(mac, what) }),
      ...vlansOf(nic, network, what),
      ...(value(nic, 'link@state') === 'down' && { is_disconnected: true }),
    };
  });
}
