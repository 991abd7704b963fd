/** The reference pages of parameters, from the same tables as `list-parameters`. */
import { Option } from 'commander';
import { allowedValues, durationText } from '../../cli/commands/cluster/list-parameters.ts';
import { defaultText } from '../../cli/commands/cluster/parameter-options.ts';
import { cluster_parameter_list } from '../../src/config/cluster/cluster-parameters.ts';
import { ha_parameter_list, ha_profiles } from '../../src/config/ha/ha-parameters.ts';
import { hypervisors } from '../../src/config/hypervisors/index.ts';
import { code, page, prose, sentence, table } from './markdown.ts';

export function clusterParametersPage(): string {
  const fast_values = Object.entries(ha_profiles.fast).map(([name, ms]) =>
    code(`${name}=${durationText(ms)}`),
  );
  return page('Cluster and HA parameters', [
    '`skein cluster list-parameters` prints the same list, and `skein cluster info` shows the current values.',
    '## Cluster parameters',
    'The last column is an option of `skein cluster modify`, or another command.',
    table(
      ['Parameter', 'Default', 'Meaning', 'Change with'],
      cluster_parameter_list.map(([name, row]) => [
        code(name),
        code(defaultText(row)),
        [row.help, ...allowedValues(row.type)].map(sentence).join(' '),
        code(row.changed_with ?? new Option(row.flag ?? '').long ?? ''),
      ]),
    ),
    '## HA parameters',
    'Change them with `skein cluster modify --ha NAME=VALUE`. Times take a unit: `ms`, `s`, `m`, `h` or `d`.',
    table(
      ['Parameter', 'Default', 'Meaning'],
      ha_parameter_list.map(([name, row]) => {
        const format = (value: number | string): string =>
          row.unit === 'ms' ? durationText(Number(value)) : String(value);
        const meaning = [row.help, ...allowedValues(row.type, format)].map(sentence).join(' ');
        return [code(name), code(format(row.default)), meaning];
      }),
    ),
    `[\`--ha profile=fast\`](../guide/watchdog.md#fail-over-faster) sets ${fast_values.join(', ')}.`,
  ]);
}

type Row = readonly string[];

const rowsOf = ({ params }: (typeof hypervisors)[keyof typeof hypervisors]): readonly Row[] =>
  Object.entries(params)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, row]) => [
      code(name),
      code(String(row.default ?? '')),
      prose(row.syntax),
      row.concerns.replace('-', ' '),
      sentence(row.help),
    ]);

/** A parameter that an earlier hypervisor has in the same form is only named. */
function hypervisorSections(): readonly string[] {
  const homes = new Map<string, string>();
  return Object.entries(hypervisors).flatMap(([name, hypervisor]) => {
    const rows = rowsOf(hypervisor);
    for (const row of rows) if (!homes.has(row.join())) homes.set(row.join(), name);
    const by_home = Map.groupBy(rows, (row) => homes.get(row.join())!);
    const own = by_home.get(name);
    by_home.delete(name);
    return [
      `## ${name}`,
      own ? table(['Parameter', 'Default', 'Values', 'Concerns', 'Meaning'], own) : '',
      ...[...by_home].map(
        ([home, same]) => `As for [${home}](#${home}): ${same.map((row) => row[0]).join(', ')}`,
      ),
    ];
  });
}

export function hypervisorParametersPage(): string {
  return page('Hypervisor parameters', [
    'Set them with `-H` of `skein instance add`, `skein instance modify`, `skein os modify` or `skein cluster modify`. ' +
      '`skein instance list-parameters` prints the same list, and [KVM](kvm.md) and [Xen](../guide/xen.md) explain their effects. ' +
      'Only those that concern the guest are replicated to a [second site](sites.md#standby-instances).',
    ...hypervisorSections(),
  ]);
}
