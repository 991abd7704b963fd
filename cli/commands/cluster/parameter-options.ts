/** The options of `cluster init` and `cluster modify`, derived from the table of cluster parameters. */
import { type Command, Option } from 'commander';
import {
  type ClusterParameter,
  type ClusterParameterName,
  type ClusterParameterWith,
  cluster_parameter_list,
} from '../../../src/config/cluster/cluster-parameters.ts';
import { ha_profiles } from '../../../src/config/ha/ha-parameters.ts';
import { collect } from '../../options/collect.ts';
import { parseCollectorIntervals, parseEnabledCollectors } from '../../options/data-collectors.ts';
import { parseKeyValues, parseWhole, parseYesNo } from '../../options/key-values.ts';
import { diskParams, hvParams, imageSources, parseBackendParams } from '../../options/param-types.ts';
import { usageError } from '../../runtime/exit-status.ts';
import { balancingChange } from './cluster-balance.ts';

type Verb = 'init' | 'modify';

const unit_ms: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/**
 * Parses the value of a high-availability (HA) parameter. Times may have a unit, and become milliseconds. A
 * value that is not a number is passed on as text, and the agent reports it if it is invalid.
 */
function haValue(key: string, text: string): string | number {
  const [, amount, unit = ''] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(text) ?? [];
  if (amount !== undefined && key.endsWith('_ms')) return Math.round(Number(amount) * unit_ms[unit]!);
  return text !== '' && Number.isFinite(Number(text)) ? Number(text) : text;
}

function haParams(text: string): Record<string, string | number> {
  const entries = Object.entries(parseKeyValues(text, '--ha')).map(([key, value]) => {
    if (typeof value !== 'string') throw usageError(`--ha: ${key} needs a value`, `--ha ${key}=VALUE`);
    return [key, haValue(key, value)];
  });
  const { profile, ...values } = Object.fromEntries(entries);
  if (profile === undefined) return values;
  const [, timing] = Object.entries(ha_profiles).find(([name]) => name === profile) ?? [];
  if (timing === undefined) {
    const names = Object.keys(ha_profiles).join(' or ');
    throw usageError(
      `--ha: there is no profile ${JSON.stringify(profile)}; expected ${names}`,
      '--ha profile=fast',
    );
  }
  return { ...timing, ...values };
}

const words = (text: string): readonly string[] => text.split(',').filter((word) => word !== '');

/** A parser for the text of an option, or for all its texts if the option may be repeated. */
type Reader =
  ((text: string, option: string) => unknown) | { readonly repeated: (texts: readonly string[]) => unknown };

const structured_readers: { readonly [K in ClusterParameterName]?: Reader } = {
  enabled_hypervisors: words,
  enabled_disk_templates: words,
  reserved_lvs: words,
  nat_blocked: words,
  enabled_data_collectors: parseEnabledCollectors,
  data_collector_interval: parseCollectorIntervals,
  hvparams: { repeated: hvParams },
  beparams: parseBackendParams,
  nicparams: parseKeyValues,
  ndparams: parseKeyValues,
  diskparams: { repeated: diskParams },
  image_sources: { repeated: imageSources },
  ha: haParams,
  balancing: balancingChange,
} satisfies Record<ClusterParameterWith<{ type: { kind: 'structured' }; flag: string }>, Reader>;

/** Returns the parser for a parameter's option. The agent checks ranges and choices. */
function readerOf(name: ClusterParameterName, { type }: ClusterParameter): Reader {
  if (type.kind === 'boolean') return parseYesNo;
  if (type.kind === 'integer') return (text, option) => parseWhole(text, option, type.min);
  if (type.kind === 'number')
    return (text) => (text === '' || Number.isNaN(Number(text)) ? text : Number(text));
  return structured_readers[name] ?? ((text) => text);
}

/** Returns a parameter's default as the user would type it, or '' if it is empty or an object. */
export function defaultText({ default: value }: ClusterParameter): string {
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (value === null) return 'off';
  return typeof value === 'object' && !Array.isArray(value) ? '' : String(value);
}

interface ParameterOption {
  readonly name: ClusterParameterName;
  readonly option: Option;
  readonly read: Reader;
}

function optionsOf(verb: Verb, with_defaults = false): readonly ParameterOption[] {
  return cluster_parameter_list.flatMap(([name, row]) => {
    const taken = verb === 'init' ? row.init !== undefined : row.init !== 'only';
    if (row.flag === undefined || !taken) return [];
    const read = readerOf(name, row);
    const help = row.help.replace(/^[A-Z](?![A-Z])/, (first) => first.toLowerCase());
    const option = new Option(row.flag, 'repeated' in read ? `${help}; can be repeated` : help);
    if ('repeated' in read) option.argParser(collect);
    const initial = defaultText(row);
    if (with_defaults && !row.optional && (initial !== '' || row.type.kind === 'text'))
      option.default(initial, initial || 'none');
    return [{ name, option, read }];
  });
}

export function addParameterOptions(command: Command, verb: Verb, with_defaults = verb === 'init'): Command {
  for (const { option } of optionsOf(verb, with_defaults)) command.addOption(option);
  return command;
}

/**
 * Returns the cluster parameters that the command-line options set.
 * @throws CliError if a value is invalid
 */
export function parametersOf(options: object, verb: Verb): { [K in ClusterParameterName]?: unknown } {
  const entries = optionsOf(verb).flatMap(({ name, option, read }) => {
    const given: string | readonly string[] | undefined = Reflect.get(options, option.attributeName());
    if (given === undefined) return [];
    const value =
      'repeated' in read
        ? read.repeated([given].flat())
        : read(String(given), option.short ?? option.long ?? '');
    return [[name, value]];
  });
  return Object.fromEntries(entries);
}
