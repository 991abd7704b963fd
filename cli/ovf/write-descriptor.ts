/** Generates the OVF 1.0 descriptor of an exported instance. This module does no I/O. */

import { diskController } from '../../src/config/hypervisors/kvm-scsi.ts';
import type { Params } from '../../src/config/model.ts';
import { type ExportConfig, pythonText, splitHvParams } from '../../src/ganeti/export-config.ts';
import { OvfError } from './xml.ts';

export const disk_formats = {
  vmdk: 'http://www.vmware.com/interfaces/specifications/vmdk.html#streamOptimized',
  raw: 'http://en.wikipedia.org/wiki/Byte',
  qcow2: 'http://www.gnome.org/~markmc/qcow-image-format.html',
} as const;

export interface DiskFile {
  readonly href: string;
  readonly file_bytes: number;
  readonly disk_bytes: number;
  readonly format: keyof typeof disk_formats;
  readonly gzip: boolean;
}

/**
 * The settings of an exported instance, plus its description. Ganeti's export format has no description, so
 * it comes from the instance.
 */
export type Exported = ExportConfig & { readonly description?: string };

type Lines = readonly string[];
type Fields = Readonly<Record<string, string | number | null | undefined>>;

const cim = 'http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/CIM_';
const envelope = 'http://schemas.dmtf.org/ovf/envelope/1';
/**
 * The NIC models that VMware can emulate. VMware refuses virtio, so every other model is written as VmxNet3,
 * its own paravirtual model.
 */
const nic_models: Readonly<Record<string, string>> = { e1000: 'E1000', e1000e: 'E1000E', pcnet: 'PCNet32' };

function escaped(value: string | number): string {
  const text = String(value);
  if (/(?![\t\n\r])\p{Cc}/u.test(text)) throw new OvfError('a setting contains a control character');
  return text.replace(/[&<>"\n\r]/g, (char) => `&#${char.charCodeAt(0)};`);
}

const given = (fields: Fields) =>
  Object.entries(fields).flatMap(([name, value]) => (value == null ? [] : [[name, value] as const]));

function element(name: string, attributes: Fields, ...content: readonly Lines[]): Lines {
  const open = [name, ...given(attributes).map(([key, value]) => `${key}="${escaped(value)}"`)].join(' ');
  const lines = content.flat().map((line) => `  ${line}`);
  return lines.length === 0 ? [`<${open}/>`] : [`<${open}>`, ...lines, `</${name}>`];
}

function texts(prefix: string, fields: Fields): Lines {
  return given(fields).map(([name, value]) => {
    if (!/^[a-z_][\w.-]*$/i.test(name))
      throw new OvfError(`the parameter ${JSON.stringify(name)} is not a valid name in XML`);
    return `<${prefix}${name}>${escaped(value)}</${prefix}${name}>`;
  });
}

const info = (Info: string): Lines => texts('', { Info });

/** Returns an `Item` element. The OVF schema demands its fields in alphabetical order. */
const item = (fields: Fields): Lines =>
  element(
    'Item',
    {},
    texts('rasd:', Object.fromEntries(Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1)))),
  );

export const isOn = (value: Params[string] | undefined): boolean => /^true$/i.test(String(value));

function positive(what: string, value: Params[string] | undefined): number {
  if (/^[1-9]\d*$/.test(String(value))) return Number(value);
  throw new OvfError(`it does not give ${what}`);
}

const scsi_models = new Map([
  ['pvscsi', 'VirtualSCSI'],
  ['mptsas1068', 'lsilogicsas'],
]);

function controllerOf(hvparams: Params): Fields {
  const { disk_type } = hvparams;
  if (disk_type === 'ide') return { ResourceType: 5 };
  if (disk_type === 'sata') return { ResourceType: 20, ResourceSubType: 'vmware.sata.ahci' };
  return { ResourceType: 6, ResourceSubType: scsi_models.get(diskController(hvparams) ?? '') ?? 'lsilogic' };
}

function diskItems({ hvparams }: ExportConfig, count: number): Lines {
  const is_ide = hvparams['disk_type'] === 'ide';
  const per_controller = is_ide ? 2 : 7;
  return Array.from({ length: count }, (_disk, at) => {
    const [bus, unit] = [Math.floor(at / per_controller), at % per_controller];
    const kind = controllerOf(hvparams);
    return [
      ...(unit === 0
        ? item({ ...kind, InstanceID: 10 + bus, Address: bus, ElementName: `Controller ${bus}` })
        : []),
      ...item({
        ResourceType: 17,
        InstanceID: 100 + at,
        ElementName: `Disk ${at}`,
        HostResource: `ovf:/disk/disk${at}`,
        Parent: 10 + bus,
        AddressOnParent: unit,
      }),
    ];
  }).flat();
}

function hardware(config: ExportConfig, disks: number, networks: Lines, system_type: string): Lines {
  const { name, hvparams, beparams, nics } = config;
  const vcpus = positive('the number of CPUs', beparams['vcpus']);
  const memory = positive('the memory size', beparams['maxmem'] ?? beparams['memory']);
  const secure_boot = isOn(hvparams['secure_boot']);
  const vmware = (key: string, value: string): Lines =>
    element('vmw:Config', { 'ovf:required': 'false', 'vmw:key': key, 'vmw:value': value });
  const system = { ElementName: 'Virtual Hardware Family', InstanceID: 0, VirtualSystemIdentifier: name };
  return element(
    'VirtualHardwareSection',
    {},
    info('Virtual hardware'),
    element('System', {}, texts('vssd:', { ...system, VirtualSystemType: system_type })),
    item({ ResourceType: 3, InstanceID: 1, ElementName: 'CPUs', VirtualQuantity: vcpus }),
    item({
      ResourceType: 4,
      InstanceID: 2,
      ElementName: 'Memory',
      VirtualQuantity: memory,
      AllocationUnits: 'byte * 2^20',
    }),
    diskItems(config, disks),
    ...nics.map(({ mac }, at) =>
      item({
        ResourceType: 10,
        InstanceID: 200 + at,
        ElementName: `NIC ${at}`,
        Address: mac,
        Connection: networks[at],
        AutomaticAllocation: 'true',
        ResourceSubType: nic_models[String(hvparams['nic_type'])] ?? 'VmxNet3',
      }),
    ),
    vmware('firmware', secure_boot || isOn(hvparams['uefi']) ? 'efi' : 'bios'),
    secure_boot ? vmware('bootOptions.efiSecureBootEnabled', 'true') : [],
  );
}

function ganetiSection(config: ExportConfig, networks: Lines): Lines {
  const named = (tag: string, Name: string | null, params: Params): Lines => {
    const values = Object.fromEntries(Object.entries(params).map(([key, value]) => [key, pythonText(value)]));
    return Name === null
      ? []
      : element(tag, {}, texts('gnt:', { Name }), element('gnt:Parameters', {}, texts('gnt:', values)));
  };
  const { auto_balance } = config.beparams;
  const nics = config.nics.map(({ mode, mac, ip, link, network }, at) =>
    element(
      'gnt:Nic',
      { 'ovf:name': networks[at] },
      texts('gnt:', {
        Mode: mode,
        MACAddress: mac,
        IPAddress: ip ?? 'None',
        Link: link,
        Net: network ?? 'None',
      }),
    ),
  );
  return element(
    'gnt:GanetiSection',
    { 'ovf:required': 'false' },
    texts('gnt:', { Version: 0, DiskTemplate: config.disk_template, Tags: config.tags.join(' ') }),
    texts('gnt:', { AutoBalance: auto_balance === undefined ? null : pythonText(auto_balance) }),
    named('gnt:OperatingSystem', config.os, config.osparams),
    named('gnt:Hypervisor', config.hypervisor, splitHvParams(config)[0]),
    element('gnt:Network', {}, ...nics),
  );
}

/**
 * An instance does not store its guest OS type. It is assumed to be Windows if Hyper-V enlightenments are
 * enabled, because only Windows gets them.
 */
function systemSections({ hvparams, description }: Exported): Lines {
  // In the list of operating systems that OVF takes from the CIM standard, 1 is "Other" and 102 is "Other
  // 64-Bit". VMware's `windows9_64Guest` stands for Windows 10 and later.
  const os = isOn(hvparams['hyperv']) ? { 'ovf:id': 1, 'vmw:osType': 'windows9_64Guest' } : { 'ovf:id': 102 };
  const Annotation = description?.replace(/(?![\t\n\r])\p{Cc}/gu, ' ');
  return [
    ...(Annotation
      ? element('AnnotationSection', {}, info('The description'), texts('', { Annotation }))
      : []),
    ...element('OperatingSystemSection', os, info('The operating system')),
  ];
}

/**
 * Returns the descriptor as XML text.
 * @param external whether to leave out Ganeti's own section, for use in other products
 * @throws OvfError if a setting is missing or cannot be written as XML
 */
export function writeDescriptor(config: Exported, files: readonly DiskFile[], external: boolean): string {
  // When Ganeti imports a package, it creates one NIC for each network, and takes the NIC's mode from the
  // network's name.
  const networks = config.nics.map(({ network, link, mode }, at) =>
    external ? (network ?? link ?? 'default') : `${mode ?? 'nic'}${at}`,
  );
  const references = files.map(({ href, file_bytes, gzip }, at) =>
    element('File', {
      'ovf:id': `file${at}`,
      'ovf:href': href,
      'ovf:size': file_bytes,
      'ovf:compression': gzip ? 'gzip' : null,
    }),
  );
  const disks = files.map(({ disk_bytes, format }, at) =>
    element('Disk', {
      'ovf:diskId': `disk${at}`,
      'ovf:fileRef': `file${at}`,
      'ovf:capacity': disk_bytes,
      'ovf:format': disk_formats[format],
    }),
  );
  const namespaces = {
    xmlns: envelope,
    'xmlns:ovf': envelope,
    'xmlns:vmw': 'http://www.vmware.com/schema/ovf',
    'xmlns:rasd': `${cim}ResourceAllocationSettingData`,
    'xmlns:vssd': `${cim}VirtualSystemSettingData`,
    'xmlns:gnt': external ? null : 'http://ganeti',
  };
  const lines = element(
    'Envelope',
    namespaces,
    element('References', {}, ...references),
    element('DiskSection', {}, info('Virtual disks'), ...disks),
    element(
      'NetworkSection',
      {},
      info('Networks'),
      ...[...new Set(networks)].map((name) => element('Network', { 'ovf:name': name })),
    ),
    external ? [] : ganetiSection(config, networks),
    element(
      'VirtualSystem',
      { 'ovf:id': config.name },
      texts('', { Info: 'A virtual machine', Name: config.name }),
      systemSections(config),
      hardware(config, files.length, networks, external ? 'vmx-13' : 'ganeti-ovf'),
    ),
  );
  return `<?xml version="1.0" encoding="UTF-8"?>\n${lines.join('\n')}\n`;
}
