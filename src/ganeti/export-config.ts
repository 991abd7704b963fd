/**
 * Reads and writes `config.ini`, the description of an instance in one of Ganeti's export directories. This
 * module does no I/O.
 */

import { hypervisorTraits } from '../config/hypervisors/index.ts';
import type { Params } from '../config/model.ts';
import { ConfigError, formatIni, type IniSection, parseIni } from './ini.ts';

export const config_file = 'config.ini';

/** A NIC of an exported instance. A field is null if it is not set. */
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
  /** The name of the file with the disk's data, in the same directory as `config.ini`. */
  readonly dump: string;
  readonly size_mib: number;
  readonly name: string | null;
}

export interface ExportConfig {
  readonly name: string;
  /** The time of the export, in seconds since 1970. */
  readonly time: number;
  /** The uuid of the node that had the instance. */
  readonly source: string | null;
  readonly os: string | null;
  readonly disk_template: string | null;
  readonly hypervisor: string | null;
  /** In parameters that were read from a file, all values are strings. */
  readonly hvparams: Params;
  readonly beparams: Params;
  readonly osparams: Params;
  /**
   * The names of the private OS parameters. Their values are neither read nor written, because they would be
   * in clear text.
   */
  readonly private_names: readonly string[];
  readonly tags: readonly string[];
  readonly nics: readonly ExportNic[];
  /**
   * Set if the instance's NICs have firewall rules (security groups) or checks of their source addresses,
   * which this format cannot hold.
   */
  readonly filtered?: true;
  readonly disks: readonly ExportDisk[];
}

const nic_fields = ['mac', 'ip', 'network', 'name', 'mode', 'link', 'vlan'] as const;
const backend_fields = ['memory', 'maxmem', 'minmem', 'vcpus'];
/**
 * The section for hypervisor parameters that Ganeti would refuse in `[hypervisor]`. Ganeti ignores sections
 * that it does not know.
 */
const own_section = 'skein_hypervisor';
const filter_section = 'skein_filters';
/** Ganeti accepts these hypervisor parameters only for the whole cluster, not for an instance. */
const cluster_wide = ['migration_bandwidth', 'migration_mode', 'migration_port', 'xen_cmd'];
const empty: IniSection = new Map();

/**
 * Returns the text, or null if it is missing or is one of Ganeti's values for an unset setting (`none`,
 * `auto` or empty).
 */
export function setting(text: string | null | undefined): string | null {
  return text === undefined || text === null || /^(none|auto|)$/i.test(text) ? null : text;
}

export function nicOf(field: (name: keyof ExportNic) => string | null | undefined): ExportNic {
  return Object.fromEntries(nic_fields.map((name) => [name, setting(field(name))])) as unknown as ExportNic;
}

/**
 * Returns whether a dump was written by the export script of an OS definition. Two kinds of dump are raw
 * images instead: those of an instance without an OS, and those of ovfconverter, whose names end in `.raw`.
 */
export function isScriptDump(os: string | null, { dump }: Pick<ExportDisk, 'dump'>): boolean {
  return os !== null && !dump.endsWith('.raw');
}

function whole(section: IniSection, key: string): number {
  const text = section.get(key) ?? '';
  if (/^\d{1,12}$/.test(text)) return Number(text);
  throw new ConfigError(`${key} is ${JSON.stringify(text)}: expected a whole number`);
}

/**
 * Returns the indexes in the keys `PREFIX0_…`, `PREFIX1_…` and so on. A gap or a wrong `PREFIX_count` is an
 * error, because a device would be lost.
 */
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
    // Tags are separated by spaces, but Ganeti's ovfconverter uses commas.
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

/** Splits the hypervisor parameters into those that Ganeti accepts for an instance and the rest. */
export function splitHvParams({ hypervisor, hvparams }: ExportConfig): readonly [Params, Params] {
  const traits = hypervisorTraits(hypervisor ?? '');
  const known = traits?.toGaneti?.(hvparams) ?? hvparams;
  const isTheirs = ([key]: readonly [string, unknown]): boolean =>
    Object.hasOwn(known, key) &&
    hvparams[key] !== null &&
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
