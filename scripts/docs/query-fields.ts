/** The reference of the query fields, from the same tables as `list-fields`. */
import { resources } from '../../src/node/services/query/fields/index.ts';
import { code, page, prose, table } from './markdown.ts';

interface Field {
  readonly name: string;
  readonly kind: string;
  readonly doc: string;
}

/** Removes the field's own number or parameter from its text, so that similar fields share a row. */
function generalized({ name, kind, doc }: Field): Field {
  if (name.endsWith('/0')) return { name: name.replace(/0$/, 'N'), kind, doc: doc.replace('1st', 'Nth') };
  const quoted = `"${name.split('/')[1]}" `;
  return { name, kind, doc: doc.includes(quoted) ? `${doc.replace(quoted, '')} of that name` : doc };
}

/** Most kinds of objects have these fields, with the same meaning. */
const common_fields: Readonly<Record<string, readonly [type: string, meaning: string]>> = {
  ctime: ['timestamp', 'When the object was created'],
  mtime: ['timestamp', 'When it was last modified'],
  serial_no: ['number', 'A number that is incremented on each modification'],
  uuid: ['text', 'Its UUID'],
};

const isCommon = ({ name, kind }: Field): boolean => common_fields[name]?.[0] === kind;

const head = ['Field', 'Type', 'Meaning'];

function section(kind: string, fields: readonly Field[]): readonly string[] {
  const common = fields.filter(isCommon).map(({ name }) => code(name));
  return [
    `## ${kind}`,
    fieldTable(fields.filter((field) => !isCommon(field))),
    common.length === 0 ? '' : `[Common fields](#common-fields): ${common.join(', ')}`,
  ];
}

function fieldTable(fields: readonly Field[]): string {
  const shown = fields.filter(({ name }) => !/\/[1-9]\d*$/.test(name)).map(generalized);
  const rows = [...Map.groupBy(shown, ({ kind, doc }) => `${kind} ${doc}`).values()].map((alike) => [
    alike.map(({ name }) => code(name)).join(', '),
    alike[0]!.kind,
    prose(alike[0]!.doc),
  ]);
  return table(head, rows);
}

export function queryFieldsPage(): string {
  return page('Query fields', [
    'Use these fields with `-o` and `--filter` of the list commands, and with `/2/query` of the [remote API](remote-api.md). ' +
      'A field with `N` in its name exists for each disk or NIC, counted from 0.',
    '## Common fields',
    table(
      head,
      Object.entries(common_fields).map(([name, cells]) => [code(name), ...cells]),
    ),
    ...Object.entries(resources).flatMap(([kind, { fields }]) => section(kind, [...fields.values()])),
  ]);
}
