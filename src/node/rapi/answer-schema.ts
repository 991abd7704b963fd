/** JSON Schemas of answers, from the definitions of the fields that they are made of. Pure. */
import { z } from 'zod';
import type { Cluster } from '../../config/model.ts';
import { cluster } from '../../config/object-schemas.ts';
import { resources } from '../query/resources.ts';
import type { FieldKind, QueryKind } from '../query/types.ts';
import { objectOf } from './body-schema.ts';
import { clusterInfo } from './cluster-info.ts';

/** null: a definition does not say more. */
const types: Readonly<Record<FieldKind, string | null>> = {
  text: 'string',
  bool: 'boolean',
  number: 'integer',
  float: 'number',
  unit: 'number',
  timestamp: 'number',
  other: null,
  unknown: null,
};

/** Any text. */
export const text = { type: 'string' };

/** A list of these. */
export const listOf = (items: object) => ({ type: 'array', items });

/** An object with all of these, and nothing else. */
export const having = (properties: Readonly<Record<string, object>>) =>
  objectOf(properties, Object.keys(properties));

/**
 * An object of these fields, each of which is null where it has no value.
 * @param aliases further names, each with its field's
 */
export function rowOf(
  what: QueryKind,
  names: readonly string[],
  aliases: Readonly<Record<string, string>> = {},
) {
  const properties = [...names, ...Object.keys(aliases)].map((name) => {
    const { kind, doc } = resources[what].fields.get(aliases[name] ?? name)!;
    const description = kind === 'unit' ? `${doc} (MiB)` : doc;
    return [name, { ...(types[kind] && { type: [types[kind], 'null'] }), description }];
  });
  return having(Object.fromEntries(properties));
}

/** A list of names and addresses, or with `bulk=1` of rows. */
export const shortOrBulk = (name: Readonly<Record<string, object>>, row: object) => ({
  anyOf: [listOf(having({ ...name, uri: text })), listOf(row)],
});

/** What queries say of their fields. */
export const definitions = listOf(
  having({ name: text, title: text, kind: { enum: Object.keys(types) }, doc: text }),
);

/** `/2/info` is not made of fields. It is asked of a blank cluster; what it only hands on has the type that the model has. */
export function infoSchema() {
  const blank = {
    hvparams: {},
    beparams: {},
    diskparams: {},
    enabled_hypervisors: [''],
    enabled_disk_templates: [],
    cluster_name: '',
    max_running_jobs: 1,
  };
  const { properties = {} } = z.toJSONSchema(cluster, { unrepresentable: 'any' });
  const described = Object.entries(clusterInfo(blank as unknown as Cluster, null, '')).map(([key, value]) => {
    if (value === undefined) return [key, { type: (properties[key] as { type: string }).type }];
    return [key, value === null ? {} : { type: Array.isArray(value) ? 'array' : typeof value }];
  });
  return having(Object.fromEntries(described));
}
