/**
 * Builds the `config.ini` that `ovfconverter import` writes, from the OVF descriptor, its Ganeti section and
 * the command's options. This module does no I/O.
 */

import type { Params } from '../../src/config/model.ts';
import { type ExportConfig, type ExportNic, nicOf, setting } from '../../src/ganeti/export-config.ts';
import { parseHypervisorParams, parseIndexed, parseKeyValues } from '../options/key-values.ts';
import { parseBackendParams } from '../options/param-types.ts';
import { usageError } from '../runtime/exit-status.ts';
import type { OvfMachine } from './descriptor.ts';
import { hypervisorParams, instanceName } from './machine-settings.ts';
import { children, childText, type Element, parseXml } from './xml.ts';

export interface ConfigOptions {
  readonly name?: string;
  readonly backendParameters?: string;
  readonly hypervisorParameters?: string;
  readonly diskTemplate?: string;
  readonly net?: readonly string[];
  readonly nics?: boolean;
  readonly osType?: string;
  readonly osParameters?: string;
  readonly tags?: string;
}

const nic_tags: Readonly<Record<string, string>> = {
  mode: 'Mode',
  mac: 'MACAddress',
  ip: 'IPAddress',
  link: 'Link',
  network: 'Net',
};
const name_rule = /^[a-z0-9][a-z0-9._-]{0,252}$/;

function parametersIn(parent: Element | undefined): Params {
  const all = [...(children(parent, 'Parameters')[0]?.children ?? [])];
  return Object.fromEntries(
    all.map(({ localName, textContent }) => [String(localName), textContent?.trim() ?? '']),
  );
}

function nicsOf(
  section: Element | undefined,
  machine: OvfMachine,
  { net, nics }: ConfigOptions,
): readonly ExportNic[] {
  if (nics === false && net !== undefined) throw usageError('--net and --no-nics exclude each other', '');
  if (nics === false) return [];
  if (net !== undefined)
    return parseIndexed(net, '--net').map((values) => {
      const nic = nicOf((field) => values[field]?.toString());
      const unknown = Object.keys(values).find((key) => !Object.hasOwn(nic, key));
      if (unknown === undefined) return nic;
      throw usageError(`--net: unknown parameter "${unknown}"`, `one of ${Object.keys(nic).join(', ')}`);
    });
  const own = children(children(section, 'Network')[0], 'Nic');
  if (own.length > 0) return own.map((nic) => nicOf((field) => childText(nic, nic_tags[field] ?? '')));
  return machine.nics.map(({ network }) =>
    nicOf((field) => (field === 'mode' ? /bridged|routed/.exec(network?.toLowerCase() ?? '')?.[0] : null)),
  );
}

function hypervisorOf(section: Element | undefined, machine: OvfMachine, option: string | undefined) {
  const [described] = children(section, 'Hypervisor');
  const given = parseHypervisorParams(option ?? '', '-H');
  const own = setting(childText(described, 'Name'));
  const hypervisor = given.hypervisor ?? own ?? 'kvm';
  const firmware = hypervisor === 'kvm' && machine.firmware === 'efi' && { uefi: true };
  const guessed = hypervisor === 'kvm' ? hypervisorParams(machine) : {};
  const base = hypervisor === own ? { ...parametersIn(described), ...firmware } : guessed;
  return { hypervisor, hvparams: { ...base, ...given.values } };
}

export function configOfPackage(
  descriptor: string,
  machine: OvfMachine,
  options: ConfigOptions,
  time: number,
): Omit<ExportConfig, 'disks'> {
  const [section] = children(parseXml(descriptor), 'GanetiSection');
  const [os] = children(section, 'OperatingSystem');
  const name = options.name ?? (name_rule.test(machine.name) ? machine.name : instanceName(machine));
  if (!name_rule.test(name)) throw usageError(`--name: "${name}" is not an instance name`, '--name web1');
  const auto_balance = setting(childText(section, 'AutoBalance'));
  const { memory = machine.memory_mib, ...beparams } = parseBackendParams(options.backendParameters ?? '');
  const maxmem = beparams['maxmem'] ?? memory;
  return {
    name,
    time,
    source: null,
    private_names: [],
    ...hypervisorOf(section, machine, options.hypervisorParameters),
    os: options.osType ?? setting(childText(os, 'Name')),
    osparams: {
      ...(options.osType === undefined && parametersIn(os)),
      ...parseKeyValues(options.osParameters ?? '', '-O'),
    },
    disk_template: options.diskTemplate ?? setting(childText(section, 'DiskTemplate')),
    beparams: {
      maxmem,
      minmem: maxmem,
      vcpus: machine.vcpus,
      ...(auto_balance && { auto_balance }),
      ...beparams,
    },
    tags: (options.tags ?? childText(section, 'Tags'))?.match(/[^\s,]+/g) ?? [],
    nics: nicsOf(section, machine, options),
  };
}
