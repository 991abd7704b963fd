/** The query fields of disks, tags and exports. */

import type { StateView } from '../../../../config/api.ts';
import { type Doubt, doubtOfExport } from '../../../../config/copies/doubt-marks.ts';
import { shownLogicalId } from '../../../../config/disks/drbd.ts';
import type { Disk } from '../../../../config/model.ts';
import { projectOfDisk } from '../../../../config/projects/usage.ts';
import { poolOnNode } from '../../../../config/storage/pools.ts';
import type { QueryContext } from '../context.ts';
import { type Field, field } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import { projectField } from './project-fields.ts';

export interface DiskRow {
  readonly context: QueryContext;
  readonly disk: Disk;
}

const nodeOf = ({ context, disk }: DiskRow): string =>
  disk.detached?.node ?? context.state.get('instances', disk.instance)?.owner.node ?? '';

export const disk_fields: readonly Field<DiskRow>[] = [
  field('uuid', 'UUID', 'text', 'Disk UUID', ({ disk }) => disk.uuid),
  field('name', 'Name', 'text', 'Disk name', ({ disk }) => disk.name),
  projectField(({ context, disk }) => projectOfDisk(context.state, disk)),
  field(
    'instance',
    'InstanceUUID',
    'text',
    'UUID of the instance that uses the disk',
    ({ disk }) => disk.instance,
  ),
  field(
    'instance.name',
    'Instance',
    'text',
    'Instance that uses the disk',
    ({ context, disk }) => context.state.get('instances', disk.instance)?.name,
  ),
  field(
    'detached',
    'Detached',
    'bool',
    'Whether the disk is detached',
    ({ disk }) => disk.detached !== undefined,
  ),
  field(
    'node',
    'Node',
    'text',
    'Primary node of the instance, or the node that stores a detached disk',
    (row) => row.context.state.get('nodes', nodeOf(row))?.name,
  ),
  field('iv_name', 'IvName', 'text', 'Position in the instance, such as disk/0', ({ disk }) => disk.iv_name),
  field('dev_type', 'Type', 'text', 'Disk template', ({ disk }) => disk.dev_type),
  field(
    'pool',
    'Pool',
    'text',
    'Storage pool',
    (row) => poolOnNode(row.context.state, row.disk, nodeOf(row))?.name,
  ),
  field('size', 'Size', 'unit', 'Disk size', ({ disk }) => disk.size),
  field('mode', 'Mode', 'text', 'Access mode: rw or ro', ({ disk }) => disk.mode),
  field('logical_id', 'LogicalID', 'other', 'Identifier of the disk in its storage backend', ({ disk }) =>
    shownLogicalId(disk.dev_type, disk.logical_id),
  ),
  field(
    'mirror',
    'Mirror',
    'other',
    'Nodes that have a replica, and which replicas are in sync',
    ({ disk }) => disk.mirror ?? null,
  ),
  field('ctime', 'CTime', 'timestamp', 'Creation timestamp', ({ disk }) => disk.ctime),
  field('mtime', 'MTime', 'timestamp', 'Modification timestamp', ({ disk }) => disk.mtime),
  field(
    'serial_no',
    'SerialNo',
    'number',
    'Disk object serial number, incremented on each modification',
    ({ disk }) => disk.serial_no,
  ),
];

export interface TagRow {
  readonly kind: string;
  readonly name: string;
  readonly tag: string;
}

function* tagRows(state: StateView): Iterable<TagRow> {
  const tagged = {
    cluster: [{ name: 'cluster', tags: state.get('cluster', 'cluster')?.tags ?? [] }],
    nodegroup: state.list('groups'),
    node: state.list('nodes'),
    instance: state.list('instances'),
    network: state.list('networks'),
  };
  for (const [kind, objects] of Object.entries(tagged))
    for (const { name, tags } of objects) for (const tag of tags) yield { kind, name, tag };
}

const tag_fields: readonly Field<TagRow>[] = [
  field('tag', 'Tag', 'text', 'Tag', ({ tag }) => tag),
  field(
    'kind',
    'Kind',
    'text',
    'Kind of the tagged object: cluster, nodegroup, node, instance or network',
    ({ kind }) => kind,
  ),
  field('name', 'Name', 'text', 'Name of the tagged object', ({ name }) => name),
  field('path', 'Path', 'text', 'Path of the tagged object, in Ganeti format', ({ kind, name }) =>
    kind === 'cluster' ? '/cluster' : `/${kind}s/${name}`,
  ),
];

export interface ExportRow {
  readonly node: string;
  readonly export: string | null;
  readonly doubt: Doubt | null;
}

/** Returns the exports that the nodes list in their current reports. */
function exportRows({ state, heard }: QueryContext): readonly ExportRow[] {
  return state.list('nodes').flatMap((node) =>
    (heard(node)?.backups ?? []).map((name) => ({
      node: node.name,
      export: name,
      doubt: doubtOfExport(heard(node)?.export_doubts, name),
    })),
  );
}

const export_fields: readonly Field<ExportRow>[] = [
  field('node', 'Node', 'text', 'Node name', ({ node }) => node, { compared: 'hostname', live: true }),
  field('export', 'Export', 'text', 'Export name', (row) => row.export, { live: true }),
  field(
    'doubt',
    'Doubt',
    'text',
    'Why the replica that it was read from was doubtful: failed, differs or recovered; otherwise empty',
    ({ doubt }) => doubt ?? '',
    { live: true },
  ),
];

export const disk_resource: Resource = createResource({
  what: 'disk',
  access: 'everything',
  fields: disk_fields,
  rows: (context) => context.state.list('disks').map((disk) => ({ context, disk })),
  names: ({ disk }) => (disk.name === null ? [disk.uuid] : [disk.uuid, disk.name]),
  ordered: true,
});

export const tag_resource: Resource = createResource({
  what: 'tag',
  access: 'everything',
  fields: tag_fields,
  rows: ({ state }) => tagRows(state),
  names: ({ name }) => [name],
  ordered: true,
});

export const export_resource: Resource = createResource({
  what: 'export',
  access: 'everything',
  fields: export_fields,
  rows: exportRows,
  names: ({ node }) => [node],
});
