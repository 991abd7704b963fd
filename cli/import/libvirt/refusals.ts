/** Refuses the libvirt domains that an instance cannot stand in for. This module does no I/O. */

import type { Element } from '../../ovf/xml.ts';
import { ImportError } from '../types.ts';
import { all, has, quoted, value } from './elements.ts';

const max_children = 512;

/** Each look-up walks through an element's children, so their number limits the work. */
function checkSize(element: Element): void {
  const children = [...element.children];
  if (children.length > max_children)
    throw new ImportError(`its element ${quoted(element.tagName)} has more than ${max_children} children`);
  for (const child of children) if (child.tagName !== 'vlan') checkSize(child);
}

function checkPlatform(domain: Element): void {
  const type = value(domain, '@type') ?? '';
  const [arch = 'x86_64', machine = 'pc'] = [value(domain, 'os/type@arch'), value(domain, 'os/type@machine')];
  if (type === 'lxc' || value(domain, 'os/type') === 'exe') throw new ImportError('it is a container');
  if (!['kvm', 'qemu', 'hvf'].includes(type))
    throw new ImportError(`it is a guest of the hypervisor ${quoted(type)}, not of KVM or QEMU`);
  if (arch !== 'x86_64' && arch !== 'i686')
    throw new ImportError(`it has the architecture ${quoted(arch)}, not x86`);
  if (!/^(pc|q35|rhel|ubuntu)/.test(machine))
    throw new ImportError(`it has the unsupported machine type ${quoted(machine)}`);
  if (has(domain, 'launchSecurity'))
    throw new ImportError('it is a confidential guest with encrypted memory');
  if (all(domain, 'devices').length > 1) throw new ImportError('its XML has more than one list of devices');
}

function checkDevices(domain: Element): void {
  const matching = (kind: string, path: string, pattern: RegExp): readonly string[] =>
    all(domain, `devices/${kind}`).some((each) => pattern.test(value(each, path) ?? '')) ? [kind] : [];
  const passed = [
    ...matching('tpm', 'backend@type', /^passthrough$/),
    ...matching('input', '@type', /^(passthrough|evdev)$/),
    ...['serial', 'parallel'].flatMap((kind) => matching(kind, '@type', /^dev$/)),
  ];
  if (passed.length > 0)
    throw new ImportError(
      `it has passed-through devices (${passed.join(', ')})`,
      'remove them on the source with virsh edit, if the guest works without them',
    );
  if (matching('memory', '@model', /^(nvdimm|virtio-pmem)$/).length > 0)
    throw new ImportError('it has persistent memory, whose data cannot be imported');
}

/** The arguments may hold secrets, so the message has only the word that was recognized. */
function checkArguments(domain: Element): void {
  const unseen = /^--?(drive|blockdev|hd[a-d]|readconfig)$|vfio-pci|usb-host|vhost-(user-blk|scsi)/;
  for (const argument of all(domain, 'commandline/arg')) {
    const [word] = unseen.exec(value(argument, '@value') ?? '') ?? [];
    if (word)
      throw new ImportError(`its extra arguments for QEMU add a disk or a passed-through device (${word})`);
  }
}

/** @throws ImportError with the cause. Disks and NICs are checked where they are read. */
export function checkDomain(domain: Element): void {
  checkSize(domain);
  checkPlatform(domain);
  checkDevices(domain);
  checkArguments(domain);
}
