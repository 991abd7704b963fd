/**
 * Converts Ganeti's instance policy options into the `ipolicy` parameter of an opcode, and a policy back into
 * options. This file only parses the values. The cluster checks whether they are consistent.
 */
import type { Command } from 'commander';
import type { Row } from '../output/fields.ts';
import { CliError, usageError } from '../runtime/exit-status.ts';
import { parseKeyValues } from './key-values.ts';
import { parseSize } from './sizes.ts';

export interface IPolicyOptions {
  readonly ipolicyBoundsSpecs?: string;
  readonly ipolicyStdSpecs?: string;
  readonly ipolicyDiskTemplates?: string;
  readonly ipolicyVcpuRatio?: string;
  readonly ipolicySpindleRatio?: string;
  readonly ipolicyMemoryRatio?: string;
}

type Spec = Readonly<Record<string, number>>;

/** The names of the limits, in the order in which they are printed. */
const spec_names = ['memory-size', 'cpu-count', 'disk-count', 'disk-size', 'nic-count', 'spindle-use'];
const sizes = new Set(['memory-size', 'disk-size']);
const bounds_option = '--ipolicy-bounds-specs';
const bounds_example = `${bounds_option} min:memory-size=128m,…/max:memory-size=32g,…`;

/**
 * Adds the `--ipolicy-…` options to a command.
 * @param std whether to add the option for the size of a standard instance, which only the cluster's policy
 * has
 */
export function addIPolicyOptions(command: Command, std: boolean): Command {
  command.option(
    '--ipolicy-bounds-specs <specs>',
    'allowed instance sizes: min:memory-size=128m,cpu-count=1,…/max:…; separate several ranges with //',
  );
  if (std) command.option('--ipolicy-std-specs <specs>', 'size of a standard instance: memory-size=1g,…');
  return command
    .option('--ipolicy-disk-templates <list>', 'allowed disk templates, separated by commas')
    .option('--ipolicy-vcpu-ratio <ratio>', 'maximum number of virtual CPUs per physical CPU')
    .option('--ipolicy-spindle-ratio <ratio>', 'maximum spindle use per spindle of a node')
    .option('--ipolicy-memory-ratio <ratio>', 'maximum ratio of instance memory to node memory (overcommit)');
}

function parseSpec(text: string, option: string): Spec {
  const spec: Record<string, number> = {};
  for (const [name, value] of Object.entries(parseKeyValues(text, option))) {
    if (!spec_names.includes(name))
      throw usageError(`${option}: unknown limit "${name}"`, `one of ${spec_names.join(', ')}`);
    if (typeof value !== 'string')
      throw usageError(`${option}: ${name} has no value in "${text}"`, `${name}=1`);
    if (sizes.has(name)) spec[name] = parseSize(value, `${option}: ${name}`);
    else if (/^\d+$/.test(value)) spec[name] = Number(value);
    else throw usageError(`${option}: ${name} is "${value}": expected a whole number`, '');
  }
  return spec;
}

/**
 * Parses `--ipolicy-bounds-specs`. All six limits are required in both `min` and `max`, so that a forgotten
 * limit does not get an unintended value.
 */
export function parseBounds(text: string): readonly { readonly min: Spec; readonly max: Spec }[] {
  return text.split('//').map((pair) => {
    const found = new Map<string, Spec>();
    // Ganeti separates `min` and `max` with a slash. A colon is accepted too.
    for (const end of pair.split(/[/:](?=(?:min|max):)/)) {
      const [, name, specs] = /^(min|max):(.*)$/.exec(end) ?? [];
      if (name === undefined || specs === undefined || found.has(name))
        throw usageError(`${bounds_option}: "${end}" begins with neither min: nor max:`, bounds_example);
      found.set(name, parseSpec(specs, bounds_option));
    }
    const [min, max] = [found.get('min'), found.get('max')];
    if (!min || !max)
      throw usageError(`${bounds_option}: "${pair}" has no ${min ? 'max' : 'min'}`, bounds_example);
    for (const [end, spec] of [
      ['min', min],
      ['max', max],
    ] as const) {
      const missing = spec_names.filter((name) => spec[name] === undefined);
      if (missing.length > 0)
        throw usageError(
          `${bounds_option}: ${end} in "${pair}" lacks ${missing.join(', ')}`,
          'a value for all six limits, in both min and max',
        );
    }
    return { min, max };
  });
}

function parseRatio(text: string, option: string): number {
  const value = Number(text);
  if (text.trim() !== '' && Number.isFinite(value) && value >= 1) return value;
  throw usageError(
    `${option}: invalid ratio "${text}": expected a number of at least 1`,
    `${option} 4.0, or default`,
  );
}

/**
 * Returns the policy changes that the options request, or undefined if none was given. The value `default`
 * resets that part of the policy.
 */
export function ipolicyOf(options: IPolicyOptions): Readonly<Record<string, unknown>> | undefined {
  const change: Record<string, unknown> = {};
  const set = (key: string, text: string | undefined, parse: (text: string) => unknown): void => {
    if (text !== undefined) change[key] = text === 'default' ? 'default' : parse(text);
  };
  set('minmax', options.ipolicyBoundsSpecs, parseBounds);
  set('std', options.ipolicyStdSpecs, (text) => parseSpec(text, '--ipolicy-std-specs'));
  set('disk-templates', options.ipolicyDiskTemplates, (text) =>
    text.split(',').filter((template) => template !== ''),
  );
  set('vcpu-ratio', options.ipolicyVcpuRatio, (text) => parseRatio(text, '--ipolicy-vcpu-ratio'));
  set('spindle-ratio', options.ipolicySpindleRatio, (text) => parseRatio(text, '--ipolicy-spindle-ratio'));
  set('memory-ratio', options.ipolicyMemoryRatio, (text) => parseRatio(text, '--ipolicy-memory-ratio'));
  return Object.keys(change).length === 0 ? undefined : change;
}

/**
 * Returns the options that reproduce the instance sizes (bounds and standard size) of the policy in
 * `row[key]`, or '' if it has none.
 */
export function specOptions(row: Row, key: 'ipolicy' | 'custom_ipolicy'): string {
  const policy = row[key] as { readonly std?: Spec; readonly minmax?: readonly { min: Spec; max: Spec }[] };
  if (typeof policy !== 'object' || policy === null)
    throw new CliError(
      `the agent did not report the field ${key} of ${String(row.name)}`,
      'upgrade Skein on this host',
    );
  const text = (spec: Spec): string => spec_names.map((name) => `${name}=${spec[name]}`).join(',');
  const std =
    policy.std && key === 'ipolicy' && row.cluster_name !== undefined
      ? [`--ipolicy-std-specs ${text(policy.std)}`]
      : [];
  const pairs = policy.minmax?.map(({ min, max }) => `min:${text(min)}/max:${text(max)}`);
  return [...std, ...(pairs ? [`${bounds_option} ${pairs.join('//')}`] : [])].join(' ');
}
