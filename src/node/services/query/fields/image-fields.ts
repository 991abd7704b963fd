/** The query fields of the disk images and ISOs in the cluster's catalog. */

import type { StateView } from '../../../../config/api.ts';
import type { Image } from '../../../../config/model.ts';
import { redactUrls } from '../../../../text/redact.ts';
import { type Field, field } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import { projectField } from './project-fields.ts';

export interface ImageRow extends Image {
  readonly node_names: readonly string[];
}

function imageRows(state: Pick<StateView, 'get' | 'list'>): readonly ImageRow[] {
  return state.list('images').map((image) => ({
    ...image,
    node_names: image.nodes.flatMap((uuid) => state.get('nodes', uuid)?.name ?? []),
  }));
}

const mib = (bytes: number): number => Math.ceil(bytes / 2 ** 20);

export const image_fields: readonly Field<ImageRow>[] = [
  field('name', 'Image', 'text', 'Name', ({ name }) => name),
  field('uuid', 'UUID', 'text', 'Image UUID', ({ uuid }) => uuid),
  field(
    'former_uuids',
    'FormerUUIDs',
    'other',
    'UUIDs of the builds that a refresh has replaced',
    ({ former_uuids }) => former_uuids ?? [],
  ),
  projectField(({ project }) => project),
  field('ctime', 'CTime', 'timestamp', 'When it was added', ({ ctime }) => ctime),
  field('format', 'Format', 'text', 'File format', ({ format }) => format),
  field('size', 'Size', 'unit', 'Size of the file, after it was unpacked', ({ file_bytes }) =>
    mib(file_bytes),
  ),
  field('disk_size', 'DiskSize', 'unit', 'Size of the smallest disk that it fits on', ({ disk_bytes }) =>
    mib(disk_bytes),
  ),
  field('sha256', 'SHA256', 'text', 'Checksum of the file, after it was unpacked', ({ sha256 }) => sha256),
  field('source', 'Source', 'text', 'The URL or path that it was added from', ({ source }) =>
    redactUrls(source),
  ),
  field('nodes', 'Nodes', 'other', 'Nodes that stored it when it was added', ({ node_names }) => node_names),
];

export const image_resource: Resource = createResource({
  what: 'image',
  access: 'cluster',
  fields: image_fields,
  rows: ({ state }) => imageRows(state),
  names: ({ name, uuid }) => [name, uuid],
});
