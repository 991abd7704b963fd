/** The query fields of the snapshots of instances' disks. */
import type { StateView } from '../../../../config/api.ts';
import type { Snapshot } from '../../../../config/model.ts';
import {
  bySnapshotOrder,
  isOnSharedStorage,
  mayBeDamaged,
  nodesWith,
} from '../../../../config/snapshots/snapshots.ts';
import { type Field, field } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import { projectField } from './project-fields.ts';

export interface SnapshotRow extends Snapshot {
  readonly instance_name: string;
  readonly project: string | undefined;
  readonly node_names: readonly string[];
}

/** A snapshot whose instance is gone is left out. Its volumes only wait for their node to delete them. */
function snapshotRows(state: Pick<StateView, 'get' | 'list'>): readonly SnapshotRow[] {
  return state
    .list('snapshots')
    .toSorted(bySnapshotOrder)
    .flatMap((snapshot) => {
      const instance = state.get('instances', snapshot.instance);
      const nodes = isOnSharedStorage(snapshot)
        ? []
        : nodesWith(snapshot, snapshot.status === 'removing' ? 'stale' : 'complete');
      const node_names = nodes.flatMap((uuid) => state.get('nodes', uuid)?.name ?? []).sort();
      return instance
        ? { ...snapshot, instance_name: instance.name, project: instance.project, node_names }
        : [];
    });
}

const snapshot_fields: readonly Field<SnapshotRow>[] = [
  field('name', 'Snapshot', 'text', 'Name', ({ name }) => name),
  field('instance', 'Instance', 'text', 'Name of its instance', ({ instance_name }) => instance_name),
  field('uuid', 'UUID', 'text', 'Snapshot UUID', ({ uuid }) => uuid),
  projectField(({ project }) => project),
  field('ctime', 'Created', 'timestamp', 'When it was taken', ({ ctime }) => ctime),
  field('description', 'Description', 'text', 'Description', ({ description }) => description),
  field('status', 'Status', 'text', 'One of creating, ready and removing', ({ status }) => status),
  field('size', 'Size', 'unit', 'Total size of its disks; it may use less space', ({ volumes }) =>
    volumes.reduce((sum, { size }) => sum + size, 0),
  ),
  field(
    'consistency',
    'Consistency',
    'text',
    'One of stopped, frozen (by the guest agent) and crash (as after a power failure)',
    ({ consistency = '' }) => consistency,
  ),
  field(
    'may_be_damaged',
    'MayBeDamaged',
    'bool',
    'Whether it was copied from a running guest before feature level 4, and may not be of one instant',
    mayBeDamaged,
  ),
  field(
    'doubt',
    'Doubt',
    'text',
    'Why the replica that it was read from was doubtful: failed, differs or recovered; otherwise empty',
    ({ doubt = '' }) => doubt,
  ),
  field('method', 'Method', 'text', "native (the storage's own snapshots) or copy", ({ method }) => method),
  field(
    'nodes',
    'Nodes',
    'other',
    'Nodes that store it; empty on shared storage',
    ({ node_names }) => node_names,
  ),
  field(
    'paused_ms',
    'PausedMs',
    'number',
    "Milliseconds for which the guest's writes were held back at most",
    ({ paused_ms = 0 }) => paused_ms,
  ),
];

export const snapshot_resource: Resource = createResource({
  what: 'snapshot',
  access: { kind: 'instance', field: 'instance' },
  fields: snapshot_fields,
  rows: ({ state }) => snapshotRows(state),
  ordered: true,
  names: ({ instance_name, name, uuid }) => [`${instance_name}/${name}`, uuid],
});
