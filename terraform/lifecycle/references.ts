/**
 * Lets a configuration refer to another resource by its `id` as well as by its `name`. The cluster gets only
 * names.
 */

import { queryRows, unlessForbidden } from '../cluster/query.ts';
import type { Session } from '../cluster/session.ts';
import { type Attributes, blocksIn, mapValues, type ReferredKind, type Values } from '../model/attributes.ts';
import { readCatalog, uuidsOf } from '../resources/image-catalog.ts';
import type { Named, Resource } from '../resources/resource.ts';

const uuid_pattern = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/g;

export const isUuid = (text: string): boolean => text.match(uuid_pattern)?.[0] === text;

type Row = Readonly<Record<'uuid' | 'name', string>>;
type Rename = (text: string) => string;

function kindsWithIds(attributes: Attributes, values: Values | null | undefined): ReferredKind[] {
  return Object.entries(attributes).flatMap(([key, { fields, refers }]) => {
    if (fields) return blocksIn(values?.[key]).flatMap((block) => kindsWithIds(fields, block));
    return refers && JSON.stringify(values?.[key])?.match(uuid_pattern) ? refers : [];
  });
}

/**
 * Lists the names and UUIDs of one kind of object. If the token may not read them, the list is empty, and IDs
 * are passed to the cluster unchanged.
 */
async function listObjects(session: Session, kind: ReferredKind): Promise<readonly Row[]> {
  if (kind === 'realm') return unlessForbidden(session.request<Row[]>('GET', '/skein/v1/realms'));
  if (kind !== 'image') return unlessForbidden(queryRows<Row>(session, kind, ['uuid', 'name']));
  const catalog = await readCatalog(session);
  return catalog.flatMap((image) => uuidsOf(image).map((uuid) => ({ uuid, name: image.name })));
}

/** Applies `rename` to a string, to the items of a list, or to the keys of a map. */
function renamed(value: unknown, rename: Rename): unknown {
  if (typeof value === 'string') return rename(value);
  if (Array.isArray(value)) return value.map((item) => renamed(item, rename));
  return value && Object.fromEntries(Object.entries(value).map(([key, entry]) => [rename(key), entry]));
}

function withNames(attributes: Attributes, values: Values, rename: Rename): Values {
  return mapValues(values, (value, key) => {
    const { fields, refers } = attributes[key] ?? {};
    if (fields && value) return blocksIn(value).map((block) => block && withNames(fields, block, rename));
    return refers ? renamed(value, rename) : value;
  });
}

/**
 * Returns attributes that treat an ID and its name as the same value, so that switching between them changes
 * and replaces nothing.
 */
function comparingNames(attributes: Attributes, rename: Rename): Attributes {
  return mapValues(attributes, (attribute) => {
    const { fields, refers, normalize = String } = attribute;
    if (fields) return { ...attribute, fields: comparingNames(fields, rename) };
    return refers ? { ...attribute, normalize: (text) => normalize(rename(text)) } : attribute;
  });
}

/**
 * Returns a variant of the resource that resolves the IDs in these values to names. It queries the cluster
 * only if the values contain IDs.
 */
export async function resolvingIds(
  session: Session | null,
  resource: Resource,
  ...all: readonly (Values | null | undefined)[]
): Promise<Resource> {
  const { attributes } = resource;
  const kinds = [...new Set(all.flatMap((values) => kindsWithIds(attributes, values)))];
  if (session === null || kinds.length === 0) return resource;
  const rows = await Promise.all(kinds.map((kind) => listObjects(session, kind)));
  const names = new Map(rows.flat().map(({ uuid, name }) => [uuid, name]));
  const rename: Rename = (text) => text.replace(uuid_pattern, (uuid) => names.get(uuid) ?? uuid);
  const named = (values: Named): Named => withNames(attributes, values, rename) as Named;
  return {
    ...resource,
    attributes: comparingNames(attributes, rename),
    checkCreate: (context, wanted) => resource.checkCreate(context, named(wanted)),
    checkUpdate: (context, present, wanted) => resource.checkUpdate(context, named(present), named(wanted)),
    checkRemove: (context, present) => resource.checkRemove(context, named(present)),
    create: (context, wanted) => resource.create(context, named(wanted)),
    update: (context, present, wanted) => resource.update(context, named(present), named(wanted)),
    remove: (context, present) => resource.remove(context, named(present)),
  };
}
