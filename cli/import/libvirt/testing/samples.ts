/** Writes libvirt's XML for tests. */

export const bios = "<os><type arch='x86_64' machine='pc'>hvm</type></os>";

export function domainXml(devices = '', settings: string = bios, name = 'web1'): string {
  return `<domain type='qemu'>
  <name>${name}</name>
  <memory unit='MiB'>256</memory>
  ${settings}
  <devices>
    ${devices}
  </devices>
</domain>
`;
}

/** The path's extension is the format. */
export function diskXml(path: string, target = 'vda', more = ''): string {
  return `<disk type='file' device='disk'>
      <driver name='qemu' type='${path.split('.').at(-1)}'/>
      <source file='${path}'/>
      <target dev='${target}'/>${more}
    </disk>`;
}

export const backingXml = (path: string, more = ''): string =>
  `<backingStore type='file'><format type='${path.split('.').at(-1)}'/><source file='${path}'/>${more}</backingStore>`;
