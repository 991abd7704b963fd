/** Builders for the routes that every kind of object has: the listing, the single object, and its tags. */

import { HttpError } from '../../../base/api/http-error.ts';
import { mapPaced } from '../../../base/api/paced.ts';
import type { QueryKind } from '../../query/fields/index.ts';
import type { QueryFilter } from '../../query/types.ts';
import { listOf, rowOf, shortOrBulk, text } from '../answer-schema.ts';
import type { ClusterApi } from '../cluster-api.ts';
import type { Dict, RapiRequest } from '../request.ts';
import { get, type Resource, submits } from '../resource.ts';
import { adapted, field_sets } from './field-sets.ts';

type Kind = keyof typeof field_sets;

/**
 * Finds the object in the path by its name or UUID. An instance or a node is also found by a short name that
 * is unique.
 * @throws HttpError 404
 */
export async function findRow(
  request: RapiRequest,
  cluster: ClusterApi,
  kind: QueryKind,
  fields: readonly string[],
): Promise<Dict> {
  const wanted = request.path['name']!;
  const filter: QueryFilter = ['|', ['==', 'name', wanted], ['==', 'uuid', wanted]];
  const found = await cluster.rows(request, kind, ['name', 'uuid', ...fields], filter);
  const exact = found.find(({ name, uuid }) => name === wanted || uuid === wanted);
  const row = exact ?? (found.length === 1 ? found[0] : undefined);
  if (!row) throw new HttpError(404, 'Not Found');
  return row;
}

/** @param key The property under which Ganeti returns an object's name in the listing without `bulk=1`. */
export function listing(path: string, kind: Kind, key: 'id' | 'name'): readonly Resource[] {
  const fields: readonly string[] = field_sets[kind];
  const result = () => rowOf(kind, fields, kind === 'node' ? { secondary_ip: 'sip' } : {});
  // Only node groups need the setting that decides which disk template is shown as `drbd`, because only their
  // rows have a policy with disk template names.
  const settingOf = async (request: RapiRequest, cluster: ClusterApi) =>
    kind === 'group' ? await cluster.drbdSetting(request) : {};
  return [
    get(
      path,
      `Lists ${kind}s: names and URIs, or all fields with bulk=1`,
      async (request, cluster) => {
        if (request.query.flag('bulk')) {
          const setting = await settingOf(request, cluster);
          const rows = await cluster.rows(request, kind, fields);
          return mapPaced(rows, request.pace, (row) => adapted(kind, row, setting));
        }
        const rows = await cluster.rows(request, kind, ['name']);
        return rows
          .map((row) => String(row['name']))
          .sort()
          .map((name) => ({ [key]: name, uri: `${path}/${name}` }));
      },
      { query: ['bulk', 'lock'], result: () => shortOrBulk({ [key]: text }, result()) },
    ),
    get(
      `${path}/{name}`,
      `One ${kind}`,
      async (request, cluster) =>
        adapted(kind, await findRow(request, cluster, kind, fields), await settingOf(request, cluster)),
      { query: ['lock'], result },
    ),
  ];
}

type TagKind = 'cluster' | 'nodegroup' | 'node' | 'instance' | 'network';

/**
 * Builds the routes that list, add and remove tags.
 * @param read Returns the current tags.
 */
export function tagging(path: string, kind: TagKind, read: Resource['answer']): readonly Resource[] {
  const change = (method: 'PUT' | 'DELETE', opcode: string, about: string) =>
    submits(method, path, {
      opcode,
      about,
      query: ['tag', 'dry-run'],
      fixed: ({ path: { name = null }, query }) => ({ kind, name, tags: query.all('tag') }),
    });
  return [
    get(path, `Tags of the ${kind}`, read, { result: () => listOf(text) }),
    change('PUT', 'OP_TAGS_SET', 'Adds tags'),
    change('DELETE', 'OP_TAGS_DEL', 'Removes tags'),
  ];
}

/** Builds the tag routes for a kind of object that is identified by its name. */
export function tagsOf(path: string, kind: Exclude<TagKind, 'cluster'>): readonly Resource[] {
  const rows = kind === 'nodegroup' ? 'group' : kind;
  return tagging(`${path}/{name}/tags`, kind, async (request, cluster) => {
    const { tags } = await findRow(request, cluster, rows, ['tags']);
    return tags;
  });
}
