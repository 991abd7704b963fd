/**
 * Lists the node actions (verbs) that transfer disk data, and describes the other end of each transfer. This
 * file does no I/O.
 */
import type { TableReader } from '../../../../config/store/table-reader.ts';
import type { VerbName } from '../../../../ops/verbs/node-verbs.ts';

export const transfer_names: Readonly<Partial<Record<string, string>>> = {
  'backup.create': 'a backup',
  'backup.verify': 'a check of a backup',
  'backup.load': 'a restore',
  'backup.write': 'an export',
  'export.send': 'an export',
  'backup.restore': 'an import',
  'export.restore': 'an import',
  'transfer.send': 'a move to another cluster',
  'transfer.receive': 'a move from another cluster',
  'instance.send': 'a migration',
  'instance.clone': 'a clone',
  'disk.copy': 'a copy of a disk',
  'disk.mirror': 'a conversion or move of disks',
  'snapshot.copy': 'a copy of a snapshot',
  'snapshot.restore': 'a rollback',
  'replica.send': 'a transfer to another site',
  'replica.load': 'an update of a standby',
} satisfies Partial<Record<VerbName, string>>;

/** Returns a description of the other end of a transfer, derived from the arguments of its job step. */
export function otherEnd(state: TableReader, node_uuid: string, verb: VerbName, args: unknown): string {
  const { target, from, to, instance = '' } = (args ?? {}) as Readonly<Partial<Record<string, string>>>;
  if (verb.startsWith('transfer.')) return 'the other cluster';
  if (target !== undefined) return `the backup target ${target}`;
  const site = verb === 'replica.send' ? state.get('site_replicas', instance)?.site : undefined;
  if (site !== undefined) return `site ${site}`;
  const node = state.get('nodes', from ?? to ?? state.get('instances', instance)?.migration?.node ?? '');
  return node === undefined || node.uuid === node_uuid ? 'the storage of this node' : `node ${node.name}`;
}
