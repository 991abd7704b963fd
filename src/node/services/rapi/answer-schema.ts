/** JSON Schemas of answers, from the definitions of the fields that they are made of. Pure. */
import * as z from 'zod';
import { cluster } from '../../../config/cluster/cluster-schemas.ts';
import type { Cluster } from '../../../config/model.ts';
import { ipolicySchema } from '../../../ops/opcodes/common/ipolicy-change.ts';
import { params, paramsByName } from '../../../ops/params.ts';
import type { QueryKind } from '../query/fields/index.ts';
import { resources } from '../query/fields/index.ts';
import type { FieldKind } from '../query/types.ts';
import { objectOf } from './body-schema.ts';
import { clusterInfo } from './routes/cluster-info.ts';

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

const whole = { type: 'integer' };
const orNull = (schema: object) => ({ anyOf: [schema, { type: 'null' }] });
const each = (schema: object, ...names: readonly string[]) => names.map((name) => [name, schema] as const);
const parameters = params.schema!;

/** Of fields of the kind `other`, by name. */
const shapes: ReadonlyMap<string, object> = new Map([
  ...each(text, 'uuid', 'gateway', 'network6', 'gateway6', 'mac_prefix'),
  ...each(whole, 'network_port', 'watermark', 'priority'),
  ...each(
    listOf(text),
    'tags',
    'snodes',
    'pinst_list',
    'sinst_list',
    'node_list',
    'inst_list',
    'reserved_ranges',
    'reserved_ranges6',
    'summary',
    'opstatus',
  ),
  ...each(listOf(text), 'allow', 'drop', 'network_list', 'referenced_by'),
  ...each(listOf(text), 'nic.macs', 'nic.modes', 'nic.uuids', 'nic.links', 'disk.uuids'),
  ...each(
    listOf(orNull(text)),
    'nic.ips',
    'nic.names',
    'nic.networks',
    'nic.networks.names',
    'nic.bridges',
    'disk.names',
  ),
  ...each(listOf(whole), 'disk.sizes', 'received_ts', 'start_ts', 'end_ts'),
  ...each(listOf(orNull(whole)), 'disk.spindles'),
  ...each(parameters, 'beparams', 'hvparams', 'ndparams'),
  ...each(parameters, 'custom_beparams', 'custom_hvparams', 'custom_ndparams', 'custom_osparams'),
  ...each(listOf(parameters), 'custom_nicparams'),
  ...each(paramsByName.schema!, 'diskparams', 'custom_diskparams'),
  ...each(ipolicySchema(), 'ipolicy', 'custom_ipolicy'),
  ...each(listOf(listOf(text)), 'group_list'),
  ...each(listOf({ type: 'object', properties: { OP_ID: text }, required: ['OP_ID'] }), 'ops'),
  ...each(listOf(listOf({ type: 'array' })), 'oplog'),
  ...each({ type: 'array' }, 'opresult', 'operror', 'predicates', 'reason_trail'),
  ...each({ type: ['string', 'array'] }, 'action'),
]);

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
    const shape = shapes.get(aliases[name] ?? name);
    return [
      name,
      { ...(types[kind] ? { type: [types[kind], 'null'] } : shape && orNull(shape)), description },
    ];
  });
  return having(Object.fromEntries(properties));
}

/** A list of names and addresses, or with `bulk=1` of rows. */
export const shortOrBulk = (name: Readonly<Record<string, object>>, row: object) => ({
  anyOf: [listOf(having({ ...name, uri: text })), listOf(row)],
});

/** A stream of server-sent events, as the list that OpenAPI takes it for; `data` is the JSON in each. */
export const streamOf = (data: object) =>
  listOf(
    objectOf(
      { id: text, event: text, data: { ...text, contentMediaType: 'application/json', contentSchema: data } },
      ['event', 'data'],
    ),
  );

/** What queries say of their fields. */
export const definitions = listOf(
  having({ name: text, title: text, kind: { enum: Object.keys(types) }, doc: text }),
);

/**
 * `/2/info` is not made of fields. It is asked of a blank cluster; what it only hands on has the type that
 * the model has.
 */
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
