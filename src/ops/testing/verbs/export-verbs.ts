/**
 * How a fake node in tests handles the remote calls (verbs) on exports, backups and transfers between
 * clusters.
 */

import { saveMachine } from '../../../config/instances/machine/saved.ts';
import { NodeCallError } from '../../types.ts';
import { type BackupVerb, fakeBackupAnswer } from '../fake-backups.ts';
import { type FakeCall, type FakeVerbs, nodeOf } from '../fake-node.ts';

function storeExport({
  state,
  nodes,
  node,
  instance,
  verb,
  args,
}: FakeCall<'export.complete' | 'backup.write'>): unknown {
  if (verb === 'backup.write' && nodeOf(nodes, String(args.from)).guests.has(instance!.name))
    throw new Error(`${instance!.name} writes what is copied`);
  const { name, os, hypervisor, hvparams, beparams, osparams, tags, disk_template } = instance!;
  const disks = instance!.disks.map((id) => state.get('disks', id)!);
  node.backups.set(String(args.name ?? name), {
    version: 1,
    time: 1,
    name,
    os,
    hypervisor,
    hvparams,
    beparams,
    osparams,
    tags,
    disk_template,
    machine: saveMachine(state, instance!),
    nics: instance!.nics.map(({ mac, ip, nicparams }) => ({
      name: null,
      mac,
      ips: ip === null ? [] : [ip],
      network: null,
      nicparams,
    })),
    disks: disks.map(({ uuid: id, size, mode, name: disk_name, params }) => ({
      uuid: id,
      size,
      mode,
      name: disk_name,
      ...(params && { params }),
    })),
  });
  return verb === 'backup.write' ? { copied_bytes: 1 } : { dir: `/export/${args.name}` };
}

function askTarget({ backup_answers, verb, args }: FakeCall<BackupVerb>): unknown {
  return (
    backup_answers?.[verb] ?? fakeBackupAnswer(verb, String(args.name), args.owner as string | undefined)
  );
}

export const export_verbs = {
  'export.discard': () => null,
  'export.send'({ node, instance, args }) {
    if (args.paused_epoch !== null && !node.guests.has(instance!.name))
      throw new NodeCallError('failed', `${instance!.name} was not started`);
    return { time: 1, consistency: 'stopped', dump_bytes: instance!.disks.map(() => 1), copied_bytes: 1 };
  },
  'export.restore'({ node, args }) {
    node.copied.add(String(args.disk));
    return null;
  },
  'export.complete': storeExport,
  'backup.write': storeExport,
  'backup.describe': ({ node, args }) => node.backups.get(String(args.name)) ?? null,
  'backup.restore'({ nodes, node, args }) {
    if (
      !nodeOf(nodes, String(args.from))
        .backups.get(String(args.name))
        ?.disks.some(({ uuid: id }) => id === args.image)
    )
      throw new NodeCallError('failed', `no image ${String(args.image)}`);
    node.copied.add(String(args.disk));
    return { copied_bytes: 1 };
  },
  'backup.probe': askTarget,
  'backup.config': askTarget,
  'backup.take-over': askTarget,
  'backup.list': askTarget,
  'backup.find': askTarget,
  'backup.create': askTarget,
  'backup.verify': askTarget,
  'backup.load': askTarget,
  'backup.await-boot': askTarget,
  'backup.delete': askTarget,
  'transfer.prepare': () => ({ handshake: [0, 'd', 's'], x509_key_name: ['key', 'd', 's'], x509_ca: 'cert' }),
  'transfer.listen': ({ uuid, args }) => ({
    disks: Array.from({ length: Number(args.disks) }, () => [uuid, 1, 'm', 'd', 's']),
    x509_ca: 'c',
    ...(args.source_x509_ca === 'ganeti' && { from_ganeti: true }),
  }),
  'transfer.send'({ node, instance, args }) {
    if (node.guests.has(instance!.name)) throw new Error(`${instance!.name} writes what is sent`);
    return args.hold_end ? 'held' : null;
  },
  'transfer.finish': () => ({ kind: 'committed' }),
  'transfer.confirm': () => ({ is_sent: true }),
  'transfer.receive'({ state, node, instance, args }) {
    if (!instance!.disks.every((id) => node.disks.has(id))) throw new Error('there is no disk to write to');
    for (const id of instance!.disks) node.copied.add(id);
    // The last disk turns out a little larger than its declared size.
    return {
      ...(args.hold_receipt === true && { held: true }),
      sizes_mib: instance!.disks.map(
        (id, at, all) => state.get('disks', id)!.size + (at === all.length - 1 ? 3 : 0),
      ),
    };
  },
  'transfer.check': () => null,
  'transfer.close': () => null,
  'backup.remove': ({ node, args }) => ({ was_there: node.backups.delete(String(args.name)) }),
} satisfies Partial<FakeVerbs>;
