/** How a fake node in tests handles the remote calls (verbs) on disks, volumes and snapshots. */

import { NodeCallError } from '../../types.ts';
import { type FakeCall, type FakeVerbs, nodeOf } from '../fake-node.ts';
import { actOnSnapshot } from '../fake-snapshots.ts';

function renameVolume({ node, verb, args }: FakeCall<'disk.adopt' | 'disk.give-back'>): unknown {
  const { disk, volume } = args;
  const names = [String(volume[1]), disk.spec.uuid];
  const [from = '', to = ''] = verb === 'disk.adopt' ? names : names.reverse();
  if (node.disks.delete(from)) node.disks.add(to);
  return null;
}

function snapshot({
  state,
  nodes,
  node,
  verb,
  args,
}: FakeCall<Parameters<typeof actOnSnapshot>[3]>): unknown {
  return actOnSnapshot(state, nodes, node, verb, args);
}

export const disk_verbs = {
  'disk.create'({ state, node, args }) {
    const disk = state.get('disks', String(args.disk));
    if (!disk) throw new NodeCallError('failed', `disk ${String(args.disk)} is not in the configuration`);
    node.disks.add(disk.uuid);
    return null;
  },
  'disk.inspect'({ node, args }) {
    const { volume } = args;
    if (!node.disks.has(String(volume[1]))) throw new NodeCallError('failed', `no volume ${volume[1]}`);
    return { size_mib: 1024 };
  },
  'disk.adopt': renameVolume,
  'disk.give-back': renameVolume,
  'takeover.record'({ node }) {
    const secrets = { 'their-disk': 'secret' };
    return {
      master: 'master',
      record: {
        admin_state: 'offline',
        disks_active: false,
        version: 'version',
        secrets,
        ...node.ganeti,
      },
    };
  },
  'takeover.dry-start': () => ({ problem: null, unchecked: [] }),
  'takeover.check': () => null,
  'takeover.clear-ends': () => null,
  'takeover.measure': ({ node, args }) =>
    args.disks.map(({ spec }) => {
      if (!node.foreign_volumes.has(spec.uuid))
        throw new NodeCallError('failed', `no volume for ${spec.uuid}`);
      return {
        size_mib: 68,
        replica: { device_mib: 65, current: 'a', bitmap: '0', history: [], up_to_date: true },
      };
    }),
  'takeover.release'({ node, args }) {
    for (const { spec } of args.disks) if (node.disks.delete(spec.uuid)) node.foreign_volumes.add(spec.uuid);
    return true;
  },
  'disk.extend': () => null,
  'disk.reopen': () => null,
  'disk.make'({ node, uuid, args }) {
    const { disk, from } = args;
    if (from !== null && !node.disks.has(from.spec.uuid))
      throw new NodeCallError('failed', `no disk ${from.spec.uuid} on ${uuid} to copy from`);
    if (from !== null && node.guests.has(disk.spec.instance_name))
      throw new NodeCallError('failed', `${disk.spec.instance_name} runs on ${uuid}`);
    node.disks.add(disk.spec.uuid);
    return null;
  },
  'disk.may-mirror': ({ node, instance }) => ({
    problem: node.guests.has(instance!.name) ? null : 'its guest is not running on its node',
  }),
  'disk.mirror'({ node, uuid, instance, args }) {
    for (const { spec } of args.disks) {
      if (!node.disks.has(spec.uuid)) throw new NodeCallError('failed', `no disk ${spec.uuid} on ${uuid}`);
      node.copied.add(spec.uuid);
      for (const open of [spec.uuid, ...instance!.disks]) node.plugged.add(open);
    }
    return null;
  },
  'disk.settle'({ state, node }) {
    for (const open of node.plugged) if (state.get('disks', open) === undefined) node.plugged.delete(open);
    return true;
  },
  'disk.discard'({ state, nodes, node, args }) {
    for (const { template, spec } of args.disks) {
      if (state.get('disks', spec.uuid) !== undefined) continue;
      if (node.plugged.has(spec.uuid) && node.guests.has(spec.instance_name))
        throw new Error(`the guest of ${spec.instance_name} has disk ${spec.uuid} open`);
      for (const each of template === 'sharedfile' ? nodes.values() : [node]) each.disks.delete(spec.uuid);
    }
    return true;
  },
  'disk.info'({ state, nodes, node, args }) {
    const disk = state.get('disks', String(args.disk))!;
    const path = String(disk.logical_id[1]);
    const reached = disk.dev_type === 'sharedfile' && !node.unmounted ? [...nodes.values()] : [node];
    return {
      exists: reached.some(({ disks }) => disks.has(disk.uuid)),
      path,
      size_mib: node.files_mib ?? disk.size,
    };
  },
  'disk.copy'({ state, nodes, node, args }) {
    const uuid_of_disk = String(args.disk);
    const owner = state.get('instances', state.get('disks', uuid_of_disk)?.instance ?? '');
    const from = nodeOf(nodes, String(args.from));
    if (!node.disks.has(uuid_of_disk) || !from.disks.has(uuid_of_disk))
      throw new NodeCallError('failed', `disk ${uuid_of_disk} is not on both nodes`);
    if (owner && from.guests.has(owner.name)) throw new Error(`${owner.name} writes what is copied`);
    node.copied.add(uuid_of_disk);
    return { copied_bytes: 1 };
  },
  'disk.compare': () => ({ compared_bytes: 1, differing: [], differing_bytes: 0, restless_bytes: 0 }),
  'disk.grow': () => null,
  'disk.remove'({ nodes, node, args }) {
    const reached = args.template === 'sharedfile' ? nodes.values() : [node];
    for (const each of reached) each.disks.delete(args.disk.uuid);
    return null;
  },
  'snapshot.method': snapshot,
  'snapshot.take': snapshot,
  'snapshot.find': snapshot,
  'snapshot.copy': snapshot,
  'snapshot.restore': snapshot,
  'instance.clone': snapshot,
  'disk.fit'({ args }) {
    const { disks } = args;
    return { sizes_mib: disks.map(({ spec }) => Math.ceil(spec.size / 4) * 4) };
  },
  'lvm.report'() {
    const physical = [{ name: '[unknown]', size_mib: 8, free_mib: 8, allocatable: true, missing: true }];
    return {
      groups: [{ name: 'xenvg', size_mib: 8, free_mib: 8, extent_mib: 4, physical, volumes: [] }],
      unused: [],
    };
  },
  'disk.tag': () => null,
  'lvm.allocatable': () => null,
  'lvm.repair': () => null,
} satisfies Partial<FakeVerbs>;
