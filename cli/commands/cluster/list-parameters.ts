/**
 * `skein cluster list-parameters`: the cluster and HA parameters with their defaults and meaning. It needs no
 * agent.
 */
import { Help, Option } from 'commander';
import { cluster_parameter_list } from '../../../src/config/cluster/cluster-parameters.ts';
import { ha_parameter_list } from '../../../src/config/ha/ha-parameters.ts';
import type { ValueType } from '../../../src/config/value-types.ts';
import type { Session } from '../../runtime/session.ts';
import { defaultText } from './parameter-options.ts';

const width = 80;
const indent = '    ';

/** Formats milliseconds in the largest unit that `--ha` accepts and that gives a whole number. */
export function durationText(ms: number): string {
  for (const [unit, factor] of [
    ['h', 3_600_000],
    ['m', 60_000],
    ['s', 1_000],
  ] as const)
    if (ms > 0 && ms % factor === 0) return `${ms / factor}${unit}`;
  return ms === 0 ? '0' : `${ms}ms`;
}

export function allowedValues(
  type: ValueType,
  format: (value: number) => string = String,
): readonly string[] {
  if (type.kind === 'choice') return [`Values: ${type.values.join(', ')}`];
  return 'min' in type ? [`Values: ${format(type.min)} to ${format(type.max)}`] : [];
}

function entryLines(name: string, initial: string, paragraphs: readonly string[]): readonly string[] {
  const lines = new Help().boxWrap(paragraphs.join('\n'), width - indent.length).split('\n');
  return [
    `  ${name}${initial === '' ? '' : ` (default: ${initial})`}`,
    ...lines.map((line) => indent + line),
  ];
}

function clusterLines(): readonly string[] {
  return cluster_parameter_list.flatMap(([name, row]) =>
    entryLines(name, defaultText(row), [
      `${row.help}.`,
      ...allowedValues(row.type),
      `Change with: ${row.changed_with ?? `skein cluster modify ${new Option(row.flag ?? '').long}`}`,
    ]),
  );
}

function haLines(): readonly string[] {
  return ha_parameter_list.flatMap(([name, row]) => {
    const format = (value: number | string): string =>
      row.unit === 'ms' ? durationText(Number(value)) : String(value);
    return entryLines(name, format(row.default), [row.help, ...allowedValues(row.type, format)]);
  });
}

export function listParameters(session: Session, only_ha: boolean): void {
  if (session.globals.json) {
    const cluster = cluster_parameter_list.map(([name, { type, default: value, level = 1, flag, help }]) => ({
      name,
      type,
      default: value,
      feature_level: level,
      option: flag === undefined ? null : new Option(flag).long,
      help,
    }));
    const ha = ha_parameter_list.map(([name, { type, unit = null, default: value, help }]) => ({
      name,
      type,
      unit,
      default: value,
      help,
    }));
    session.printJson(only_ha ? { ha } : { cluster, ha });
    return;
  }
  session.printLines([
    ...(only_ha ? [] : ['Cluster parameters (current values: skein cluster info)', ...clusterLines(), '']),
    'HA parameters (change with: skein cluster modify --ha NAME=VALUE,...)',
    'Times take a unit: ms, s, m, h or d. Without a unit they are in milliseconds.',
    'profile=fast and profile=default set the first five parameters together.',
    ...haLines(),
  ]);
}
