/**
 * Reads and writes `config.ini`, the description of an instance in one of Ganeti's export directories. Pure.
 */

import { hypervisorTraits } from '../config/hypervisors/index.ts';
import type { Params } from '../config/model.ts';
import { ConfigError, formatIni, type IniSection, parseIni } from './ini.ts';

export const config_file = 'config.ini';

/** A field is null if it is not set. */
export interface ExportNic {
  readonly mac: string | null;
  readonly ip: string | null;
  readonly network: string | null;
  readonly name: string | null;
  readonly mode: string | null;
  readonly link: string | null;
  readonly vlan: string | null;
}

export interface ExportDisk {
  /** The name of a file in the same directory. */
  readonly dump: string;
  readonly size_mib: number;
  readonly name: string | null;
}

export interface ExportConfig {
  readonly name: string;
  /** Seconds since 1970. */
  readonly time: number;
  /** The uuid of the node that had the instance. */
  readonly source: string | null;
  readonly os: string | null;
  readonly disk_template: string | null;
  readonly hypervisor: string | null;
  /** Values that were read are text. */
  readonly hvparams: Params;
  readonly beparams: Params;
  readonly osparams: Params;
  /** Their values are neither read nor written, because they would be in clear text. */
  readonly private_names: readonly string[];
  readonly tags: readonly string[];
  readonly nics: readonly ExportNic[];
  /** The instance has security groups or source checks, which this format cannot hold. */
  readonly filtered?: true;
  readonly disks: readonly ExportDisk[];
}

const nic_fields = ['mac', 'ip', 'network', 'name', 'mode', 'link', 'vlan'] as const;
const backend_fields = ['memory', 'maxmem', 'minmem', 'vcpus'];
/** Ganeti would refuse these parameters in `[hypervisor]`, and ignores other sections. */
const own_section = 'skein_hypervisor';
const filter_section = 'skein_filters';
/** Ganeti has these only for the whole cluster. */
const cluster_wide = ['migration_bandwidth', 'migration_mode', 'migration_port', 'xen_cmd'];
const empty: IniSection = new Map();

/** Null for the words by which Ganeti leaves a setting open. */
export function setting(text: string | null | undefined): string | null {
  return text === undefined || text === null || /^(none|auto|)$/i.test(text) ? null : text;
}

export function nicOf(field: (name: keyof ExportNic) => string | null | undefined): ExportNic {
  return Object.fromEntries(nic_fields.map((name) => [name, setting(field(name))])) as unknown as ExportNic;
}

/**
 * Ganeti copies the disks of an instance without an OS as they are, and ovfconverter names its raw images
 * `.raw`.
 */
export function isScriptDump(os: string | null, { dump }: Pick<ExportDisk, 'dump'>): boolean {
  return os !== null && !dump.endsWith('.raw');
}

function whole(section: IniSection, key: string): number {
  const text = section.get(key) ?? '';
  if (/^\d{1,12}$/.test(text)) return Number(text);
  throw new ConfigError(`${key} is ${JSON.stringify(text)}: expected a whole number`);
}

/** The keys `PREFIX0_…`, `PREFIX1_…` and so on. A gap, or a count that does not fit, would lose a device. */
function indexesOf(instance: IniSection, prefix: string): readonly number[] {
  const pattern = new RegExp(`^${prefix}(\\d+)_`);
  const found = new Set([...instance.keys()].flatMap((key) => pattern.exec(key)?.[1] ?? []));
  const count = instance.has(`${prefix}_count`) ? whole(instance, `${prefix}_count`) : found.size;
  const indexes = [...found].map((_text, index) => index);
  if (count === found.size && indexes.every((index) => found.has(String(index)))) return indexes;
  throw new ConfigError(`its ${prefix} entries are not numbered from 0 to ${count - 1}`);
}

function diskOf(instance: IniSection, index: number): ExportDisk {
  const dump = instance.get(`disk${index}_dump`) ?? '';
  if (!/^[^/\p{Cc}]+$/u.test(dump) || /^\.\.?$/.test(dump))
    throw new ConfigError(
      `disk${index}_dump is ${JSON.stringify(dump)}: expected the name of a file in the same directory`,
    );
  const name = setting(instance.get(`disk${index}_name`));
  return { dump, size_mib: whole(instance, `disk${index}_size`), name };
}

const paramsOf = (...sections: readonly Iterable<readonly [string, string]>[]): Params =>
  Object.fromEntries(sections.flatMap((section) => [...section]).filter(([, value]) => value !== 'None'));

/** @throws ConfigError */
export function readExportConfig(text: string): ExportConfig {
  const ini = parseIni(text);
  const section = (name: string): IniSection => ini.get(name) ?? empty;
  const [head, instance] = [section('export'), section('instance')];
  if (!ini.has('export') || !ini.has('instance'))
    throw new ConfigError('it lacks the section [export] or [instance]');
  if (whole(head, 'version') !== 0)
    throw new ConfigError(`it has version ${head.get('version')}: expected 0`);
  const name = instance.get('name');
  if (!name) throw new ConfigError('it does not name the instance');
  const old_backend = [...instance].filter(([key]) => backend_fields.includes(key));
  return {
    name,
    time: head.has('timestamp') ? whole(head, 'timestamp') : 0,
    source: setting(head.get('source')),
    os: setting(head.get('os')),
    disk_template: setting(instance.get('disk_template')),
    hypervisor: setting(instance.get('hypervisor')),
    hvparams: paramsOf(section('hypervisor'), section(own_section)),
    beparams: paramsOf(
      [...old_backend, ...section('backend')].filter(([, value]) => setting(value) !== null),
    ),
    osparams: paramsOf(section('os')),
    private_names: [...section('os_private').keys()],
    // Ganeti's ovfconverter separates them by commas.
    tags: instance.get('tags')?.match(/[^\s,]+/g) ?? [],
    nics: indexesOf(instance, 'nic').map((at) => nicOf((field) => instance.get(`nic${at}_${field}`))),
    ...(ini.has(filter_section) && { filtered: true }),
    disks: indexesOf(instance, 'disk').map((at) => diskOf(instance, at)),
  };
}

/** A value as Python prints it. */
export function pythonText(value: Params[string] | undefined): string {
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  return String(value ?? 'None');
}

const texts = (params: Params): Readonly<Record<string, string>> =>
  Object.fromEntries(Object.entries(params).map(([key, value]) => [key, pythonText(value)]));

/** The hypervisor parameters that Ganeti takes for an instance, and the others. */
export function splitHvParams({ hypervisor, hvparams }: ExportConfig): readonly [Params, Params] {
  const traits = hypervisorTraits(hypervisor ?? '');
  const known = traits?.toGaneti?.(hvparams) ?? hvparams;
  const isTheirs = ([key]: readonly [string, unknown]): boolean =>
    Object.hasOwn(known, key) &&
    traits?.params[key]?.level === undefined &&
    !traits?.params[key]?.choice_levels?.has(hvparams[key]!) &&
    !cluster_wide.includes(key);
  const all = Object.entries(hvparams);
  return [Object.fromEntries(all.filter(isTheirs)), Object.fromEntries(all.filter((one) => !isTheirs(one)))];
}

export function writeExportConfig(config: ExportConfig): string {
  const { name, os, source, disk_template, hypervisor, nics, disks } = config;
  // Ganeti's ovfconverter reads only `memory`.
  const memory = config.beparams['maxmem'] ?? config.beparams['memory'];
  const backend: Params = { ...config.beparams, ...(memory !== undefined && { memory }) };
  const [theirs, own] = splitHvParams(config);
  const instance: Params = {
    name,
    ...Object.fromEntries(Object.entries(backend).filter(([key]) => backend_fields.includes(key))),
    ...(disk_template !== null && { disk_template }),
    hypervisor: hypervisor ?? 'auto',
    tags: config.tags.join(' '),
    ...Object.fromEntries(
      nics.flatMap((nic, at) =>
        nic_fields.map((field) => [`nic${at}_${field}`, nic[field] ?? (field === 'mac' ? 'auto' : null)]),
      ),
    ),
    nic_count: nics.length,
    ...Object.fromEntries(
      disks.flatMap((disk, at) => [
        [`disk${at}_ivname`, `disk/${at}`],
        [`disk${at}_dump`, disk.dump],
        [`disk${at}_size`, disk.size_mib],
        [`disk${at}_name`, disk.name],
      ]),
    ),
    disk_count: disks.length,
  };
  return formatIni({
    export: texts({ version: 0, timestamp: Math.floor(config.time), source, os, compression: 'none' }),
    instance: texts(instance),
    hypervisor: texts(theirs),
    backend: texts(backend),
    os: texts(config.osparams),
    os_private: {},
    [own_section]: texts(own),
    ...(config.filtered && { [filter_section]: { omitted: 'True' } }),
  });
}
