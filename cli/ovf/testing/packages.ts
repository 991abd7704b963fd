/** Builds OVF descriptors for tests. */

export const item = (type: number, fields: Record<string, string | number>, attributes = ''): string =>
  `<Item ${attributes}>${Object.entries({ ResourceType: type, ...fields })
    .map(([name, value]) => `<r:${name}>${value}</r:${name}>`)
    .join('')}</Item>`;

export const system = (id: string, ...hardware: readonly string[]): string =>
  `<VirtualSystem o:id="${id}"><VirtualHardwareSection>${hardware.join('')}</VirtualHardwareSection></VirtualSystem>`;

export const memory = (mib: number): string =>
  item(4, { InstanceID: 'memory', AllocationUnits: 'byte * 2^20', VirtualQuantity: mib });

export const diskItem = (id: string): string => item(17, { InstanceID: id, HostResource: `ovf:/disk/${id}` });

/**
 * Returns the text of a whole descriptor.
 * @param files the attributes of each `File` element
 * @param disks the attributes of each `Disk` element
 */
export function envelope(files: readonly string[], disks: readonly string[], content: string): string {
  return `<?xml version="1.0" encoding="UTF-8"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:o="http://schemas.dmtf.org/ovf/envelope/1"
  xmlns:r="http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/CIM_ResourceAllocationSettingData"
  xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xmlns:vmw="http://www.vmware.com/schema/ovf">
  <References>${files.map((file) => `<File ${file}/>`).join('')}</References>
  <DiskSection>${disks.map((disk) => `<Disk ${disk}/>`).join('')}</DiskSection>
  ${content}
</Envelope>`;
}
