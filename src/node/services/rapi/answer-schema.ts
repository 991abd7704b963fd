/** Builds the JSON Schemas of the remote API's answers from the definitions of their query fields. Pure. */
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

/** The JSON type of each field kind, or null if the kind does not determine it. */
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

/** The schema of a string. */
export const text = { type: 'string' };

/** Returns the schema of a list of `items`. */
export const listOf = (items: object) => ({ type: 'array', items });

/** Returns the schema of an object that has all of these properties and no others. */
export const having = (properties: Readonly<Record<string, object>>) =>
  objectOf(properties, Object.keys(properties));

const whole = { type: 'integer' };
const orNull = (schema: object) => ({ anyOf: [schema, { type: 'null' }] });
const each = (schema: object, ...names: readonly string[]) => names.map((name) => [name, schema] as const);
const parameters = params.schema!;

/** The schemas of the fields of the kind `other`, by field name. */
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
 * Returns the schema of an object with these query fields, each of which may be null.
 * @param aliases Maps additional property names to the fields whose values they have.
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

/** Returns the schema of a listing. It has names and URIs, or whole rows with `bulk=1`. */
export const shortOrBulk = (name: Readonly<Record<string, object>>, row: object) => ({
  anyOf: [listOf(having({ ...name, uri: text })), listOf(row)],
});

/**
 * Returns the schema of a stream of server-sent events, which OpenAPI models as a list. `data` is the schema
 * of the JSON in each event.
 */
export const streamOf = (data: object) =>
  listOf(
    objectOf(
      { id: text, event: text, data: { ...text, contentMediaType: 'application/json', contentSchema: data } },
      ['event', 'data'],
    ),
  );

/** The schema of the field definitions in the answer to a query. */
export const definitions = listOf(
  having({ name: text, title: text, kind: { enum: Object.keys(types) }, doc: text }),
);

/**
 * Returns the schema of `/2/info`, which is not made of query fields. The types are derived from the answer
 * for a blank cluster. Values that are merely copied from the cluster get their types from the configuration
 * model.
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
